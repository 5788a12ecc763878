import { runInNewContext } from 'node:vm';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { errorText } from './job-failure.ts';

const test = suite('job failure');

const fail = (): never => {
  throw new Error('from a getter');
};

test('errors and primitives have their usual text', () => {
  const thrown = [
    new TypeError('no'),
    'text',
    null,
    undefined,
    5n,
    Symbol('s'),
    runInNewContext('Error("x")'),
  ];
  const texts = ['TypeError: no', 'text', 'null', 'undefined', '5', 'Symbol(s)', 'Error: x'];
  assert.equal(thrown.map(errorText), texts);
  assert.is(errorText({ toString: () => 'own text' }), 'own text');
});

test('causes, aggregated errors and thrown objects are retained', () => {
  const refused = Object.assign(new Error('refused'), { code: 'ECONNREFUSED' });
  const cause = new AggregateError([refused, { status: 402 }]);
  assert.equal(errorText(new TypeError('fetch failed', { cause })).split('\n'), [
    'TypeError: fetch failed',
    'caused by AggregateError: ',
    "includes Error: refused { code: 'ECONNREFUSED' }",
    'includes { status: 402 }',
  ]);
  const both = Object.assign(new Error(), { error: 'in dispose', suppressed: new Error('first') });
  assert.match(errorText(both), /in dispose\n.*first/);
});

test('the objects that an error refers to are not stored', () => {
  const error = Object.assign(new Error('no'), { status: 401, config: { token: 'secret' } });
  assert.is(errorText(error), 'Error: no { status: 401 }');
});

test('a cycle is followed once', () => {
  const [one, other] = [new Error('one'), new Error('other')];
  [one.cause, other.cause] = [other, one];
  assert.is(errorText(one), 'Error: one\ncaused by Error: other');
  const object: Record<string, unknown> = { reason: 'declined' };
  object.self = object;
  assert.match(errorText(object), 'declined');
});

test('the text is bounded, and a huge error does not displace the root cause', () => {
  const huge = 'x'.repeat(1_000_000);
  let chain = new Error('the root');
  for (let i = 0; i < 200; i++) chain = new Error(huge, { cause: chain });
  const many = new AggregateError(Array(100_000).fill(huge), 'the root');
  const object = { body: huge, more: huge, most: huge, message: 'the root' };
  for (const thrown of [chain, many, object]) {
    const text = errorText(thrown);
    assert.ok(text.length <= 4000 && text.includes('the root'), text.slice(0, 100));
  }
  assert.is(errorText(huge).length, 1000);
});

test('a getter or proxy that throws hides only its own part of the text', () => {
  const error = new Error('no', { cause: 'the cause' });
  Object.defineProperty(error, 'message', { get: fail });
  Object.defineProperty(error, 'errors', { get: fail, enumerable: true });
  assert.is(errorText(error), 'Error: \ncaused by the cause');
  const object = Object.defineProperty({ status: 402, toString: fail }, 'message', { get: fail });
  assert.match(errorText(object), 'status: 402');
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  assert.is(errorText(proxy), 'an error without a text');
  const endless = (): object =>
    Object.defineProperty(new Error('again'), 'cause', { get: endless });
  assert.ok(errorText(endless()).length <= 4000);
});

test.run();
