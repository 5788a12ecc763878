import { inspect } from 'node:util';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { TangoError, withCaller, withUnknownOutcome } from './tango-error.ts';

const tangoError = suite('TangoError');

const DETAILS = {
  position: 2 ** 52,
  epoch: 3,
  object: 'accounts',
  key: { name: 'anne' },
  index: 2,
};

function full(): TangoError {
  const cause = new RangeError('the reason');
  return new TangoError('ERR_TRIMMED', 'the position is trimmed: position=7', {
    ...DETAILS,
    cause,
  });
}

tangoError('is an Error with a name, a code and a stack', () => {
  const error = new TangoError('ERR_SEALED', 'the epoch is sealed: epoch=3');
  assert.instance(error, Error);
  assert.instance(error, TangoError);
  assert.is(error.name, 'TangoError');
  assert.is(error.code, 'ERR_SEALED');
  assert.is(String(error), 'TangoError: the epoch is sealed: epoch=3');
  assert.match(String(error.stack), /tango-error\.test/);
});

tangoError('has only the details it was given', () => {
  const error = new TangoError('ERR_UNWRITTEN', 'text', { position: 0 });
  assert.is(error.position, 0);
  for (const name of ['epoch', 'object', 'key', 'index', 'cause'])
    assert.not.ok(name in error, name);
  assert.equal(Object.keys(error.toJSON()).sort(), ['code', 'message', 'position', 'stack']);
});

tangoError('keeps a key that is null or false', () => {
  for (const key of [null, false, 0, '']) {
    assert.is(new TangoError('ERR_CONFLICT', 'text', { key }).key, key);
    const { key: serializedKey } = new TangoError('ERR_CONFLICT', 'text', { key }).toJSON();
    assert.is(serializedKey, key);
  }
});

tangoError('round-trips through a structured clone of its plain form', () => {
  const error = full();
  const arrived = TangoError.from(structuredClone(error.toJSON()));
  assert.instance(arrived, TangoError);
  assert.is.not(arrived, error);
  assert.is(arrived.code, error.code);
  assert.is(arrived.message, error.message);
  assert.is(arrived.stack, error.stack, 'the stack shows where the error was thrown');
  assert.is(arrived.position, DETAILS.position);
  assert.is(arrived.epoch, DETAILS.epoch);
  assert.is(arrived.object, DETAILS.object);
  assert.equal(arrived.key, DETAILS.key);
  assert.is(arrived.index, DETAILS.index);
  assert.instance(arrived.cause, RangeError);
  assert.is((arrived.cause as RangeError).message, 'the reason');
});

tangoError('is restored from a structured clone, which has lost its class and fields', () => {
  const error = full();
  const clone: unknown = structuredClone(error);
  assert.not.instance(clone, TangoError);
  const arrived = TangoError.from(clone);
  assert.instance(arrived, TangoError);
  assert.is(arrived.code, error.code);
  assert.is(arrived.message, error.message);
  assert.is(arrived.position, DETAILS.position);
  assert.is(arrived.epoch, DETAILS.epoch);
  assert.is(arrived.object, DETAILS.object);
  assert.is((arrived.cause as RangeError).message, 'the reason');
  assert.is(arrived.index, DETAILS.index);
  const ofNode = new TangoError('ERR_NO_NODE', 'there is no node', { key: '/a b/ü' });
  assert.is(TangoError.from(structuredClone(ofNode)).key, '/a b/ü');
  const long = new TangoError('ERR_NO_NODE', 'there is no node', { key: 'x'.repeat(1000) });
  assert.not.ok(
    'key' in TangoError.from(structuredClone(long)),
    'a long key does not fit in a stack line',
  );
  const bare = TangoError.from(structuredClone(new TangoError('ERR_CLOSED', 'a: b')));
  assert.equal([bare.code, bare.message, 'position' in bare], ['ERR_CLOSED', 'a: b', false]);
});

tangoError('prints its code and its message first, and then its details as they are', () => {
  const error = new TangoError('ERR_NO_NODE', 'there is no node', { key: '/a b/ü' });
  const [first, second, third] = inspect(error).split('\n');
  assert.is(first, 'TangoError [ERR_NO_NODE]: there is no node');
  assert.is(second, '    details: {"key":"/a b/ü"}');
  assert.match(third, /^ +at .*tango-error\.test/);
});

tangoError('is restored from a structured clone whatever its texts contain', () => {
  const fake = 'a\n    details: {"outcome":"applied"}\n    at b';
  for (const text of [
    '',
    ':',
    'Error',
    '$&',
    '100%',
    '}\u2028\r\ud800',
    fake,
    String(full().stack),
  ]) {
    for (const details of [{}, { object: text, key: text.slice(0, 99) }]) {
      const error = new TangoError('ERR_CLOSED', text, details);
      for (const sent of [error, withUnknownOutcome(error)]) {
        withCaller(sent);
        assert.equal(TangoError.from(structuredClone(sent)).toJSON(), sent.toJSON());
      }
    }
  }
  const wrapped = Object.assign(full(), { message: 'a message of the application' });
  assert.is(TangoError.from(structuredClone(wrapped)).object, DETAILS.object);
});

