import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { homeIndexOf, sequencerActor, unitActor } from '../../actors/actor-ids.ts';
import { allocateLog, LogMemory } from '../../actors/log-memory.ts';
import { placeActors, settle } from '../../actors/placement.ts';
import { firstProjection, NO_SEQUENCER, ProjectionMap } from '../../actors/projection.ts';
import { hasThreads } from '../log/membership.ts';
import { actorsAt, pickHome } from './homes.ts';

/** Threads 0 to 2 host actors, and thread 3 is the housekeeper's. */
const ACTOR_THREADS = 4;
const HOUSEKEEPER = ACTOR_THREADS - 1;
const UNITS = 4;
const NONE: ReadonlySet<number> = new Set();

const homes = suite('homes');

interface Bench {
  readonly memory: LogMemory;
  readonly map: ProjectionMap;
}

/** Places the sequencer on thread 0, units 0 and 2 on thread 1, and units 1 and 3 on thread 2. */
function fresh(living: readonly number[] = [0, 1, 2, 3], sequencer = sequencerActor(0)): Bench {
  const sizes = { storageUnits: UNITS, spareUnits: 2, replicas: 2, logBytes: 64 * 1024 };
  const more = { entryBytesMax: 64, backpointers: 4, actorThreads: ACTOR_THREADS, attachMax: 1 };
  const memory = new LogMemory(allocateLog({ ...sizes, ...more }, { streamsMax: 64 }));
  settle(memory.homes, placeActors(ACTOR_THREADS - 1, UNITS));
  for (const thread of living) begin(memory, thread);
  return { memory, map: new ProjectionMap(firstProjection(UNITS, 2, sequencer)) };
}

/** Marks the thread as alive and processing messages. */
function begin({ threads }: LogMemory, thread: number): void {
  assert.is(threads.claim(thread, thread + 1), thread);
  threads.setTurning(thread, true);
}

function end({ threads }: LogMemory, thread: number): void {
  threads.markExited(thread, threads.incarnation(thread));
}

function pick({ memory, map }: Bench, suspects = NONE, peers: readonly number[] = []) {
  return pickHome(memory, map, suspects, peers);
}

homes('lists only the actors of a thread that are in the projection', () => {
  const { memory, map } = fresh();
  assert.equal(actorsAt(memory, map, 0), [sequencerActor(0)]);
  assert.equal(actorsAt(memory, map, 1), [unitActor(0), unitActor(2)]);
  assert.equal(actorsAt(memory, map, HOUSEKEEPER), []);
  // Neither a spare nor a replaced sequencer is in the projection.
  memory.homes.move(homeIndexOf(unitActor(UNITS)), HOUSEKEEPER);
  memory.homes.move(homeIndexOf(sequencerActor(1)), HOUSEKEEPER);
  assert.equal(actorsAt(memory, map, HOUSEKEEPER), []);
  memory.homes.move(homeIndexOf(unitActor(2)), HOUSEKEEPER);
  assert.equal(actorsAt(memory, map, HOUSEKEEPER), [unitActor(2)]);
  assert.equal(actorsAt(memory, map, 1), [unitActor(0)]);
});

homes('lists no sequencer if the projection has none', () => {
  const { memory, map } = fresh([0], NO_SEQUENCER);
  assert.equal(actorsAt(memory, map, 0), []);
});

homes('reports whether any actor thread is alive, ignoring client threads', () => {
  const { memory } = fresh([]);
  assert.not(hasThreads(memory));
  begin(memory, ACTOR_THREADS);
  assert.not(hasThreads(memory));
  begin(memory, HOUSEKEEPER);
  assert.ok(hasThreads(memory));
  end(memory, HOUSEKEEPER);
  assert.not(hasThreads(memory));
});

homes('picks the thread with the fewest actors', () => {
  assert.is(pick(fresh()), 0);
  const bench = fresh();
  for (const unit of [0, 2]) bench.memory.homes.move(homeIndexOf(unitActor(unit)), 0);
  assert.is(pick(bench), 1);
});

homes('picks only a thread that is alive and not suspected', () => {
  const bench = fresh();
  end(bench.memory, 0);
  assert.is(pick(bench), 1);
  assert.is(pick(bench, new Set([1])), 2);
  assert.is(pick(fresh([2])), 2);
});

homes('separates the replicas of a chain, even if that means a busier thread', () => {
  const bench = fresh();
  bench.memory.homes.move(homeIndexOf(unitActor(1)), 0);
  // Thread 0 hosts the sequencer and unit 1, thread 1 hosts units 0 and 2, and thread 2 hosts unit 3.
  assert.is(pick(bench), 2);
  assert.is(pick(bench, NONE, [unitActor(3)]), 0);
  assert.is(pick(bench, NONE, [unitActor(3), unitActor(1)]), 1);
  assert.is(pick(bench, new Set([0, 1]), [unitActor(3)]), 2, 'unless there is no other');
});

homes('picks the housekeeper’s thread only if there is no other', () => {
  const bench = fresh();
  assert.is(pick(bench, new Set([0, 1])), 2);
  assert.is(pick(bench, new Set([0, 1]), [unitActor(1), unitActor(3)]), 2, 'peers or not');
  assert.is(pick(bench, new Set([0, 1, 2])), HOUSEKEEPER);
  assert.is(pick(bench, new Set([0, 1, 2, HOUSEKEEPER])), undefined);
  assert.is(pick(fresh([])), undefined);
});

homes('prefers a running thread to a thread that is still starting', () => {
  const { memory, map } = fresh([1, 2, 3]);
  // A replacement thread has claimed its index, but does not process messages yet.
  memory.threads.claim(0, 1);
  assert.is(pick({ memory, map }), 1);
  assert.is(pick({ memory, map }, new Set([1, 2])), HOUSEKEEPER);
  assert.is(pick({ memory, map }, new Set([1, 2, 3])), 0, 'a starting thread is better than none');
  memory.threads.setTurning(0, true);
  assert.is(pick({ memory, map }), 0);
});

homes('treats a sleeping thread as running', () => {
  const { memory, map } = fresh([1]);
  memory.threads.claim(0, 1);
  memory.threads.prepareToSleep(0);
  assert.is(pick({ memory, map }), 0);
});

homes.run();
