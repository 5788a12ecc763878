/** A workload that measures how fast a view plays the changes of an object. */
import { ENTRIES, type ViewTask } from './clients/view-client.ts';
import { choice, keys, range } from './knobs.ts';
import { builtIn } from './workload.ts';

export const views = builtIn('view', {
  name: 'views',
  summary: 'play the changes of a map; the rate counts changes',
  knobs: {
    clients: 1,
    keys,
    changes: range('changes per playback; must be a multiple of 100', 10_000, 100, 1_000_000),
    entry: choice('what each log entry contains', ENTRIES),
    view: choice('old: an open view plays new changes; new: a new view plays all', ['old', 'new']),
    link: 'direct',
    logBytes: 2 ** 30,
  },
  check: ({ changes }) =>
    changes % 100 ? `changes must be a multiple of 100: changes=${changes}` : undefined,
  // Without compaction, no checkpoint shortens the playback of a new view.
  settings: ({ view }) => ({ log: { compaction: view === 'old' } }),
  setUp: ({ knobs }): ViewTask => knobs,
  verify: () => ({ notes: ['The rate counts changes, and the latency is for a whole playback.'] }),
});
