import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { EXTRA_WORDS_MAX } from '../../actors/message.ts';
import { TangoError } from '../../common/tango-error.ts';
import { decodeError, encodeError } from './gateway-calls.ts';

const gatewayCalls = suite('gateway calls');

function sent(error: unknown): TangoError {
  const extra = new Int32Array(EXTRA_WORDS_MAX);
  return decodeError(extra.subarray(0, encodeError(error, extra)));
}

gatewayCalls('arrive with their code, position and cause', () => {
  const cause = Object.assign(new Error('connect'), { code: 'ECONNREFUSED' });
  const error = sent(new TangoError('ERR_TIMEOUT', 'too late', { position: 7, cause }));
  assert.equal([error.code, error.message, error.position], ['ERR_TIMEOUT', 'too late', 7]);
  const { message, code } = error.cause as { message: string; code: string };
  assert.equal([message, code], ['connect', 'ECONNREFUSED']);
  assert.not('cause' in sent(new TangoError('ERR_CLUSTER', 'refused')));
});

gatewayCalls('are truncated if they are too long, in any script', () => {
  for (const letter of ['x', 'ж', '\u0001', '😀']) {
    const long = letter.repeat(3000);
    const error = sent(new TangoError('ERR_CLUSTER', long, { cause: new Error(long) }));
    const texts = [error.message, (error.cause as Error).message];
    for (const text of texts) assert.ok(text.startsWith(letter.repeat(30)), text);
    assert.is(error.code, 'ERR_CLUSTER');
  }
});

gatewayCalls.run();
