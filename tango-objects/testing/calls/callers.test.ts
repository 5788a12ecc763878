/** An error's stack trace must include the application code that made the call. */

import * as assert from 'uvu/assert';
import { TangoError } from '../../../common/tango-error.ts';
import { thrownBy } from '../../../shared-memory/testing/fixtures.ts';
import type { Tango } from '../../tango.ts';
import { LINKS, OpenedLogs } from '../support/opened-logs.ts';

const logs = new OpenedLogs({ logBytes: 1 << 20, entryBytesMax: 4096, compaction: false });
const callers = logs.suite('callers in stacks');

const PAYLOAD = new Uint8Array(4000);
const TEXT = 'x'.repeat(4000);

/** Returns calls that fail immediately, after a delay, in another thread, or when the log is full. */
function calls(tango: Tango): Record<string, () => Promise<unknown>> {
  const endless = async (call: (i: number) => unknown): Promise<void> => {
    for (let i = 0; ; i++) await call(i);
  };
  return {
    read: async () => tango.log.read(1e9),
    readSync: async () => tango.log.readSync(1e9),
    abort: async () => {
      await tango.until(() => undefined, { signal: AbortSignal.timeout(5) });
    },
    task: async () => {
      const module = new URL(
        'data:text/javascript,export const fails = () => { throw new Error(1) }',
      );
      await tango.pool({ module }).run('fails');
    },
    set: async () => {
      const map = await tango.map('m');
      await endless((i) => map.set(i, TEXT));
    },
    setSync: async () => {
      const map = await tango.map('m');
      await endless((i) => map.setSync(i, TEXT));
    },
    'setSync after a tick': async () => {
      const map = await tango.map('m');
      await new Promise((resolve) => process.nextTick(resolve));
      await endless((i) => map.setSync(i, TEXT));
    },
    transact: async () => {
      const map = await tango.map('m');
      await endless((i) => tango.transact(() => void map.set(i, TEXT)));
    },
    append: () => endless(() => tango.log.append(PAYLOAD)),
  };
}

for (const link of LINKS) {
  callers(`stack traces include the caller, ${link}`, async () => {
    const tango = await logs.open({ link });
    for (const [name, call] of Object.entries(calls(tango))) {
      const theApplication = async (): Promise<unknown> => await call();
      const error = (await thrownBy(theApplication)) as Error;
      assert.instance(error, name === 'task' ? Error : TangoError, name);
      assert.match(error.stack ?? '', 'theApplication', name);
    }
  });
}

callers.run();
