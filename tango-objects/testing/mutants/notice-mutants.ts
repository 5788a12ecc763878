/** For each condition against the straight way: a look before the notices, and a notice before the store. */
import type { SeenMutation } from '../../../runtime/testing/simulation/mutant-copy.ts';

const TEST = 'tango-objects/testing/calls/notices.interleavings';
const FAST_PATH = 'runtime/objects/changes/fast-path';
const KEEPER = 'runtime/log/lane-keeper';
const VIEWS = 'shared-memory/view-table';

/** `look` is evaluated before the notices are loaded; `early`: what says the same at that place. */
function looksEarly(condition: string, file: string, look: string, early = look): SeenMutation {
  return {
    what: `a thread looks too early whether ${condition}`,
    file,
    edits: [
      [look, 'early'],
      ['const notices = ', `const early = ${early}, notices = `],
    ],
    seenBy: [TEST, /a change has slipped past/, { CASE: condition }],
  };
}

function tellsEarly(
  condition: string,
  file: string,
  store: string,
  notice = 'this.#notice();',
): SeenMutation {
  return {
    what: `a thread tells too early that ${condition}`,
    file,
    edits: [
      [notice, ';', 'everywhere'],
      [store, `${notice} ${store}`],
    ],
    seenBy: [TEST, /a change has slipped past/, { CASE: condition }],
  };
}

export const NOTICE_MUTANTS: readonly SeenMutation[] = [
  looksEarly(
    'a storage unit is sealed',
    KEEPER,
    'memory.unit(unit).slots.sealedEpoch()',
    'memory.unit(0).slots.sealedEpoch()',
  ),
  looksEarly(
    'the sequencer is sealed',
    KEEPER,
    'sequencer.serves(map.epoch)',
    'sequencer.serves(1)',
  ),
  looksEarly('the disk refuses', KEEPER, 'sequencer.refused()'),
  looksEarly('the log is closed', FAST_PATH, 'gate.isOpen'),
  looksEarly('an object is dropped', FAST_PATH, 'client.memory.views.drops()'),
  looksEarly('the session has ended', FAST_PATH, 'session.isOver(session.term)'),
  looksEarly('another thread goes first', FAST_PATH, 'precedence.mustYield'),
  looksEarly('a checkpoint is asked for', FAST_PATH, 'this.#context.compactSoon()'),
  tellsEarly(
    'the disk refuses',
    'shared-memory/sequencer-memory',
    'const before = Atomics.exchange(',
  ),
  tellsEarly(
    'the log is closed',
    'shared-memory/thread-table',
    'Atomics.store(this.#words, CLOSED',
    'this.notice();',
  ),
  tellsEarly('an object is dropped', VIEWS, 'raiseWord(this.#words, DROPS'),
  tellsEarly('the session has ended', VIEWS, 'const before = Atomics.compareExchange('),
  tellsEarly('another thread goes first', VIEWS, 'const isTaken = '),
  tellsEarly('a checkpoint is asked for', VIEWS, 'raiseLong(this.#longs, ASKED'),
  {
    what: "a lane compares the notices only before it has the sequencer's lock",
    file: 'shared-memory/lane',
    edits: [['threads.notices() === notices', 'true']],
    seenBy: [TEST, 'the session has ended'],
  },
  {
    what: 'a lane that has looked again takes a change whose thread has not',
    file: 'shared-memory/lane',
    edits: [
      [
        'if (threads.notices() !== notices ||',
        'if (threads.notices() !== (notices = this.#notices) ||',
      ],
      ['const notices = guard', 'let notices = guard'],
    ],
    seenBy: [TEST, 'the session has ended'],
  },
  {
    what: 'a lane goes on without the lock of a log that has moved',
    file: 'shared-memory/lane',
    edits: [
      [
        '!sequencer.tryLock(incarnation);',
        '!sequencer.tryLock(incarnation) && !sequencer.isLockedForEver();',
      ],
    ],
    seenBy: [TEST, 'the log has moved'],
  },
];
