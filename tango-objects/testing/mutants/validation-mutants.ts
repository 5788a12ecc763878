/** Mutants of the rules by which the sequencer validates a commit (protocol.md#commit). */
import type { CatchingTest, Mutant } from '../../../runtime/testing/simulation/mutant-copy.ts';

const COMMITS = 'tango-objects/testing/transactions/commit-rules';
const EVENTS = 'tango-objects/testing/transactions/validation-events';
const PROCESSES = 'tango-objects/testing/processes/validation';
const VALIDATED = 'tango-objects/testing/transactions/validated-commits';
const KEY_FILTER = 'runtime/objects/records/key-filter';
const FAST_PATH = 'runtime/objects/changes/fast-path';
const GRANT_RING = 'shared-memory/grant-ring';
const SEQUENCER = 'shared-memory/sequencer-memory';
const FUZZ: CatchingTest = [`${VALIDATED}.fuzz`, /the judge aborts/, { CASE: 'set:' }];

export const VALIDATION_MUTANTS: readonly Mutant[] = [
  {
    what: 'a commit without its read set can follow a conflicting entry',
    file: FAST_PATH,
    edits: [['distance === 0', 'distance <= 1']],
    seenBy: [COMMITS, 'omits its read set only if the reads are unchanged'],
  },
  {
    what: 'the sequencer ignores a change at the position of the snapshot',
    file: KEY_FILTER,
    edits: [['(stream) < snapshot', '(stream) <= snapshot']],
    seenBy: [VALIDATED, 'the key that was read'],
    andBy: ['tango-objects/testing/simulation/simulation', /G-single|G2-item/, { SEEDS: '400' }],
  },
  {
    what: 'the sequencer ignores a change of a whole object',
    file: KEY_FILTER,
    edits: [['keys.length === 0 ||', '']],
    seenBy: [VALIDATED, 'of the whole object'],
    andBy: FUZZ,
  },
  {
    what: 'the sequencer ignores an entry with many streams',
    file: GRANT_RING,
    edits: [['words[at] === UNKNOWN', 'false']],
    seenBy: [VALIDATED, 'a fourth stream'],
  },
  {
    what: 'a validated commit returns before its thread has played it',
    file: 'runtime/objects/changes/transactions',
    edits: [['playback.position > position', 'true']],
    seenBy: [VALIDATED, 'a stale transaction sees'],
  },
  {
    what: 'a key filter has only the last key of an update',
    file: KEY_FILTER,
    edits: [['filter |= bitsOf', 'filter = bitsOf']],
    seenBy: [VALIDATED, 'one update'],
  },
  {
    what: 'the sequencer ignores a read of a whole object',
    file: KEY_FILTER,
    edits: [['? WHOLE_OBJECT :', '? ALL_KEYS :']],
    seenBy: [VALIDATED, 'that was read whole'],
    andBy: FUZZ,
  },
  {
    what: 'the sequencer ignores an entry without a key filter',
    file: SEQUENCER,
    edits: [['keys = ALL_KEYS', 'keys = 0']],
    seenBy: [PROCESSES, 'changes the key'],
  },
  {
    what: 'the sequencer ignores an entry from the slow path',
    file: 'shared-memory/lane',
    edits: [['? ALL_KEYS :', '? 0 :']],
    seenBy: [VALIDATED, 'on the slow path'],
  },
  {
    what: 'the sequencer ignores the limit of a checkpoint',
    file: FAST_PATH,
    edits: [['sequencer.lastPositionOf(CHECKPOINTS_ID) >= snapshot', 'false']],
    seenBy: [EVENTS, 'y and a checkpoint'],
    andBy: FUZZ,
  },
  {
    what: 'the sequencer ignores the conflict window',
    file: FAST_PATH,
    edits: [['distance >= CONFLICT_WINDOW', 'false']],
    seenBy: [EVENTS, 'conflict window'],
  },
  {
    what: 'the sequencer validates by a stream state that was built from the log',
    file: SEQUENCER,
    edits: [['GRANTS_START] = this.lockedTail()', 'GRANTS_START] = 0']],
    seenBy: [EVENTS, 'a trim of the position'],
  },
  {
    what: 'the sequencer validates across positions that it has not granted',
    file: SEQUENCER,
    edits: [['GRANTS_START] = position', 'GRANTS_START] += 0']],
    seenBy: [EVENTS, 'only an append without a sequencer'],
  },
  {
    what: 'a shared store appends a commit without validating it',
    file: 'runtime/store/processes/shared-file-client',
    edits: [['guard?.allows(sequencer) === false', 'false']],
    seenBy: [PROCESSES, 'changes the key'],
  },
  {
    what: 'the fast path opens although its compaction has played a drop',
    file: FAST_PATH,
    edits: [['playback.position !== position', 'false']],
    seenBy: [EVENTS, 'learns of a drop'],
  },
  {
    what: 'the fast path opens during the pass of its compaction',
    file: FAST_PATH,
    edits: [['playback.isBusy || playback.position !== position', 'false']],
    seenBy: [EVENTS, 'does not run while'],
  },
];
