/**
 * A reader skips the positions of other streams. Meanwhile, more positions are granted, a thread dies in
 * the middle of a grant, and the tail jumps over positions that were written without a sequencer.
 */

import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { allocateSequencer, SequencerMemory } from '../../sequencer-memory.ts';
import { SEED, someOf } from '../amounts.ts';
import { assertFinds, explore, sample } from './explorer.ts';
import type { Program } from './machine.ts';
import { note } from './thread-history.ts';
import { readConstants } from './watched-memory.ts';

const STREAM = 5;
const FOREIGN = 6;
const WANTED = new Set([STREAM]);
/** So small that the second lap begins with the third grant. */
const GRANT_RING_LENGTH = 2;
const [A, B] = [11, 12];

const grants = suite('grant ring interleavings');

type Pass = (memory: SequencerMemory, from: number, to: number) => number;

const passing: Pass = (memory, from, to) => memory.nextCandidate(WANTED, from, to);

/** Broken on purpose: trusts the loaded words without checking the tail again. */
const skipsTailCheck: Pass = (memory, from, to) => {
  memory.grantRingCovers = () => true;
  return memory.nextCandidate(WANTED, from, to);
};

function grant(memory: SequencerMemory, owner: number, stream: number): number {
  if (!memory.tryLock(owner)) return -1;
  const position = memory.grantNext([stream], 1, new Int32Array(memory.headerWords));
  memory.unlock();
  return position;
}

/** `a` may die with the lock. The rebuild then advances the tail by one more, and `b` continues. */
function program(pass: Pass, raise = 0): Program {
  const buffer = allocateSequencer({
    backpointers: 4,
    streamsMax: 2,
    grantRingLength: GRANT_RING_LENGTH,
  });
  const memory = (): SequencerMemory => readConstants(() => new SequencerMemory(buffer));
  return {
    threads: {
      a: () => {
        grant(memory(), A, STREAM);
        note('granted');
        grant(memory(), A, FOREIGN);
      },
      b: () => {
        const shared = memory();
        shared.breakLock(A);
        if (raise > 0 && shared.tryLock(B)) {
          shared.setTail(shared.tail() + raise);
          shared.unlock();
        }
        return [grant(shared, B, FOREIGN), grant(shared, B, FOREIGN)];
      },
      reader: () => {
        const shared = memory();
        const tail = shared.tail();
        return pass(shared, 0, tail);
      },
    },
    startsAfter: { b: ['a'] },
    killable: ['a'],
    atEnd(glance) {
      const passed = glance.thread('reader').outcome as number;
      // Otherwise `a` died before its grant, and the first position belongs to another stream.
      const isWanted = raise > 0 || glance.thread('a').notes.includes('granted');
      if (isWanted) assert.is(passed, 0, 'nothing of the stream is passed over');
    },
  };
}

for (const kills of someOf([0, 1], 1)) {
  grants(`no position of the wanted stream is skipped, kills=${kills}`, () => {
    explore(`grants kills ${kills}`, () => program(passing), { kills });
    explore(`grants and a raised tail kills ${kills}`, () => program(passing, 1), { kills });
  });
}

grants('random executions have no race by vector clocks', () => {
  sample('grants uniform', () => program(passing), { seed: SEED, executions: 300, kills: 1 });
});

grants('finds a reader that does not check the tail again', () => {
  assertFinds(/nothing of the stream is passed over/, () =>
    explore('mutant tail not checked', () => program(skipsTailCheck)),
  );
});

grants.run();
