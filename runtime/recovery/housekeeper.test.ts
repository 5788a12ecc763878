/** Tests the housekeeper's timers, and its warming of memory. */

import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import type { ActorContext } from '../../actors/actor.ts';
import type { Completion } from '../log/deferred.ts';
import type { LogAccess } from '../log/log-access.ts';
import type { LogClient } from '../log/log-client.ts';
import { ChunkWarmer, Housekeeper } from './housekeeper.ts';
import type { Monitor } from './monitor.ts';

const housekeeper = suite('housekeeper');

housekeeper('a change of membership runs the monitor without adding a timer', () => {
  const timers: number[] = [];
  let [rounds, nowMs] = [0, 0];
  const context = { after: (_ms: number, timer: number) => timers.push(timer), now: () => nowMs };
  const client = {
    context,
    times: { holeFillMs: 100 },
    map: { epoch: 1 },
    memory: {
      sizes: { isShared: true },
      threads: { hasStandIn: () => false },
      views: { wakeWaiters: () => {}, wakeReaders: () => {} },
      sequencer: { tail: () => 0, decidedMark: () => 0, memoryMark: () => 0 },
    },
    flight: { thread: 0 },
    start: () => {},
    onMembership: () => {},
    run: (_round: unknown, completion: Completion<void>) => completion.done(),
  };
  const monitor = { round: () => rounds++ };
  const actor = new Housekeeper(client as unknown as LogClient, monitor as unknown as Monitor);
  actor.start(context as unknown as ActorContext);
  const atStart = [...timers];
  for (let i = 0; i < 5; i++) actor.onMembership();
  assert.equal([rounds, timers], [5, atStart]);
  nowMs = 100;
  for (const timer of timers.splice(0)) actor.onTimer(timer);
  assert.equal([rounds, timers], [6, atStart]);
});

const MIB = 2 ** 20;

/** A fake unit whose first `used` chunks are in use. It records how much of each chunk has been touched. */
class Unit {
  readonly count = 8;
  readonly chunkBytes: number;
  readonly touched = new Map<number, number>();
  used = 0;
  sum = 0;

  constructor(chunkBytes: number) {
    this.chunkBytes = chunkBytes;
  }

  allocated(): number {
    return this.count;
  }

  isFree(chunk: number): boolean {
    return chunk >= this.used;
  }

  touch(chunk: number, start: number, end: number): void {
    assert.is(start, this.touched.get(chunk) ?? 0, 'nothing is left out, or touched twice');
    this.touched.set(chunk, end);
    this.sum += end - start;
  }
}

/** Runs one round, and returns the most bytes that were touched between two pauses. */
function round(warmer: ChunkWarmer, unit: Unit): number {
  let most = 0;
  let before = unit.sum;
  const steps = warmer.round();
  while (!steps.next(undefined as never).done) {
    most = Math.max(most, unit.sum - before);
    before = unit.sum;
  }
  return most;
}

housekeeper('touches each upcoming chunk once, in small steps', () => {
  for (const chunkBytes of [MIB, 32 * MIB]) {
    const unit = new Unit(chunkBytes);
    const client = {
      map: { units: () => [0] },
      memory: { sizes: {}, unit: () => ({ chunks: unit, prefault: unit.touch.bind(unit) }) },
    };
    const warmer = new ChunkWarmer(client as unknown as LogAccess);
    assert.is(round(warmer, unit), 0, 'nothing is in use');
    unit.used = 2;
    const most = round(warmer, unit);
    assert.ok(most > 0 && most <= MIB / 4, `bytes at a time: ${most}`);
    const next = chunkBytes === MIB ? [2, 3] : [2];
    assert.equal(
      [...unit.touched],
      next.map((chunk) => [chunk, chunkBytes]),
    );
    assert.is(round(warmer, unit), 0, 'all of that is touched');
  }
});

housekeeper.run();
