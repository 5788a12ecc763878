/** A worker that runs one side of a litmus program and then exits. */
import { workerData } from 'node:worker_threads';
import { Gate } from './gate.ts';
import type { LitmusTask } from './litmus.ts';
import { litmusPrograms } from './litmus-programs.ts';
import { pinThread } from './pin-thread.ts';

const task = workerData as LitmusTask;
pinThread(task.side);
const gate = new Gate(task.gate, task.side);
const side = litmusPrograms[task.program].sides[task.side](task.memory);
const seen = new Int32Array(task.seen);
const races = new Int32Array(task.races);
const ROUNDS_PER_BLOCK = 64;
const deadline = performance.now() + task.budgetMs;
let idled = 0;
let sleepsBeforeBlock = 0;

for (let round = 0; round < task.rounds; round++) {
  side.prepare?.(round);
  if (task.side === 0 && round > 0 && round % ROUNDS_PER_BLOCK === 0) endBlock(round);
  gate.meet(round + 1);
  if (gate.isLast(round + 1)) break;
  idled += idle(round);
  seen[round] = side.act(round);
  seen[task.rounds] = round + 1;
}
// Use the sum, so that the compiler cannot remove the delay loop.
if (idled < 0) throw new RangeError('idling does not run backwards');

/** Counts a block's rounds as races if this side never slept in it, and decides whether the run is over. */
function endBlock(nextRound: number): void {
  if (gate.sleeps === sleepsBeforeBlock) races[0] += ROUNDS_PER_BLOCK;
  sleepsBeforeBlock = gate.sleeps;
  if (races[0] >= task.racesMin && performance.now() > deadline) gate.close(nextRound + 1);
}

/**
 * Delays for up to about 40 ns, depending on side and round. Without it, the sides would leave the gate in
 * nearly the same order every time. With it, either side can be first, or both can act at once.
 */
function idle(round: number): number {
  const steps = (Math.imul(round + 1, task.side === 0 ? 0x9e37_79b1 : 0x85eb_ca6b) >>> 26) & 63;
  let sum = 0;
  for (let step = 0; step < steps; step++) sum += step;
  return sum;
}
