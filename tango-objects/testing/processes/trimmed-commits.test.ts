/** Tests that a commit whose snapshot another process has trimmed stays out of the file. */
import { deepEqual, equal } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Tango } from '../../tango.ts';
import { viewsOf } from '../support/opened-logs.ts';
import { SharedDirectory } from './shared-directory.ts';

const store = new SharedDirectory();
const test = store.suite('commits with a trimmed snapshot');

type Run = (tango: Tango, copy: (padding?: number) => void, note: () => void) => unknown;

const RUNS: Record<string, Run> = {
  blocking: (tango, copy) => tango.transactSync(copy),
  stale: (tango, copy) => tango.transact(copy, { stale: true, retries: 1 }),
  large: (tango, copy) => tango.transact(() => copy(500_000)),
  'in a round': (tango, copy, note) =>
    Promise.all([note, note, copy, note].map((body) => tango.transact(body))),
};

test('the transaction runs again, and its first record is not written', async () => {
  // Two openings in one thread act like two processes.
  const [tango, other] = [await store.open(), await store.open()];
  const [source, target] = [await tango.map('source'), await tango.map('target')];
  const [notes, otherSource] = [await tango.counter('notes'), await other.map('source')];
  const { compaction, host } = viewsOf(other);
  const file = viewsOf(tango).client.sharedStore!;
  const { append } = file;
  for (const [name, run] of Object.entries(RUNS)) {
    await source.set('key', name);
    await tango.sync();
    viewsOf(tango).fastPath.tryOpen = () => false;
    const copy = (padding = 0): void => {
      target.setSync('key', `copy of ${source.get('key')}`.padEnd(padding));
      if (!source.has('key')) return;
      // Trim at the last moment, so that only the check under the write lock can notice it.
      file.append = (...args) => {
        file.append = append;
        otherSource.deleteSync('key');
        host.runSync(compaction.history.forget(host.runSync(compaction.checkpoint())));
        file.append(...args);
      };
    };
    await run(tango, copy, () => notes.increaseSync());
    const isInFile = readFileSync(join(store.directory, 'log')).includes(`copy of ${name}`);
    deepEqual(
      [name, isInFile, String(target.get('key')).trim()],
      [name, false, 'copy of undefined'],
    );
  }
  equal(notes.value, 3);
});

test.run();
