/** Tests the space accounting of a store between a trim and the next measurement of the free disk space. */

import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Flight } from '../../shared-memory/flight.ts';
import { smallLog } from '../simulation/small-log.ts';
import { DEFAULT_TIMES } from './client-options.ts';
import { clientOn } from './log-client.ts';

const MIB = 2 ** 20;
const logSpace = suite('log space');

logSpace('the capacity of a store does not drop while trimmed space is being reclaimed', () => {
  const sizes = { storageUnits: 1, replicas: 1, actorThreads: 3, attachMax: 1, isKept: true };
  const { memory } = smallLog(sizes);
  const { threads, sequencer, usage, fileUsage } = memory;
  const thread = threads.claim(0, 1);
  const flight = new Flight(threads, thread);
  const { space } = clientOn({ memory, thread, flight, times: DEFAULT_TIMES });
  for (let position = 0; position < 10; position++) usage.add(MIB, position);
  sequencer.setTail(10);
  sequencer.raiseDurableMark(10);
  fileUsage.setGrowthBytes(2 * MIB);
  const capacity = space.capacity();
  assert.not(space.isReclaiming());

  sequencer.raiseTrimMark(8);
  assert.ok(space.used() <= 3 * MIB);
  assert.equal([space.capacity(), space.isReclaiming()], [capacity, true]);

  fileUsage.setGrowthBytes(capacity - space.used());
  usage.setReclaimedTo(8);
  assert.equal([space.capacity(), space.isReclaiming()], [capacity, false]);
});

logSpace.run();
