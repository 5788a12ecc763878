/** An empty stream checkpoint would hide every object from the next sequencer. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { LogMemory } from '../../../actors/log-memory.ts';
import { encodeCheckpoint } from '../../../actors/stream-checkpoint.ts';
import { DEFAULT_TIMES } from '../../../runtime/log/client-options.ts';
import { clientOn } from '../../../runtime/log/thread-client.ts';
import { checkpointStreams } from '../../../runtime/recovery/stream-checkpointer.ts';
import { smallLog } from '../../../runtime/testing/simulation/small-log.ts';
import { Flight } from '../../../shared-memory/flight.ts';
import { open, type Tango } from '../../tango.ts';
import { withCaseFilter } from '../support/case-filter.ts';
import { attachScripted } from '../support/scripted-tango.ts';

const checkpoints = withCaseFilter(suite('stream checkpoints'));

checkpoints('writes no stream checkpoint before the sequencer of a store is built', () => {
  const { memory } = smallLog({
    storageUnits: 1,
    replicas: 1,
    actorThreads: 3,
    attachMax: 1,
    isKept: true,
  });
  const thread = memory.threads.claim(0, 1);
  const client = clientOn({
    memory,
    thread,
    flight: new Flight(memory.threads, thread),
    times: DEFAULT_TIMES,
  });
  let appends = 0;
  client.append = () => void appends++;
  memory.sequencer.setTail(10);
  checkpointStreams(client, 1).next();
  assert.is(appends, 0);
  memory.sequencer.setBuilt(1);
  checkpointStreams(client, 1).next();
  assert.is(appends, 1);
  // While open() verifies a store, the grant limit is the durable mark.
  memory.sequencer.setTail(20);
  memory.sequencer.raiseDurableMark(20);
  memory.sequencer.raiseGrantLimit(20);
  checkpointStreams(client, 1).next();
  assert.is(appends, 1);
  memory.sequencer.raiseGrantLimit(30);
  checkpointStreams(client, 1).next();
  assert.is(appends, 2);
});

checkpoints(
  'an empty stream checkpoint from an earlier version hides no streams after a restart or failover',
  async () => {
    const directory = mkdtempSync(join(tmpdir(), 'tangolog-streams-'));
    const streamsOf = ({ handle }: Tango): number =>
      new LogMemory(handle.buffers).sequencer.streamsKnown;
    let tango = await open({ directory });
    try {
      await (await tango.map('m')).set('x', 1);
      const streams = streamsOf(tango);
      const writer = await attachScripted(tango.handle);
      writer.appendSystem(encodeCheckpoint(tango.log.tailSync(), [], 4, 1024)[0]);
      await writer.close();
      await tango.close();
      tango = await open({ directory });
      assert.is(streamsOf(tango), streams, 'after a start');
      // Simulate a builder that dies while installing the streams.
      new LogMemory(tango.handle.buffers).sequencer.resetStreams(0);
      await tango.log.reconfigure({ sequencer: 'replace' });
      assert.is(streamsOf(tango), streams, 'after a failover');
      assert.is((await tango.map('m')).get('x'), 1);
    } finally {
      await tango.close();
      rmSync(directory, { recursive: true });
    }
  },
);

checkpoints.run();
