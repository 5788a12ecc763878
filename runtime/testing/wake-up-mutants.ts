/** Mutants of the wake-up of a thread that waits for an undecided position. */
import type { Mutant } from './simulation/mutant-copy.ts';

const CLEAR_FLAG = 'Atomics.and(this.#words, WAITING, ~HAS_READERS);';
const TAKE_MASK = 'Atomics.exchange(this.#words, this.#readersAt, 0));';

function race(what: string, ...edits: Mutant['edits']): Mutant {
  const test = 'shared-memory/testing/interleavings/readers.interleavings';
  return { what, file: 'shared-memory/view-table', edits, seenBy: [test, /no wake-up is lost/] };
}

function silent(writer: string, file: string, method = 'wakeReaders'): Mutant {
  return {
    what: `${writer} does not wake a sleeping reader`,
    file,
    edits: [[`.${method}(`, '.contested(', 'everywhere']],
    seenBy: ['runtime/log/read', /the reader is woken/],
  };
}

export const WAKE_UP_MUTANTS: readonly Mutant[] = [
  race('a sleeping reader has not checked again after registering', [
    'if (!isDecided())',
    'if (true)',
  ]),
  race(
    'the flag of a sleeping reader is cleared after the mask',
    [CLEAR_FLAG, ''],
    [TAKE_MASK, TAKE_MASK + CLEAR_FLAG],
  ),
  race('the wake-up for a change clears the flag of a sleeping reader', [
    'Atomics.and(this.#words, WAITING, HAS_READERS)',
    'Atomics.store(this.#words, WAITING, 0)',
  ]),
  silent('a lane', 'runtime/log/lane-manager', 'wakeAfterAppend'),
  silent("a unit's actor", 'actors/storage-unit'),
  silent('a one-sided step', 'actors/one-sided'),
  silent('a prefix trim', 'runtime/log/trims'),
  silent('a reconfiguration', 'runtime/recovery/reconfigure'),
];
