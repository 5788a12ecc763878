/** Mutants of the rules for a process with a memory limit (protocol.md#low-memory). */
import type { Mutant } from '../../../runtime/testing/simulation/mutant-copy.ts';

const TRIMMER = 'runtime/objects/trims/history-trimmer';
const WATCH = 'runtime/objects/compaction/log-watch';
const ERRORS = 'runtime/log/memory-error';
const BACKPRESSURE = 'runtime/objects/limits/backpressure';
const TESTS = 'tango-objects/testing/history/low-memory';

export const LOW_MEMORY_MUTANTS: readonly Mutant[] = [
  {
    what: 'a process with little memory ignores the limit',
    file: TRIMMER,
    edits: [['withOlder > this.retainedMax', 'false']],
    seenBy: [TESTS, 'stops growing'],
  },
  {
    what: 'a process with little memory drops history that fits in the memory that the log has',
    file: WATCH,
    edits: [['isLow ? 0 : used', '0']],
    seenBy: [TESTS, 'stops growing'],
  },
  {
    what: 'a process with little memory drops the last 16 MiB of history',
    file: TRIMMER,
    edits: [['isShort ? HISTORY_MIN', 'isShort ? 0']],
    seenBy: [TESTS, '16 MiB'],
  },
  {
    what: 'a process with little memory forgets the slots',
    file: WATCH,
    edits: [[' - slotBytes', '']],
    seenBy: [TESTS, 'the slots'],
  },
  {
    what: 'a process with little memory breaks an explicit historyBytes',
    file: WATCH,
    edits: [[' && sizes.historyBytes === undefined', '']],
    seenBy: [TESTS, 'an explicit'],
  },
  {
    what: 'a process with little memory blames a small log',
    file: WATCH,
    edits: [['isOwn && ', '']],
    seenBy: [TESTS, 'not blamed'],
  },
  {
    what: 'a process with little memory reads its RSS while it is idle',
    file: WATCH,
    edits: [['this.memory.checkedAt + bytesMin', '0']],
    seenBy: [TESTS, 'idle'],
  },
  {
    what: 'a process with little memory gets the blame for every trim',
    file: ERRORS,
    edits: [['>= usage.droppedTo()', '< 0']],
    seenBy: [TESTS, 'name the cause'],
  },
  {
    what: 'a process with little memory drops the history of a store',
    file: WATCH,
    edits: [['free: canDrop ? free : Infinity', 'free']],
    seenBy: [TESTS, 'a store retains'],
  },
  {
    what: 'changes outrun a checkpoint in little memory',
    file: BACKPRESSURE,
    edits: [['pauseMs > 0', 'false']],
    seenBy: [TESTS, 'do not outrun'],
  },
  {
    what: 'changes pause for another thread with plenty of memory',
    file: BACKPRESSURE,
    edits: [['compaction.watch.memory.isLow', 'true']],
    seenBy: [TESTS, 'only while memory is low'],
  },
  {
    what: 'a read waits for a pause in little memory',
    file: BACKPRESSURE,
    edits: [['isWriting || client.waitingReads > reads', 'isWriting']],
    seenBy: [TESTS, 'a pause grows'],
  },
  {
    what: 'a process with little memory counts no changes during checkpoints',
    file: TRIMMER,
    edits: [['this.retainedMax < Infinity', 'false']],
    seenBy: [TESTS, 'changes during checkpoints'],
  },
  {
    what: 'a process with little memory counts checkpoints as history',
    file: TRIMMER,
    edits: [['sum + bytes', 'sum']],
    seenBy: [TESTS, 'changes during checkpoints'],
  },
];
