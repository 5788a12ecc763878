/** Mutants of the rules in protocol.md#conditions and protocol.md#skipped-positions. */
import type { CatchingTest, Mutant } from '../../../runtime/testing/simulation/mutant-copy.ts';

const CONDITIONS = 'runtime/objects/changes/conditional-changes';
const FEEDS = 'tango-objects/testing/history/conditional-feeds';
const RESTORED = 'tango-objects/testing/history/restored-logs';
const SIMULATION: CatchingTest = [
  'tango-objects/testing/simulation/simulation',
  /had to come before the next|of list/,
  { SEEDS: '60' },
];

export const CONDITION_MUTANTS: readonly Mutant[] = [
  {
    what: 'the log does not validate the tests of conditions',
    file: CONDITIONS,
    edits: [['index === 0 ? tested.reads : NO_READS', 'NO_READS']],
    seenBy: SIMULATION,
  },
  {
    what: 'a change overtakes a conditional change that has had a conflict',
    file: CONDITIONS,
    edits: [['isLinked: index > 0', 'isLinked: false']],
    seenBy: [FEEDS, 'preserves the order'],
  },
  {
    what: 'a condition does not see the earlier changes of its entry',
    file: CONDITIONS,
    edits: [['earlier.show(player, key);', '']],
    seenBy: [FEEDS, 'among others of one tick'],
  },
  {
    what: 'the sequencer does not validate the test of a blocking change',
    file: CONDITIONS,
    edits: [[', { snapshot: playback.position, reads })', ')']],
    seenBy: [FEEDS, 'blocking=true'],
  },
  {
    what: 'a stale transaction reports a failed condition',
    file: 'runtime/objects/changes/transaction',
    edits: [['this.#add(player, hidden(update), true)', 'this.#add(player, update, true)']],
    seenBy: [FEEDS, 'a stale transaction'],
  },
  {
    what: 'a restored store reissues positions',
    file: 'runtime/store/disk-store',
    edits: [['skipPositions(store, found, origin);', ';']],
    seenBy: [RESTORED, 'skips'],
  },
  {
    what: 'a restored store skips positions at each open',
    file: 'runtime/store/begin-appends',
    edits: [['writeMark(file, Mark.ORIGIN, 0);', ';']],
    seenBy: [RESTORED, 'skips'],
  },
  {
    what: 'a restored store reissues tokens',
    file: 'tango-objects/lock/lock-table',
    edits: [['this.#queues.raise(tail);', ';']],
    seenBy: [RESTORED, 'skips'],
  },
  {
    what: 'a feed resumes at a skipped position that has been trimmed',
    file: 'runtime/log/skipped-positions',
    edits: [['trimMark - position >= SKIPPED_MIN', 'false']],
    seenBy: [RESTORED, 'skips'],
  },
];
