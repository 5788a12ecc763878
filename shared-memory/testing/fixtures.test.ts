import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { TangoError } from '../../common/tango-error.ts';
import { codeOf, codeOfSync, errorOf, temporaryDirectory, thrownBy } from './fixtures.ts';

const fixtures = suite('fixtures');

fixtures(
  'codeOf returns the code of a TangoError or a system error, and rethrows others',
  async () => {
    assert.is(await codeOf(Promise.reject(new TangoError('ERR_CLOSED', 'closed'))), 'ERR_CLOSED');
    assert.is(await codeOf(() => 1), 'none');
    const readMissing = () => readFileSync(join(temporaryDirectory(), 'missing'));
    assert.is(codeOfSync(readMissing), 'ENOENT');
    const imitation = Object.assign(new Error('closed'), { code: 'ERR_CLOSED' });
    assert.is(await thrownBy(codeOf(Promise.reject(imitation))), imitation);
  },
);

fixtures('errorOf rejects if the call succeeds or throws another type of error', async () => {
  assert.instance(await thrownBy(errorOf(() => 1)), Error);
  assert.instance(await thrownBy(errorOf(Promise.reject(new RangeError()))), RangeError);
});

fixtures.run();
