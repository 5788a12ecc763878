import { connect, createServer, type Socket } from 'node:net';
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { inLongRun } from '../shared-memory/testing/amounts.ts';
import { enterFlight, inFlight } from '../shared-memory/testing/flights.ts';
import { until, within } from '../shared-memory/testing/within.ts';
import {
  allocateThreadTable,
  type ThreadIndex,
  ThreadTable,
} from '../shared-memory/thread-table.ts';
import { ThreadState } from '../shared-memory/thread-table-layout.ts';
import { newAddress, type SocketAddress } from './local-socket.ts';
import { MonitorConnection, type MonitorLocation, watchThreads } from './watch.ts';

const DEADLINE_MS = 10_000;
const THREADS = 6;
const { FREE, ALIVE, EXITED } = ThreadState;

const watching = suite('watch');

/**
 * A thread that runs the monitor, or is watched, until it is terminated. It posts a message when it has
 * started, and sends a heartbeat once it has introduced itself. A busy thread then blocks forever.
 */
const THREAD = `
  const { parentPort, workerData } = require('node:worker_threads');
  const { watch, table, address, buffer, heard, attempts, thread, incarnation, busy } = workerData;
  require('node:diagnostics_channel').subscribe('net.client.socket', () => {
    if (attempts !== undefined) Atomics.add(attempts, 0, 1);
  });
  require('node:diagnostics_channel').subscribe('net.server.socket', ({ socket }) => {
    socket.once('data', () => Atomics.add(heard, 0, 1));
  });
  setInterval(() => {}, 1 << 30);
  (async () => {
    const { MonitorConnection, watchThreads } = await import(watch);
    const { ThreadTable } = await import(table);
    const place = { address, threads: new ThreadTable(buffer), monitor: 0 };
    if (thread === undefined) await watchThreads(place);
    else globalThis.watched = new MonitorConnection(place, thread, incarnation).connect();
    globalThis.watched?.introduced.then(() => {
      place.threads.beat(thread);
      while (busy);
    });
    parentPort.on('message', () => globalThis.watched.leave());
    parentPort.postMessage('begun');
  })();`;

const suffix = extname(import.meta.url);
const modules = {
  watch: new URL(`./watch${suffix}`, import.meta.url).href,
  table: new URL(`../shared-memory/thread-table${suffix}`, import.meta.url).href,
};

const workers: Worker[] = [];
const sockets: Socket[] = [];

const MONITOR = 0;

interface Bench {
  readonly address: SocketAddress;
  readonly buffer: SharedArrayBuffer;
  readonly table: ThreadTable;
  readonly place: MonitorLocation;
  /** Counts the connections on which a monitor's thread has received data. */
  readonly heard: Int32Array;
  /** Counts the attempts of watched threads to connect. */
  readonly attempts: Int32Array;
}

function fresh(): Bench {
  const buffer = allocateThreadTable(THREADS);
  const address = newAddress();
  const table = new ThreadTable(buffer);
  const [heard, attempts] = [0, 1].map(() => new Int32Array(new SharedArrayBuffer(4)));
  const place = { address, threads: table, monitor: MONITOR };
  return { address, buffer, table, heard, attempts, place };
}

async function start(workerData: object): Promise<Worker> {
  const worker = new Worker(THREAD, { eval: true, workerData: { ...modules, ...workerData } });
  workers.push(worker);
  const begun = new Promise<void>((resolve, reject) => {
    worker.once('message', () => resolve());
    worker.once('error', reject);
  });
  await within(DEADLINE_MS, 'the start of a thread', begun);
  return worker;
}

/** Starts a monitor, replacing the previous one if there is one. */
function monitor(bench: Bench): Promise<Worker> {
  const { address, buffer, table, heard } = bench;
  table.release(MONITOR);
  claim(bench, MONITOR);
  return start({ address, buffer, heard });
}

/** Returns the path at which the current monitor listens. */
function pathOf({ address, table }: Bench): string {
  return `${address.path}-${table.incarnation(MONITOR)}`;
}

/** Claims an index as a live thread does. */
function claim({ table }: Bench, thread: ThreadIndex): number {
  assert.is(table.claim(thread, thread + 1), thread);
  return table.incarnation(thread);
}

