/** Creates a client of a test log in which the positions below `tail` are granted but unwritten. */
import { sequencerActor } from '../../actors/actor-ids.ts';
import { allocateLog, LogMemory } from '../../actors/log-memory.ts';
import { firstProjection } from '../../actors/projection.ts';
import { Flight } from '../../shared-memory/flight.ts';
import { DEFAULT_TIMES } from '../log/client-options.ts';
import { clientOn, type LogClient } from '../log/log-client.ts';
import { checkOpenOptions, type OpenOptions } from '../options/open-options.ts';

export function clientOfLog(tail: number, options: OpenOptions = {}): LogClient {
  const sizes = checkOpenOptions({ logBytes: 1024 * 1024, spareUnits: 0, ...options });
  const memory = new LogMemory(allocateLog(sizes));
  memory.layoutStore.propose(firstProjection(2, 2, sequencerActor(0)));
  memory.sequencer.setBuilt(1);
  memory.sequencer.setTail(tail);
  const thread = memory.threads.claim(0, 1);
  const flight = new Flight(memory.threads, thread);
  const client = clientOn({ memory, flight, thread, times: DEFAULT_TIMES });
  client.start({ self: 0, now: () => 0, random: () => 0, send() {}, after() {}, when() {} });
  return client;
}
