/** Tests the advice in the error for a log that cannot be allocated. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { allocateLogBuffers } from './log-allocation.ts';
import { checkOpenOptions, type OpenOptions } from './open-options.ts';

const allocation = suite('log-allocation');

const RealSharedArrayBuffer = SharedArrayBuffer;

allocation.before(() => {
  globalThis.SharedArrayBuffer = class extends RealSharedArrayBuffer {
    constructor() {
      super(0);
      throw new RangeError('Array buffer allocation failed');
    }
  } as SharedArrayBufferConstructor;
});

allocation.after(() => {
  globalThis.SharedArrayBuffer = RealSharedArrayBuffer;
});

/** These options are only validated. No directory is created, and no connection is made. */
const BACKENDS: Record<string, OpenOptions> = {
  'in memory': {},
  'on disk': { directory: 'unused' },
  'in etcd': { etcd: { endpoints: [], prefix: 'unused' } },
};

for (const [where, backend] of Object.entries(BACKENDS)) {
  allocation(`names the actorThreads that the caller passed, for a log ${where}`, () => {
    const sizes = { logBytes: 2 ** 20, entryBytesMax: 4096, attachMax: 1024, actorThreads: 3 };
    const checked = checkOpenOptions({ ...backend, ...sizes });
    assert.throws(() => allocateLogBuffers(checked), /lower attachMax=1024 or actorThreads=3$/);
  });
}

allocation.run();