/** A thread that is watched. */
function watched(bench: Bench, thread: ThreadIndex, busy = false): Promise<Worker> {
  const { address, buffer, attempts } = bench;
  return start({ address, buffer, attempts, thread, incarnation: claim(bench, thread), busy });
}

function untilHeard({ heard }: Bench, connections: number): Promise<void> {
  return until('the introductions', () => heard[0] >= connections);
}

/** Waits until the monitor has handled the earlier events, by letting another thread come and go. */
async function untilMonitorIsIdle(bench: Bench): Promise<void> {
  const last = THREADS - 1;
  const own = new MonitorConnection(bench.place, last, claim(bench, last)).connect();
  await within(DEADLINE_MS, 'the introduction', own.introduced);
  own.leave();
  await until('the exit is detected', () => bench.table.state(last) === EXITED);
  bench.table.release(last);
}

watching.after.each(async () => {
  for (const socket of sockets.splice(0)) socket.destroy();
  for (const worker of workers.splice(0)) await worker.terminate();
});

watching('marks a thread that was terminated, and no other', async () => {
  const bench = fresh();
  await monitor(bench);
  const victim = await watched(bench, 2);
  await watched(bench, 3);
  await untilHeard(bench, 2);
  assert.equal([bench.table.state(2), bench.table.state(3)], [ALIVE, ALIVE]);
  await victim.terminate();
  await until('its death is known', () => bench.table.state(2) === EXITED);
  assert.is(bench.table.state(3), ALIVE);
});

watching('marks a thread whose event loop was always blocked', async () => {
  const bench = fresh();
  await monitor(bench);
  const victim = await watched(bench, 2, true);
  await until('the thread blocks', () => bench.table.heartbeat(2) > 0);
  await untilMonitorIsIdle(bench);
  assert.is(bench.table.state(2), ALIVE);
  await victim.terminate();
  await until('its death is known', () => bench.table.state(2) === EXITED);
});

watching('clears the flight of a dead thread, and wakes sleeping threads', async () => {
  const bench = fresh();
  const { table } = bench;
  await monitor(bench);
  const victim = await watched(bench, 2);
  await untilHeard(bench, 1);
  enterFlight(table, 2);
  claim(bench, 4);
  const sleep = table.sleepAsync(4, table.prepareToSleep(4), DEADLINE_MS);
  await victim.terminate();
  await until('its death is known', () => table.state(2) === EXITED);
  await until('its flight has ended', () => !inFlight(table, 2));
  assert.is(await sleep, 'ok', 'the sleeping thread was woken');
});

watching('marks only the incarnation that died, not the next thread at its index', async () => {
  const bench = fresh();
  const { table } = bench;
  await monitor(bench);
  const victim = await watched(bench, 2);
  await untilHeard(bench, 1);
  // The owner was faster, and has given the index to another thread.
  const before = table.incarnation(2);
  assert.ok(table.markExited(2, before));
  table.release(2);
  const next = claim(bench, 2);
  await victim.terminate();
  await untilMonitorIsIdle(bench);
  assert.equal([table.state(2), table.incarnation(2)], [ALIVE, next]);
  assert.not(table.isAlive(before));
});

watching('reconnects to the current monitor until it has left', async () => {
  const bench = fresh();
  const introduced: number[] = [];
  const server = createServer((socket) => {
    socket.once('data', (line) => introduced.push(JSON.parse(String(line)).thread));
    sockets.push(socket);
    socket.on('error', () => {});
  });
  await new Promise<void>((resolve) => server.listen(pathOf(bench), resolve));
  // If the first thread reconnected after it had left, it would do so before the second thread reconnects.
  for (const thread of [2, 3]) {
    const own = new MonitorConnection(bench.place, thread, claim(bench, thread)).connect();
    for (let expected = 1; expected <= 3; expected++) {
      await until(
        'a connection',
        () => introduced.filter((one) => one === thread).length === expected,
      );
      if (expected < 3) sockets.pop()?.destroy();
    }
    own.leave();
  }
  assert.equal(introduced, [2, 2, 2, 3, 3, 3]);
  server.close();
});

watching('treats a thread that leaves as gone', async () => {
  const bench = fresh();
  await monitor(bench);
  const leaver = await watched(bench, 2);
  await untilHeard(bench, 1);
  leaver.postMessage('leave');
  await until('the exit is detected', () => bench.table.state(2) === EXITED);
  bench.table.release(2);
  await untilMonitorIsIdle(bench);
  assert.is(bench.table.state(2), FREE, 'the thread has not reconnected');
});

