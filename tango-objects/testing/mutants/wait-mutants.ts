/** Mutants of the rules for reads, close() and the file's growth while a change waits. */
import type { Mutant } from '../../../runtime/testing/simulation/mutant-copy.ts';

const DEPENDENCIES = 'runtime/objects/changes/read-dependencies';
const OUTBOX = 'runtime/objects/changes/outbox';
const DRAIN = 'runtime/drain';
const DEFERRED = 'runtime/log/deferred-space';
const SPACE = 'runtime/log/file-space';
const WAITS = 'tango-objects/testing/waits/waits';
const READS = 'tango-objects/testing/waits/overtaking-reads';
const CLOSING = 'tango-objects/testing/waits/closing-changes';
const GROWTH = 'tango-objects/testing/waits/deferred-growth';
const INDEXES = 'tango-objects/testing/waits/new-indexes';

export const WAIT_MUTANTS: readonly Mutant[] = [
  {
    what: 'a read passes a change that does not wait for space or the disk',
    file: DEPENDENCIES,
    edits: [['!this.#outbox.isStalled', 'false']],
    seenBy: [READS, 'completes the changes of other keys'],
  },
  {
    what: 'a read waits for every waiting change',
    file: DEPENDENCIES,
    edits: [['!this.#outbox.isStalled', 'true']],
    seenBy: [READS, 'another key'],
  },
  {
    what: 'a read misses the change that is being sent',
    file: OUTBOX,
    edits: [['yield this.#sending;', ';']],
    seenBy: [READS, 'the waiting key'],
  },
  {
    what: 'a read misses a change in the call queue',
    file: DEPENDENCIES,
    edits: [['queue.changed.affects(player.id, entry)', 'false']],
    seenBy: [READS, 'queued behind such a transaction'],
  },
  {
    what: 'a read passes a transaction that may run again',
    file: 'runtime/objects/changes/transactions',
    edits: [['call.record?.reads.length === 0', 'call.record']],
    seenBy: [READS, 'only if that may run again'],
  },
  {
    what: 'a read relies on the keys of any object',
    file: DEPENDENCIES,
    edits: [['player.hasEntryKeys()', 'true']],
    seenBy: [READS, 'a changed list'],
  },
  {
    what: 'a loop of reads and changes queues without limit',
    file: DEPENDENCIES,
    edits: [['bytes - this.#firstBytes', '0']],
    seenBy: [READS, 'without limit'],
  },
  {
    what: 'a read waits for an overdue checkpoint',
    file: 'runtime/objects/limits/backpressure',
    edits: [['isOverdue() || client.waitingReads > 0', 'isOverdue()']],
    seenBy: [READS, 'an overdue checkpoint'],
  },
  {
    what: 'close() gives up on a waiting change',
    file: DRAIN,
    edits: [['!pending.isAwaited', 'true']],
    seenBy: [WAITS, 'file growth: reads continue'],
  },
  {
    what: "the owner's close() does not wait for other threads",
    file: DRAIN,
    edits: [['others.length === 0', 'true']],
    seenBy: [WAITS, 'file growth in an attached thread: close() of the owner'],
  },
  {
    what: 'close() resolves although a change has failed',
    file: OUTBOX,
    edits: [['this.#context.client.pending.onFailure(error);', '']],
    seenBy: [CLOSING, 'an earlier change times out'],
  },
  {
    what: 'close() resolves although the sync of a change has failed',
    file: DRAIN,
    edits: [['!hasChanges ||', 'true ||']],
    seenBy: [CLOSING, 'the sync of an earlier change'],
  },
  {
    what: 'close() reports a change that a migration has cut off',
    file: DRAIN,
    edits: [['sequencer.isLockedPermanently()', 'false']],
    seenBy: [CLOSING, 'after a migration'],
  },
  {
    what: 'a change waits for a log that has migrated',
    file: 'runtime/log/deadline',
    edits: [['memory.sequencer.isLockedPermanently()', 'false']],
    seenBy: [CLOSING, 'after a migration'],
  },
  {
    what: 'a pool terminates a thread whose change waits',
    file: 'tango-objects/pool/tango-pool',
    edits: [['await this.#settle()', 'undefined']],
    seenBy: [CLOSING, 'runs out of time'],
  },
  {
    what: 'a pool does not wait for a new index',
    file: 'runtime/log/pending-changes',
    edits: [['this.#indexes > 0', 'false']],
    seenBy: [INDEXES, 'before the pool closes'],
  },
  {
    what: 'a change waits for a new index',
    file: 'runtime/objects/compaction/compaction',
    edits: [["reason !== 'index'", 'true']],
    seenBy: [INDEXES, 'does not make a change wait'],
  },
  {
    what: 'a vacuum does not defer the space that it returns',
    file: 'runtime/store/file-upkeep',
    edits: [['hasShrunk &&', 'false &&']],
    seenBy: [GROWTH, 'processes=false, isReopened=false'],
  },
  {
    what: 'the headroom of a crashed store is used',
    file: 'runtime/store/window',
    edits: [['contents.window === 0', 'true']],
    seenBy: [GROWTH, 'leave headroom'],
  },
  {
    what: 'headroom is used again without a new margin',
    file: DEFERRED,
    edits: [['usedShare(memory, 0, 0) < 1', 'true']],
    seenBy: [SPACE, 'uses its headroom'],
  },
  {
    what: 'the margins do not cover the headroom',
    file: SPACE,
    edits: [['+ headroomMargin(memory)', '']],
    seenBy: [SPACE, 'the margins cover'],
  },
  {
    what: 'a small store has the budget of a large store',
    file: DEFERRED,
    edits: [['UNIT_SHARE * all', 'segmentBytes']],
    seenBy: [SPACE, 'a checkpoint of 4 MiB'],
  },
];
