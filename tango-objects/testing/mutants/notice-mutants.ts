/**
 * Mutants of the ordering rules for each condition that closes the fast path: checking the condition before
 * loading the notices, and sending the notice before storing the condition.
 */
import type { Mutant } from '../../../runtime/testing/simulation/mutant-copy.ts';

const TEST = 'tango-objects/testing/calls/notices.interleavings';
const FAST_PATH = 'runtime/objects/changes/fast-path';
const KEEPER = 'runtime/log/lane-manager';
const VIEWS = 'shared-memory/view-table';

/**
 * Evaluates the expression `check` before the notices are loaded. `early` is an equivalent expression that
 * is valid there.
 */
function checksEarly(condition: string, file: string, check: string, early = check): Mutant {
  return {
    what: `a thread checks too early whether ${condition}`,
    file,
    edits: [
      [check, 'early'],
      ['const notices = ', `const early = ${early}, notices = `],
    ],
    seenBy: [TEST, /a change has slipped past/, { CASE: condition }],
  };
}

function notifiesEarly(
  condition: string,
  file: string,
  store: string,
  notice = 'this.#notice();',
): Mutant {
  return {
    what: `a thread sends the notice too early when ${condition}`,
    file,
    edits: [
      [notice, ';', 'everywhere'],
      [store, `${notice} ${store}`],
    ],
    seenBy: [TEST, /a change has slipped past/, { CASE: condition }],
  };
}

export const NOTICE_MUTANTS: readonly Mutant[] = [
  checksEarly(
    'a storage unit is sealed',
    KEEPER,
    'memory.unit(unit).slots.sealedEpoch()',
    'memory.unit(0).slots.sealedEpoch()',
  ),
  checksEarly(
    'the sequencer is sealed',
    KEEPER,
    'sequencer.serves(map.epoch)',
    'sequencer.serves(1)',
  ),
  checksEarly('the disk rejects writes', KEEPER, 'sequencer.rejectReason()'),
  checksEarly('the log is closed', FAST_PATH, 'openState.isOpen'),
  checksEarly('an object is dropped', FAST_PATH, 'client.memory.views.drops()'),
  checksEarly('the session has ended', FAST_PATH, 'session.isOver(session.term)'),
  checksEarly('another thread goes first', FAST_PATH, 'priority.mustYield'),
  notifiesEarly(
    'the disk rejects writes',
    'shared-memory/sequencer-memory',
    'const before = Atomics.exchange(',
  ),
  notifiesEarly(
    'the log is closed',
    'shared-memory/thread-table',
    'Atomics.store(this.#words, CLOSED',
    'this.notice();',
  ),
  notifiesEarly('an object is dropped', VIEWS, 'raiseWord(this.#words, DROPS'),
  notifiesEarly('the session has ended', VIEWS, 'const before = Atomics.compareExchange('),
  notifiesEarly('another thread goes first', VIEWS, 'const isTaken = '),
  {
    what: "a lane checks the notices only before it acquires the sequencer's lock",
    file: 'shared-memory/lane',
    edits: [['threads.notices() === notices', 'true']],
    seenBy: [TEST, 'the session has ended'],
  },
  {
    what: 'a revalidated lane accepts a change from a thread that has not revalidated',
    file: 'shared-memory/lane',
    edits: [['guard !== undefined && guard.notices !== notices', 'false']],
    seenBy: [TEST, 'the session has ended'],
  },
  {
    what: 'a lane appends without the lock after the log has moved',
    file: 'shared-memory/lane',
    edits: [
      [
        'while (!sequencer.tryLock(incarnation))',
        'while (!sequencer.tryLock(incarnation) && !sequencer.isLockedPermanently())',
      ],
    ],
    seenBy: [TEST, 'the log has moved'],
  },
];
