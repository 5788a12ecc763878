/** Mutants of the rules for what a checkpoint may cost, each with the test that must catch it. */
import type { Mutant } from '../../../runtime/testing/simulation/mutant-copy.ts';

const TRIMMER = 'runtime/objects/trims/history-trimmer';
const APPENDER = 'runtime/objects/checkpoints/record-appender';
const RELOCATION = 'runtime/objects/checkpoints/relocation';
const DISK_QUEUE = 'runtime/objects/checkpoints/disk-queue';
const GARBAGE = 'runtime/objects/compaction/log-garbage';
const NEW_KEYS = 'tango-objects/testing/checkpoints/new-keys';
const UNFINISHED = 'tango-objects/testing/history/unfinished-checkpoints';
const QUEUE = 'tango-objects/testing/disk/checkpoint-queue';

export const CHECKPOINT_COST_MUTANTS: readonly Mutant[] = [
  {
    what: 'new keys count as garbage',
    file: 'runtime/objects/compaction/log-watch',
    edits: [['garbage.addedBytes()', '0']],
    seenBy: [NEW_KEYS, 'a load of a map'],
  },
  {
    what: 'new keys delay the first table, which interim checkpoints need',
    file: 'runtime/objects/compaction/log-watch',
    edits: [['playback.usesInterims ||', '']],
    seenBy: [NEW_KEYS, 'with cacheBytes'],
  },
  {
    what: 'new keys count as garbage after a restart',
    file: GARBAGE,
    edits: [['startCounting(this.#context.playback.players.get(object));', '']],
    seenBy: [NEW_KEYS, 'after a restart'],
  },
  {
    what: 'new keys count as large as the earlier ones, whatever their updates',
    file: GARBAGE,
    edits: [['played.bytesOf(added)', 'Infinity']],
    seenBy: [NEW_KEYS, 'small new keys'],
  },
  {
    what: 'overwrites count as the updates of new keys',
    file: 'runtime/objects/base/table-view',
    edits: [['* this.#largest', '* 0']],
    seenBy: [NEW_KEYS, 'small new keys'],
  },
  {
    what: 'an unfinished checkpoint counts as history',
    file: TRIMMER,
    edits: [['this.#checkpoints.markAbove(checkpoint.position)', 'end']],
    seenBy: [UNFINISHED, 'in progress: values=memory'],
  },
  {
    what: 'the entries after the search for marks count as history',
    file: TRIMMER,
    edits: [['[0, tail, false,', '[0, client.tail(), false,']],
    seenBy: [UNFINISHED, 'during the search'],
  },
  {
    what: 'relocated values count as history',
    file: RELOCATION,
    edits: [['steps.length > 0', 'false']],
    seenBy: [UNFINISHED, 'in progress: values=log'],
  },
  {
    what: "a heartbeat may follow its checkpoint's record",
    file: 'runtime/objects/checkpoints/checkpoint-run',
    edits: [['this.end();', '']],
    seenBy: [UNFINISHED, 'the heartbeats end'],
  },
  {
    what: 'parts are appended after their checkpoint has been replaced',
    file: APPENDER,
    edits: [['!== writer', '< 0']],
    seenBy: [UNFINISHED, 'another thread has replaced'],
  },
  {
    what: 'an offer of states times out although it makes progress',
    file: 'runtime/objects/checkpoints/state-offers',
    edits: [['--coming', 'coming']],
    seenBy: [UNFINISHED, 'a slow offer'],
  },
  {
    what: 'a checkpoint queues all its parts for the disk',
    file: APPENDER,
    edits: [['yield* queue.add(part.bytes.length);', '']],
    seenBy: [QUEUE, 'waits for the disk: values=memory'],
  },
  {
    what: 'a checkpoint queues all relocated values for the disk',
    file: RELOCATION,
    edits: [['yield* this.#queue.add(bytes);', '']],
    seenBy: [QUEUE, 'waits for the disk: values=log'],
  },
  {
    what: "other threads' entries fill a checkpoint's queue",
    file: DISK_QUEUE,
    edits: [
      ['this.#bytes += bytes', 'this.#bytes = this.#client.space.backlog()'],
      ['previous = this.#start', 'previous = this.#client.tail()'],
    ],
    seenBy: [QUEUE, 'does not starve'],
  },
  {
    what: "a checkpoint's queue delays close()",
    file: DISK_QUEUE,
    edits: [['this.#client.memory.threads.closed()', 'false']],
    seenBy: [QUEUE, 'close()'],
  },
  {
    what: 'a checkpoint sends no heartbeats while it waits for the disk',
    file: 'runtime/objects/checkpoints/checkpointer',
    edits: [['client.memory.capabilities.hasDurableMark', 'false']],
    seenBy: [QUEUE, 'does not seem stalled'],
  },
  {
    what: "every actor thread receives the owner's tables",
    file: 'runtime/open',
    edits: [['thread === 0 ?', 'true ?']],
    seenBy: ['tango-objects/tables/start-data', 'only the thread'],
  },
];
