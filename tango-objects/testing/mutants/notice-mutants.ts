/** For each condition against the straight way: a look before the notices, and a notice before the store. */
import type { SeenMutation } from '../../../runtime/testing/simulation/mutant-copy.ts';

const TEST = 'tango-objects/testing/calls/notices.interleavings';
const STRAIGHT = 'runtime/objects/changes/fast-path';
const KEEPER = 'runtime/log/lane-keeper';
const VIEWS = 'shared-memory/view-table';

/** `look` is evaluated before the notices are loaded; `early`: what says the same at that place. */
function looksEarly(condition: string, file: string, look: string, early = look): SeenMutation {
  return {
    what: `a thread looks too early whether ${condition}`,
    file,
    edits: [
      [look, 'early'],
      ['const seen = ', `const early = ${early}, seen = `],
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
  looksEarly('the log is closed', STRAIGHT, 'gate.isOpen'),
  looksEarly('an object is dropped', STRAIGHT, 'client.memory.views.drops()'),
  looksEarly('the session has ended', STRAIGHT, 'session.isOver(session.term)'),
  looksEarly('another thread goes first', STRAIGHT, 'precedence.isOthers'),
  looksEarly('a checkpoint is asked for', STRAIGHT, 'this.#world.compactSoon()'),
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
    edits: [['threads.notices() === seen', 'true']],
    seenBy: [TEST, 'the session has ended'],
  },
  {
    what: 'a lane that has looked again takes a change whose thread has not',
    file: 'shared-memory/lane',
    edits: [
      ['if (threads.notices() !== seen ||', 'if (threads.notices() !== (seen = this.#seen) ||'],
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
