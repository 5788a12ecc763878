import { connect, createServer, Server, type Socket } from 'node:net';
import { Worker } from 'node:worker_threads';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import type { TangoError } from '../common/tango-error.ts';
import { Flight } from '../shared-memory/flight.ts';
import { codeOf } from '../shared-memory/testing/fixtures.ts';
import { until, within } from '../shared-memory/testing/within.ts';
import { allocateThreadTable, ThreadTable } from '../shared-memory/thread-table.ts';
import { ThreadState } from '../shared-memory/thread-table-layout.ts';
import { sequencerActor } from './actor-ids.ts';
import type { SocketAddress } from './local-socket.ts';
import { allocateLog, LogMemory } from './log-memory.ts';
import { firstProjection } from './projection.ts';
import { Attachment, Registrar } from './registrar.ts';

const DEADLINE_MS = 5000;
const SIZES = {
  storageUnits: 2,
  spareUnits: 0,
  replicas: 2,
  logBytes: 64 * 1024,
  entryBytesMax: 64,
  backpointers: 4,
  actorThreads: 1,
  attachMax: 4,
};
/** Index 0 belongs to the actor thread. */
const OWNER = 1;
const FIRST = 2;
const INDEXES = 3;
/** The table of an owner that has not failed to listen. */
const THREADS = new ThreadTable(allocateThreadTable(1));

const registering = suite('registrar');

const registrars: Registrar[] = [];
const sockets: Socket[] = [];
const workers: Worker[] = [];

async function listen(): Promise<{ memory: LogMemory; registrar: Registrar }> {
  const memory = new LogMemory(allocateLog(SIZES, { streamsMax: 64 }));
  memory.layoutStore.propose(firstProjection(2, 2, sequencerActor(0)));
  const registrar = await Registrar.listen(memory, new Flight(memory.threads, OWNER), FIRST);
  registrars.push(registrar);
  return { memory, registrar };
}

function soon<T>(what: string, promise: Promise<T>): Promise<T> {
  return within(DEADLINE_MS, what, promise);
}

/** Connects a raw client that sends `says`, and records what it receives. */
function dial(address: SocketAddress, ...says: (string | Buffer)[]) {
  const socket = connect(address.path);
  sockets.push(socket);
  let heard = '';
  socket.on('data', (data) => {
    heard += data.toString();
  });
  socket.on('error', () => {});
  for (const one of says) socket.write(one);
  const ended = new Promise<string>((resolve) => socket.once('close', () => resolve(heard)));
  return { socket, ended, heard: () => heard };
}

function register(address: SocketAddress, onClosed = (): void => {}): Promise<Attachment> {
  return soon('a registration', Attachment.register(address, THREADS, onClosed));
}

registering.after.each(async () => {
  for (const socket of sockets.splice(0)) socket.destroy();
  for (const worker of workers.splice(0)) await worker.terminate();
  for (const registrar of registrars.splice(0)) await soon('a registrar', registrar.close());
});

registering('retries a deferred listen that has failed, and a thread waits for that', async () => {
  const memory = new LogMemory(allocateLog(SIZES, { streamsMax: 64 }));
  memory.layoutStore.propose(firstProjection(2, 2, sequencerActor(0)));
  const registrar = await Registrar.listen(memory, new Flight(memory.threads, OWNER), FIRST, true);
  registrars.push(registrar);
  const { listen } = Server.prototype;
  Server.prototype.listen = () => {
    throw new Error('denied');
  };
  registrar.listenIfDeferred(() => {});
  Server.prototype.listen = listen;
  const attachment = Attachment.register(registrar.address, memory.threads, () => {});
  assert.is((await soon('a registration', attachment)).registration.thread, FIRST);
  assert.not(memory.threads.isOwnerRetrying());
});

