/** Tests stream checkpoints. An empty or incomplete one would hide objects from the next sequencer. */

import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { LogMemory } from '../../../actors/log-memory.ts';
import { encodeCheckpoint } from '../../../actors/stream-checkpoint.ts';
import { DEFAULT_TIMES } from '../../../runtime/log/client-options.ts';
import { clientOn, type LogClient } from '../../../runtime/log/log-client.ts';
import { checkpointStreams } from '../../../runtime/recovery/stream-checkpointer.ts';
import { smallLog } from '../../../runtime/simulation/small-log.ts';
import { Flight } from '../../../shared-memory/flight.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { open, type Tango } from '../../tango.ts';
import { withCaseFilter } from '../support/case-filter.ts';
import { attachScripted } from '../support/scripted-tango.ts';

const checkpoints = withCaseFilter(suite('stream checkpoints'));

/** Creates a client of a store that has no actors, so that its appends never complete. */
function clientWithoutActors(): LogClient {
  const { memory } = smallLog({
    storageUnits: 1,
    replicas: 1,
    actorThreads: 3,
    attachMax: 1,
    isKept: true,
  });
  memory.fileUsage.setAllocatedEnd(2 ** 20);
  const thread = memory.threads.claim(0, 1);
  return clientOn({
    memory,
    thread,
    flight: new Flight(memory.threads, thread),
    times: DEFAULT_TIMES,
  });
}

checkpoints('writes no stream checkpoint before the sequencer of a store is built', () => {
  const client = clientWithoutActors();
  const { memory } = client;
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

checkpoints('an unfinished stream checkpoint does not postpone the next; a failed one does', () => {
  const client = clientWithoutActors();
  const { sequencer } = client.memory;
  let appends = 0;
  client.append = () => void appends++;
  sequencer.setBuilt(1);
  sequencer.setTail(10);
  checkpointStreams(client, 1).next();
  const second = checkpointStreams(client, 1);
  second.next();
  assert.is(appends, 2);
  assert.throws(() => second.throw(new Error('the log is full')), /full/);
  checkpointStreams(client, 1).next();
  assert.is(appends, 2);
});

/** Each part is given as the stream that it lists, its index, and the number of parts. */
const CONCURRENT_CHECKPOINTS = {
  'equal lengths, one is complete': ['1 0/3', '2 1/3', '3 0/3', '1 1/3', '3 2/3'],
  'different lengths, neither is complete': ['1 0/3', '2 1/3', '2 0/4', '1 1/4', '4 2/4'],
};

for (const [name, parts] of Object.entries(CONCURRENT_CHECKPOINTS)) {
  checkpoints(`two stream checkpoints with the same base hide no stream: ${name}`, async () => {
    const tango = await open({ compaction: false });
    try {
      const positions = [-1];
      for (const stream of [1, 2, 3])
        positions.push(await tango.log.append(Uint8Array.of(0), { streams: [stream] }));
      const { sequencer } = new LogMemory(tango.handle.buffers);
      const { streamsKnown, backpointers } = sequencer;
      const base = tango.log.tailSync();
      const writer = await attachScripted(tango.handle);
      for (const text of parts) {
        const [stream, part, count] = text.split(/[ /]/).map(Number);
        const record = { stream, positions: Array(backpointers).fill(-1) };
        record.positions[0] = positions[stream] ?? -1;
        writer.appendSystem(
          encodeCheckpoint(base, Array(count).fill(record), backpointers, 1)[part],
        );
      }
      await writer.close();
      sequencer.resetStreams(0);
      await tango.log.reconfigure({ sequencer: 'replace' });
      assert.is(sequencer.streamsKnown, streamsKnown);
    } finally {
      await tango.close();
    }
  });
}

checkpoints(
  'an empty stream checkpoint from an earlier version hides no streams after a restart or failover',
  async () => {
    const directory = temporaryDirectory();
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
    }
  },
);

checkpoints.run();
