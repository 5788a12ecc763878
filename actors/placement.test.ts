import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { allocateHostTable, HostTable } from '../shared-memory/host-table.ts';
import { NO_THREAD } from '../shared-memory/thread-table.ts';
import {
  clientActor,
  HOST_TABLE_LENGTH,
  hostIndexOf,
  sequencerActor,
  unitActor,
} from './actor-ids.ts';
import {
  ACTOR_THREADS_MAX,
  actorThreadsFor,
  applyPlacement,
  hostLookupOf,
  type Placement,
  placeActors,
} from './placement.ts';
import { firstProjection } from './projection.ts';

const placement = suite('placement');

function unitsOn({ units }: Placement, thread: number): number[] {
  return units.flatMap((home, unit) => (home === thread ? [unit] : []));
}

function settled(placed: Placement): HostTable {
  const hosts = new HostTable(allocateHostTable(HOST_TABLE_LENGTH));
  applyPlacement(hosts, placed);
  return hosts;
}

placement('leaves most cores to the clients, and uses at least one actor thread', () => {
  assert.equal([1, 2, 4, 7, 8, 15, 16, 64].map(actorThreadsFor), [1, 1, 1, 1, 2, 3, 4, 16]);
  assert.is(actorThreadsFor(768), ACTOR_THREADS_MAX);
});

placement('puts everything on one thread where there is only one', () => {
  const placed = placeActors(1, 3);
  assert.equal(placed, { actorThreads: 1, sequencer: 0, units: [0, 0, 0] });
  assert.equal(unitsOn(placed, 0), [0, 1, 2]);
});

placement('keeps units off the sequencer’s thread if there are several threads', () => {
  for (let threads = 2; threads < 6; threads++) {
    for (let units = 1; units < 10; units++) {
      const placed = placeActors(threads, units);
      assert.equal(unitsOn(placed, placed.sequencer), []);
      assert.is(placed.units.length, units);
      const loads = Array.from({ length: threads - 1 }, (_, i) => unitsOn(placed, i + 1).length);
      assert.ok(Math.max(...loads) - Math.min(...loads) <= 1, 'the load is even');
    }
  }
});

placement('puts the replicas of a chain on different threads where there are enough', () => {
  for (const replicas of [1, 2, 3, 4]) {
    for (let unitThreads = replicas; unitThreads < 9; unitThreads++) {
      const units = 4 * replicas;
      const placed = placeActors(1 + unitThreads, units);
      for (const { chain } of firstProjection(units, replicas, sequencerActor(0)).ranges[0]
        .extents) {
        assert.is(new Set(chain.map((unit) => placed.units[unit])).size, replicas);
      }
    }
  }
});

placement('places every unit on the one thread where the lookup finds it', () => {
  const placed = placeActors(4, 7);
  const threadOfActor = hostLookupOf(settled(placed));
  const found: number[] = [];
  for (let thread = 0; thread < placed.actorThreads; thread++) {
    for (const unit of unitsOn(placed, thread)) {
      found.push(unit);
      assert.is(threadOfActor(unitActor(unit)), thread);
    }
  }
  assert.equal(found.sort(), [0, 1, 2, 3, 4, 5, 6]);
});

placement('finds the sequencer, and a client on the thread it is named after', () => {
  const threadOfActor = hostLookupOf(settled(placeActors(2, 1)));
  assert.is(threadOfActor(sequencerActor(0)), 0);
  for (const thread of [0, 1, 2, 31]) assert.is(threadOfActor(clientActor(thread)), thread);
});

placement('finds no thread for an actor that was not placed', () => {
  const threadOfActor = hostLookupOf(settled(placeActors(2, 3)));
  assert.is(threadOfActor(unitActor(3)), NO_THREAD);
  assert.is(threadOfActor(sequencerActor(1)), NO_THREAD);
});

placement('follows an actor that moves, from the next lookup on', () => {
  const hosts = settled(placeActors(3, 2));
  const threadOfActor = hostLookupOf(hosts);
  assert.is(threadOfActor(unitActor(0)), 1);
  hosts.move(hostIndexOf(unitActor(0)), 2);
  assert.equal(
    [0, 1].map((unit) => threadOfActor(unitActor(unit))),
    [2, 2],
  );
  hosts.move(hostIndexOf(sequencerActor(0)), NO_THREAD);
  assert.is(threadOfActor(sequencerActor(0)), NO_THREAD);
});

placement('maps all units of one memory to one actor, and each sequencer to its own', () => {
  const hosts = settled(placeActors(2, 128));
  const found = new Set([...Array(128).keys()].map((unit) => hostIndexOf(unitActor(unit))));
  for (let i = 0; i < 16; i++) found.add(hostIndexOf(sequencerActor(i)));
  assert.is(found.size, HOST_TABLE_LENGTH);
  assert.ok([...found].every((index) => index >= 0 && index < HOST_TABLE_LENGTH));
  assert.is(unitActor(5 + 128), unitActor(5));
  assert.is(hosts.count, HOST_TABLE_LENGTH);
});

placement.run();
