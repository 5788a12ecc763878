import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { hostIndexOf, sequencerActor, unitActor } from '../../actors/actor-ids.ts';
import { allocateLog, LogMemory } from '../../actors/log-memory.ts';
import { applyPlacement, placeActors } from '../../actors/placement.ts';
import { firstProjection, NO_SEQUENCER, ProjectionMap } from '../../actors/projection.ts';
import { hasActorThreads } from '../log/client-options.ts';
import { actorsAt, pickHostThread } from './placement.ts';

/** Threads 0 to 2 host actors, and thread 3 is the housekeeper's. */
const ACTOR_THREADS = 4;
const HOUSEKEEPER = ACTOR_THREADS - 1;
const UNITS = 4;
const NONE: ReadonlySet<number> = new Set();

const placement = suite('actor placement');

interface Fixture {
  readonly memory: LogMemory;
  readonly map: ProjectionMap;
}

/** Places the sequencer on thread 0, units 0 and 2 on thread 1, and units 1 and 3 on thread 2. */
function newFixture(
  living: readonly number[] = [0, 1, 2, 3],
  sequencer = sequencerActor(0),
): Fixture {
  const sizes = { storageUnits: UNITS, spareUnits: 2, replicas: 2, logBytes: 64 * 1024 };
  const more = { entryBytesMax: 64, backpointers: 4, actorThreads: ACTOR_THREADS, attachMax: 1 };
  const memory = new LogMemory(allocateLog({ ...sizes, ...more }, { streamsMax: 64 }));
  applyPlacement(memory.hosts, placeActors(ACTOR_THREADS - 1, UNITS));
  for (const thread of living) begin(memory, thread);
  return { memory, map: new ProjectionMap(firstProjection(UNITS, 2, sequencer)) };
}

/** Marks the thread as alive and processing messages. */
function begin({ threads }: LogMemory, thread: number): void {
  assert.is(threads.claim(thread, thread + 1), thread);
  threads.setActive(thread, true);
}

function end({ threads }: LogMemory, thread: number): void {
  threads.markExited(thread, threads.incarnation(thread));
}

function pick({ memory, map }: Fixture, suspects = NONE, peers: readonly number[] = []) {
  return pickHostThread(memory, map, suspects, peers);
}

placement('lists only the actors of a thread that are in the projection', () => {
  const { memory, map } = newFixture();
  assert.equal(actorsAt(memory, map, 0), [sequencerActor(0)]);
  assert.equal(actorsAt(memory, map, 1), [unitActor(0), unitActor(2)]);
  assert.equal(actorsAt(memory, map, HOUSEKEEPER), []);
  // Neither a spare nor a replaced sequencer is in the projection.
  memory.hosts.move(hostIndexOf(unitActor(UNITS)), HOUSEKEEPER);
  memory.hosts.move(hostIndexOf(sequencerActor(1)), HOUSEKEEPER);
  assert.equal(actorsAt(memory, map, HOUSEKEEPER), []);
  memory.hosts.move(hostIndexOf(unitActor(2)), HOUSEKEEPER);
  assert.equal(actorsAt(memory, map, HOUSEKEEPER), [unitActor(2)]);
  assert.equal(actorsAt(memory, map, 1), [unitActor(0)]);
});

placement('lists no sequencer if the projection has none', () => {
  const { memory, map } = newFixture([0], NO_SEQUENCER);
  assert.equal(actorsAt(memory, map, 0), []);
});

placement('reports whether any actor thread is alive, ignoring client threads', () => {
  const { memory } = newFixture([]);
  assert.not(hasActorThreads(memory));
  begin(memory, ACTOR_THREADS);
  assert.not(hasActorThreads(memory));
  begin(memory, HOUSEKEEPER);
  assert.ok(hasActorThreads(memory));
  end(memory, HOUSEKEEPER);
  assert.not(hasActorThreads(memory));
});

placement('picks the thread with the fewest actors', () => {
  assert.is(pick(newFixture()), 0);
  const fixture = newFixture();
  for (const unit of [0, 2]) fixture.memory.hosts.move(hostIndexOf(unitActor(unit)), 0);
  assert.is(pick(fixture), 1);
});

placement('picks only a thread that is alive and not suspected', () => {
  const fixture = newFixture();
  end(fixture.memory, 0);
  assert.is(pick(fixture), 1);
  assert.is(pick(fixture, new Set([1])), 2);
  assert.is(pick(newFixture([2])), 2);
});

placement('separates the replicas of a chain, even if that means a busier thread', () => {
  const fixture = newFixture();
  fixture.memory.hosts.move(hostIndexOf(unitActor(1)), 0);
  // Thread 0 hosts the sequencer and unit 1, thread 1 hosts units 0 and 2, and thread 2 hosts unit 3.
  assert.is(pick(fixture), 2);
  assert.is(pick(fixture, NONE, [unitActor(3)]), 0);
  assert.is(pick(fixture, NONE, [unitActor(3), unitActor(1)]), 1);
  assert.is(pick(fixture, new Set([0, 1]), [unitActor(3)]), 2, 'unless there is no other');
});

placement('picks the housekeeper’s thread only if there is no other', () => {
  const fixture = newFixture();
  assert.is(pick(fixture, new Set([0, 1])), 2);
  assert.is(pick(fixture, new Set([0, 1]), [unitActor(1), unitActor(3)]), 2, 'peers or not');
  assert.is(pick(fixture, new Set([0, 1, 2])), HOUSEKEEPER);
  assert.is(pick(fixture, new Set([0, 1, 2, HOUSEKEEPER])), undefined);
  assert.is(pick(newFixture([])), undefined);
});

placement('prefers a running thread to a thread that is still starting', () => {
  const { memory, map } = newFixture([1, 2, 3]);
  // A replacement thread has claimed its index, but does not process messages yet.
  memory.threads.claim(0, 1);
  assert.is(pick({ memory, map }), 1);
  assert.is(pick({ memory, map }, new Set([1, 2])), HOUSEKEEPER);
  assert.is(pick({ memory, map }, new Set([1, 2, 3])), 0, 'a starting thread is better than none');
  memory.threads.setActive(0, true);
  assert.is(pick({ memory, map }), 0);
});

placement('treats a sleeping thread as running', () => {
  const { memory, map } = newFixture([1]);
  memory.threads.claim(0, 1);
  memory.threads.prepareToSleep(0);
  assert.is(pick({ memory, map }), 0);
});

placement.run();
