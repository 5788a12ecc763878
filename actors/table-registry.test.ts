/** Tests how two table registries find each other. Both run in this thread. */
import { BroadcastChannel, type MessagePort, receiveMessageOnPort } from 'node:worker_threads';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { randomHex } from '../common/random.ts';
import { until } from '../shared-memory/testing/within.ts';
import { allocateViewTable, ViewTable } from '../shared-memory/view-table.ts';
import type { LogMemory } from './log-memory.ts';
import { serveTables, TableRequest } from './table-registry.ts';

const test = suite('table registry');
const ID = { object: 1, position: 10, bytes: 8 };

function newMemory(): LogMemory {
  const views = new ViewTable(allocateViewTable(1));
  const [sequencer, usage] = [{ trimMark: () => 0 }, { stateStart: () => 0 }];
  return { tableChannel: randomHex(), views, sequencer, usage } as unknown as LogMemory;
}

/** Starts a registry without tables, and returns the first message that it has sent to the other one. */
function startAndListen(memory: LogMemory, isStandby: boolean): unknown {
  const listener = new BroadcastChannel(`${memory.tableChannel}/registries`);
  serveTables(memory, isStandby, []);
  const message = receiveMessageOnPort(listener as unknown as MessagePort)?.message;
  listener.close();
  return message;
}

/** Sends a request once, calls `meanwhile`, and returns the reply. */
async function request(memory: LogMemory, meanwhile = async () => {}): Promise<SharedArrayBuffer> {
  const sent = new TableRequest(memory.tableChannel!, ID);
  sent.send();
  await meanwhile();
  await until('a registry has replied', () => sent.poll());
  const buffer = sent.buffer!;
  sent.close();
  return buffer;
}

test('the registries send nothing until the first request', async () => {
  const memory = newMemory();
  assert.equal(
    [startAndListen(memory, false), startAndListen(memory, true)],
    [undefined, undefined],
  );
  assert.ok((await request(memory)).byteLength >= ID.bytes);
});

test('a standby that starts after the first request greets the housekeeper', async () => {
  const memory = newMemory();
  serveTables(memory, false, []);
  const buffer = await request(memory, async () => {
    await until('the request has arrived', () => memory.views.hasActiveRegistry());
    assert.equal(startAndListen(memory, true), { kind: 'started' });
  });
  assert.ok(buffer.byteLength >= ID.bytes);
});

test("a registry that starts later gets the owner's tables before any request", async () => {
  const memory = newMemory();
  const buffer = new SharedArrayBuffer(16);
  new Uint8Array(buffer).fill(7);
  serveTables(memory, true, [{ id: ID, buffer }]);
  const listener = new BroadcastChannel(`${memory.tableChannel}/registries`);
  const kinds: string[] = [];
  listener.onmessage = (event) => kinds.push((event as MessageEvent).data.kind);
  listener.unref();
  serveTables(memory, false, []);
  await until('the tables are announced', () => kinds.includes('announcedAll'));
  listener.close();
  assert.is(new Uint8Array(await request(memory))[0], 7);
});

test.run();