inLongRun(watching)(
  'waits for a monitor that comes later, and for the successor of one that died',
  async () => {
    const bench = fresh();
    const victims = [await watched(bench, 2), await watched(bench, 3)];
    const own = new MonitorConnection(bench.place, 4, claim(bench, 4)).connect();
    const first = await monitor(bench);
    await untilHeard(bench, 3);
    await victims[0].terminate();
    await until('the first monitor knows', () => bench.table.state(2) === EXITED);
    for (let round = 0; round < 2; round++) {
      const dying = round === 0 ? first : workers[workers.length - 1];
      await dying.terminate();
      assert.is(
        bench.table.state(3),
        ALIVE,
        'the death of a monitor does not affect other threads',
      );
      await monitor(bench);
      await untilHeard(bench, 5 + 2 * round);
    }
    await victims[1].terminate();
    await until('the third monitor knows', () => bench.table.state(3) === EXITED);
    assert.is(bench.table.state(4), ALIVE);
    own.leave();
    await until('the third monitor knows of all', () => bench.table.state(4) === EXITED);
  },
);

watching(
  'misses no death once a thread has introduced itself, which requires a monitor',
  async () => {
    const bench = fresh();
    const { table } = bench;
    const victim = await watched(bench, 2);
    await until('the first attempt to connect has failed', () => bench.attempts[0] > 1);
    assert.is(table.heartbeat(2), 0, 'no monitor listens yet');
    await watchThreads(bench.place);
    // The monitor runs on this event loop, which is blocked from the introduction until the death.
    while (table.heartbeat(2) === 0);
    assert.is(table.heartbeat(2), 1, 'the thread has introduced itself');
    await victim.terminate();
    await until('its death is known', () => table.state(2) === EXITED);
  },
);

watching('does not make a thread that leaves wait for its introduction', async () => {
  const bench = fresh();
  const own = new MonitorConnection(bench.place, 2, claim(bench, 2)).connect();
  own.leave();
  await within(DEADLINE_MS, 'the end of the introduction', own.introduced);
});

watching('starts while the previous monitor still holds its path', async () => {
  const bench = fresh();
  const first = await monitor(bench);
  const blocked = await watched(bench, 3, true);
  await monitor(bench);
  const victim = await watched(bench, 2);
  await until('the thread has introduced itself', () => bench.table.heartbeat(2) > 0);
  await victim.terminate();
  await until('the second monitor knows', () => bench.table.state(2) === EXITED);
  await first.terminate();
  await blocked.terminate();
});

watching('reports that the monitor cannot listen', async () => {
  const bench = fresh();
  const address = { ...bench.address, path: '/no/such/folder/socket' };
  const server = watchThreads({ ...bench.place, address });
  const code = await server.then(
    () => 'it listens',
    (error) => error.code,
  );
  assert.is(code, 'ERR_UNSUPPORTED');
});

watching('ignores peers without the secret, and survives arbitrary input', async () => {
  const bench = fresh();
  await monitor(bench);
  const incarnation = claim(bench, 2);
  const { secret } = bench.address;
  const lines = [
    JSON.stringify({ thread: 2, incarnation }),
    JSON.stringify({ secret: '', thread: 2, incarnation }),
    JSON.stringify({ secret: `${secret}x`, thread: 2, incarnation }),
    'null',
    'no JSON',
    '',
    'x'.repeat(10_000),
  ];
  for (const line of lines) {
    const socket = connect(pathOf(bench));
    sockets.push(socket);
    socket.on('error', () => {});
    const ended = new Promise<void>((resolve) => socket.once('close', () => resolve()));
    socket.resume();
    socket.write(`${line}\n`);
    await within(DEADLINE_MS, 'the close of an unauthorized connection', ended);
  }
  await untilMonitorIsIdle(bench);
  assert.is(bench.table.state(2), ALIVE);
  const victim = await watched(bench, 3);
  await until('the introduction', () => bench.table.heartbeat(3) > 0);
  await victim.terminate();
  await until('it still watches', () => bench.table.state(3) === EXITED);
});

watching.run();