registering('gives each thread an index and an incarnation of its own', async () => {
  const { memory, registrar } = await listen();
  const held = await Promise.all([1, 2, 3].map(() => register(registrar.address)));
  const indexes = held.map(({ registration }) => registration.thread);
  assert.equal(indexes.toSorted(), [FIRST, FIRST + 1, FIRST + 2]);
  assert.is(new Set(held.map(({ registration }) => registration.incarnation)).size, INDEXES);
  for (const { registration } of held) {
    assert.is(memory.threads.state(registration.thread), ThreadState.ALIVE);
    assert.is(memory.threads.incarnation(registration.thread), registration.incarnation);
  }
  assert.is(registrar.attached, INDEXES);
  assert.is(await codeOf(register(registrar.address)), 'ERR_TOO_MANY_THREADS');
  assert.is(registrar.attached, INDEXES);
  await held[1].leave();
  await until('the index is free', () => registrar.attached === INDEXES - 1);
  assert.is(memory.threads.state(held[1].registration.thread), ThreadState.FREE);
  const next = await register(registrar.address);
  assert.is(next.registration.thread, held[1].registration.thread);
  assert.is.not(next.registration.incarnation, held[1].registration.incarnation);
});

registering('admits many threads that connect at once', async () => {
  // This exceeds the default backlog.
  const threads = 900;
  const memory = new LogMemory(allocateLog({ ...SIZES, attachMax: threads + 1 }));
  memory.layoutStore.propose(firstProjection(2, 2, sequencerActor(0)));
  const registrar = await Registrar.listen(memory, new Flight(memory.threads, OWNER), FIRST);
  registrars.push(registrar);
  const coming = Array.from({ length: threads }, () => register(registrar.address));
  const held = await Promise.all(coming);
  assert.is(new Set(held.map(({ registration }) => registration.thread)).size, threads);
  await Promise.all(held.map((one) => one.leave()));
});

registering('releases the index and chunks of a thread that leaves, and of no other', async () => {
  const { memory, registrar } = await listen();
  const [leaver, stayer] = [await register(registrar.address), await register(registrar.address)];
  const { chunks } = memory.unit(1);
  const free = chunks.freeCount();
  const left = chunks.lease(leaver.registration.incarnation, 64);
  chunks.lease(stayer.registration.incarnation, 64, left + 1);
  assert.is(chunks.freeCount(), free - 2);
  await leaver.leave();
  await leaver.leave();
  await until('the index is free', () => registrar.attached === 1);
  assert.is(chunks.freeCount(), free - 1, 'only the chunk of the thread that left is free again');
  assert.is(memory.threads.state(stayer.registration.thread), ThreadState.ALIVE);
});

registering('releases the index of a thread that is terminated', async () => {
  const { memory, registrar } = await listen();
  const script = `
    const { connect } = require('node:net');
    const { parentPort, workerData } = require('node:worker_threads');
    const socket = connect(workerData.path, () => socket.write(workerData.secret + '\\n'));
    socket.once('data', (data) => {
      parentPort.postMessage(JSON.parse(data));
      // Loops forever, so only terminate() can stop it.
      setImmediate(() => { for (;;); });
    });`;
  const worker = new Worker(script, { eval: true, workerData: registrar.address });
  workers.push(worker);
  const [{ thread }] = await soon(
    'its index',
    new Promise<[{ thread: number }]>((resolve) =>
      worker.once('message', (value) => resolve([value])),
    ),
  );
  assert.is(memory.threads.state(thread), ThreadState.ALIVE);
  await worker.terminate();
  await until('the index is free', () => registrar.attached === 0);
  assert.is(memory.threads.state(thread), ThreadState.FREE);
});

registering('rejects a wrong secret without assigning an index', async () => {
  const { memory, registrar } = await listen();
  const { path, secret } = registrar.address;
  for (const wrong of ['', secret.slice(1), `${secret} `, secret.toUpperCase(), '{}']) {
    const code = await codeOf(register({ path, secret: wrong }));
    assert.is(code, 'ERR_INVALID_ARGUMENT', JSON.stringify(wrong));
  }
  assert.is(registrar.attached, 0);
  for (let thread = FIRST; thread < FIRST + INDEXES; thread++) {
    assert.is(memory.threads.state(thread), ThreadState.FREE);
  }
});

