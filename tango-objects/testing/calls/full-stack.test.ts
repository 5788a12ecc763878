import * as assert from 'uvu/assert';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const logs = new OpenedLogs();
const fullStack = logs.suite('a full stack');

/** Within this many frames of a stack overflow, an append may or may not succeed. */
const FRAMES = 60;

inLongRun(fullStack)('a stack overflow during an append does not block other appends', async () => {
  const tango = await logs.openWithThreads();
  const other = await logs.attach(tango);
  const payload = new Uint8Array(20);
  const append = (): number => tango.log.appendSync(payload, { streams: [5] });
  for (let i = 0; i < 5000; i++) append();
  let rejected = 0;
  /** Returns the number of frames that fit below this call. */
  const recurse = (): number => {
    let below = 0;
    try {
      below = recurse() + 1;
    } catch {}
    if (below < FRAMES) {
      try {
        append();
      } catch {
        rejected++;
      }
    }
    return below;
  };
  const from = (calls: number): number => (calls === 0 ? recurse() : from(calls - 1));
  for (let calls = 0; calls < 100; calls++) from(calls % 16);
  assert.ok(rejected > 0);
  const position = append();
  assert.ok((await other.log.append(payload)) > position);
});

fullStack.run();
