/** Tests which machines may use a store. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { TangoError } from '../../../common/tango-error.ts';
import { loadLocks } from './lock-addon.ts';

const systemLock = suite('lock-addon');

systemLock('rejects a big-endian machine, and accepts a little-endian machine', () => {
  assert.throws(
    () => loadLocks('BE'),
    (error: unknown) =>
      error instanceof TangoError &&
      error.code === 'ERR_UNSUPPORTED' &&
      error.message.includes('little-endian'),
  );
  assert.type(loadLocks('LE').tryLock, 'function');
});

systemLock.run();
