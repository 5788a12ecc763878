/** Mutants of the rules for what a trim may remove, each with the test that must catch it. */
import type { Mutant } from '../../../runtime/testing/simulation/mutant-copy.ts';

const PREFIX = 'runtime/objects/playback/trimmed-prefix';
const LATER = 'tango-objects/testing/history/later-objects';
const APPENDED = 'tango-objects/testing/history/appended-entries';
const OPTIONS = 'tango-objects/testing/history/stored-options';
const RETENTION = 'runtime/objects/compaction/retention';

export const TRIM_MUTANTS: readonly Mutant[] = [
  {
    what: 'a prefix in memory counts as free of objects',
    file: PREFIX,
    edits: [['isDirectoryTrimmedInMemory(client) ||', '']],
    seenBy: [LATER, 'a trimmed object is not empty'],
  },
  {
    what: 'a prefix with a recorded loss counts as free of objects',
    file: PREFIX,
    edits: [['stream === LOST_OBJECT_ID', 'false']],
    seenBy: [LATER, 'a trimmed object is not empty'],
  },
  {
    what: 'a prefix with a creation counts as free of objects',
    file: PREFIX,
    edits: [['FIRST_OBJECT_ID + countOf(', 'Infinity + countOf(']],
    seenBy: [LATER, 'lost-creation'],
  },
  {
    what: 'a prefix into which a stream continues counts as free of objects',
    file: PREFIX,
    edits: [['.length > 1', '.length > Infinity']],
    seenBy: [LATER, 'lost-changes'],
  },
  {
    what: 'an automatic trim passes an entry from log.append',
    file: 'runtime/objects/trims/history-trimmer',
    edits: [['this.#trimTo(end,', 'this.#trimTo(replaced,']],
    seenBy: [APPENDED, "another client's append"],
  },
  {
    what: 'a reopened store counts as free of entries from log.append',
    file: 'runtime/store/window',
    edits: [['memory.usage.raiseAppendedEnd(mark);', '']],
    seenBy: [APPENDED, 'an earlier run'],
  },
  {
    what: "another process's log.append goes unnoticed",
    file: 'runtime/store/processes/store-follower',
    edits: [['memory.usage.raiseAppendedEnd(position + 1)', 'void 0']],
    seenBy: [APPENDED, 'in a shared directory'],
  },
  {
    what: 'checkpoints are forced although they free nothing',
    file: 'runtime/objects/limits/backpressure',
    edits: [['budget.isHeldByAppend', 'false']],
    seenBy: [APPENDED, 'the errors of a full log'],
  },
  {
    what: 'a change precedes the options that retain it',
    file: 'runtime/objects/limits/data-quota',
    edits: [['retention.isPending || ', '']],
    seenBy: [OPTIONS, 'even a blocking change'],
  },
  {
    what: "a reader's expiry stores compaction: false",
    file: RETENTION,
    edits: [['generation !== ANY_GENERATION', 'true']],
    seenBy: [OPTIONS, 'only reads'],
  },
  {
    what: "a reader's new object stores compaction: false",
    file: RETENTION,
    edits: [['record.object !== DIRECTORY_ID', 'true']],
    seenBy: [OPTIONS, 'only reads'],
  },
  {
    what: 'a stored historyBytes does not make feeds pin the log',
    file: 'runtime/objects/views',
    edits: [['this.client.memory.usage.setHasHistoryBytes()', 'void 0']],
    seenBy: [OPTIONS, 'makes feeds pin'],
  },
  {
    what: 'a vacuum reissues the token of a released lock',
    file: 'tango-objects/lock/lock-queues',
    edits: [['this.#floor = Math.max(this.#floor, ...this.#idle.values());', '']],
    seenBy: ['tango-objects/testing/sessions/released-locks', 'after a vacuum'],
  },
];