registering('survives arbitrary input on its socket', async () => {
  const { registrar } = await listen();
  const { secret } = registrar.address;
  const noise = Buffer.from(Array.from({ length: 100_000 }, (_, i) => (i % 10 === 9 ? 11 : i)));
  for (const said of [noise, Buffer.alloc(5000), '\n', '\0\0\n', `GET / HTTP/1.1\r\n\r\n`]) {
    const { ended, socket } = dial(registrar.address, said);
    const heard = await soon('the close of a connection that sent garbage', ended);
    assert.not.match(heard, 'thread"');
    assert.ok(socket.destroyed);
  }
  dial(registrar.address, secret).socket.end();
  dial(registrar.address).socket.destroy();
  // A fragmented secret is accepted, and data after the first line is ignored.
  const pieces = dial(registrar.address, secret.slice(0, 7));
  // The registrar has read the first fragment by the time it rejects a later connection.
  await soon('the close of a later connection', dial(registrar.address, '\n').ended);
  pieces.socket.write(`${secret.slice(7)}\nand more\nand more`);
  await until('an index', () => pieces.heard().includes('\n'));
  assert.type(JSON.parse(pieces.heard()).thread, 'number');
  pieces.socket.write(noise);
  await until('only this one is attached', () => registrar.attached === 1);
  pieces.socket.destroy();
  await until('no thread is attached', () => registrar.attached === 0);
  assert.is((await register(registrar.address)).registration.thread, FIRST);
});

registering('notifies attached threads when it closes', async () => {
  const { registrar } = await listen();
  let notifications = 0;
  const first = await register(registrar.address, () => notifications++);
  const second = await register(registrar.address, () => notifications++);
  await first.leave();
  await soon('the registrar closing', registrar.close());
  await until('the other thread is notified', () => notifications === 1);
  await second.leave();
  assert.is(notifications, 1, 'a thread that has left is not notified');
  assert.is(await codeOf(register(registrar.address)), 'ERR_CLOSED');
});

registering('closes even if unregistered peers keep connections open', async () => {
  const { registrar } = await listen();
  const strangers = [
    dial(registrar.address),
    dial(registrar.address, 'half a line'),
    dial(registrar.address, 'wrong\n'),
  ];
  const attached = await register(registrar.address);
  await soon('the registrar closing', registrar.close());
  for (const { ended } of strangers) await soon('the close of an unauthorized connection', ended);
  await attached.leave();
});

registering('closes in the middle of handshakes', async () => {
  for (let round = 0; round < 30; round++) {
    const { memory, registrar } = await listen();
    const racing = [1, 2].map(() => Attachment.register(registrar.address, THREADS, () => {}));
    for (let i = 0; i < round % 8; i++) await new Promise((resolve) => setImmediate(resolve));
    await soon('the registrar closing', registrar.close());
    for (const one of await soon('the handshakes', Promise.allSettled(racing))) {
      if (one.status === 'fulfilled') await one.value.leave();
      else assert.is((one.reason as TangoError).code, 'ERR_CLOSED');
    }
    assert.is(registrar.attached, 0);
    for (let thread = FIRST; thread < FIRST + INDEXES; thread++) {
      assert.is(memory.threads.state(thread), ThreadState.FREE);
    }
  }
});

registering('connects again if a living owner has dropped the connection', async () => {
  const { registrar } = await listen();
  const { emit } = Server.prototype;
  let drops = 0;
  // This is what libuv does during a shortage of descriptors, which may end at once.
  Server.prototype.emit = function (this: Server, ...args: [string, Socket]) {
    if (args[0] !== 'connection' || drops === 3) return Reflect.apply(emit, this, args);
    drops++;
    args[1].destroy();
  } as never;
  try {
    assert.is((await register(registrar.address)).registration.thread, FIRST);
  } finally {
    Reflect.deleteProperty(Server.prototype, 'emit');
  }
  assert.equal([drops, registrar.attached], [3, 1]);
});

registering('rejects when another process answers', async () => {
  const path = `\0tangolog-test-${process.pid}`;
  for (const answer of ['no JSON\n', '', 'x'.repeat(10_000)]) {
    const server: Server = createServer((socket) => socket.resume().end(answer));
    await new Promise<void>((resolve) => server.listen(path, resolve));
    const code = await codeOf(register({ path, secret: 'x' }));
    assert.is(code, 'ERR_CLOSED');
    await new Promise((resolve) => server.close(resolve));
  }
});

registering.run();