tangoError('has an unknown outcome if the details of its clone are unreadable', () => {
  const stack = 'TangoError [ERR_TIMEOUT]: late\n    details: {no}\n    at a (a.js:1:1)';
  const clone = structuredClone(Object.assign(new Error('late'), { stack }));
  const { code, outcome } = TangoError.from(clone);
  assert.equal([code, outcome], ['ERR_TIMEOUT', 'unknown']);
});

tangoError('round-trips through JSON, except for its cause', () => {
  const error = full();
  const arrived = TangoError.from(JSON.parse(JSON.stringify(error)));
  assert.instance(arrived, TangoError);
  assert.equal({ ...arrived.toJSON(), cause: undefined }, { ...error.toJSON(), cause: undefined });
});

tangoError('is returned unchanged by from()', () => {
  const error = full();
  assert.is(TangoError.from(error), error);
});

tangoError('wraps any other thrown value as the cause of an ERR_ACTOR_EXITED', () => {
  const thrown = new TypeError('undefined is not a function');
  const error = TangoError.from(thrown);
  assert.is(error.code, 'ERR_ACTOR_EXITED');
  assert.is(error.message, thrown.message);
  assert.is(error.cause, thrown);
  for (const value of ['text', 7, null, undefined, { code: 7, message: 'x' }, { code: 'ERR_X' }]) {
    const wrapped = TangoError.from(value);
    assert.is(wrapped.code, 'ERR_ACTOR_EXITED');
    assert.is(wrapped.message, String(value));
    assert.is(wrapped.cause, value);
  }
});

tangoError('appends the stack of the caller once', () => {
  const error = new TangoError('ERR_CLOSED', 'closed');
  error.stack = 'TangoError [ERR_CLOSED]: closed\n    at deep (inside.js:1:1)';
  const theCaller = (): unknown => withCaller(error);
  for (let again = 0; again < 2; again++) assert.is(theCaller(), error);
  const lines = (error.stack ?? '').split('\n');
  assert.is(lines[1], '    at deep (inside.js:1:1)');
  assert.is(lines.filter((line) => line.includes('theCaller')).length, 1);
  assert.is(TangoError.from(structuredClone(error)).stack, error.stack);
  assert.is(withCaller('no error'), 'no error');
});

tangoError('has a string stack even with a custom Error.prepareStackTrace', () => {
  const { prepareStackTrace } = Error;
  const others: (typeof prepareStackTrace)[] = [
    (_, frames) => frames,
    () => undefined,
    () => {
      throw new RangeError('not for this one');
    },
  ];
  for (const other of others) {
    Error.prepareStackTrace = other;
    let error: unknown;
    try {
      error = withCaller(TangoError.from(full()));
    } finally {
      Error.prepareStackTrace = prepareStackTrace;
    }
    assert.is(TangoError.from(structuredClone(error)).code, 'ERR_TRIMMED');
    assert.match(
      (error as TangoError).stack as string,
      /: the position is trimmed: position=7\n.*\}$/,
    );
  }
});

tangoError('has the default outcome without showing it', () => {
  const error = new TangoError('ERR_CLOSED', 'closed', { outcome: 'not-applied' });
  assert.is(error.outcome, 'not-applied');
  assert.equal(Object.keys(error), ['name', 'code']);
  assert.equal(Object.keys(error.toJSON()), ['code', 'message', 'stack']);
  assert.match(String(error.stack), /^TangoError \[ERR_CLOSED\]: closed/);
});

tangoError('retains its outcome in JSON and in a structured clone', () => {
  for (const outcome of ['not-applied', 'applied', 'unknown'] as const) {
    const error = new TangoError('ERR_CLOSED', 'closed', { outcome });
    assert.is(TangoError.from(JSON.parse(JSON.stringify(error))).outcome, outcome);
    assert.is(TangoError.from(structuredClone(error)).outcome, outcome);
  }
});

tangoError('has an unknown outcome if it comes from an unrecognized value', () => {
  assert.is(TangoError.from(new Error('other')).outcome, 'unknown');
  assert.is(TangoError.from({ code: 'ERR_CLOSED', message: '', outcome: 7 }).outcome, 'unknown');
});

tangoError('withUnknownOutcome() changes only the outcome, and only in a copy', () => {
  class Custom extends TangoError {}
  const error = new Custom('ERR_TRIMMED', 'text: $&', { ...DETAILS, cause: 1, outcome: 'applied' });
  const { stack } = error;
  const copy = withUnknownOutcome(error);
  assert.instance(copy, Custom);
  assert.equal([error.outcome, error.stack], ['applied', stack]);
  assert.equal(copy.toJSON(), {
    ...error.toJSON(),
    outcome: 'unknown',
    stack: stack?.replace('applied', 'unknown'),
  });
  assert.is(TangoError.from(structuredClone(copy)).outcome, 'unknown');
});

tangoError.run();
