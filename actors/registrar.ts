/**
 * How threads attach, and how the owner learns that one is gone although it only holds a cloned
 * handle: each attached thread keeps a local socket to the owner. The owner claims an index on
 * connection and gives it back on close, which the system does for a thread that dies, after its
 * last instruction. So there is no moment at which a death leaks an index.
 *
 *   thread                      owner
 *     │── secret ─────────────────▶│
 *     │◀── index, incarnation ─────│  (or an error, then the end)
 *     │            …               │
 *     └── close, or death ────────▶│  retires its chunks, frees the index
 */
import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { dirname } from 'node:path';
import { TangoError, type TangoErrorCode } from '../common/tango-error.ts';
import type { Flight } from '../shared-memory/flight.ts';
import { hasNumbers } from '../shared-memory/process-table.ts';
import { performance, setTimeout } from '../shared-memory/real-time.ts';
import { NO_THREAD, type ThreadIndex } from '../shared-memory/thread-table.ts';
import {
  hasPeerClosed,
  isCrowded,
  listen,
  newAddress,
  readLine,
  removeLeftSockets,
  type SocketAddress,
} from './local-socket.ts';
import { type LogMemory, retireChunksOf } from './log-memory.ts';

interface Registration {
  readonly thread: ThreadIndex;
  readonly incarnation: number;
}

const FOREIGN = 'the handle is of this log';
/** Until the next try to connect where more threads wait than the system allows. */
const CROWDED_MS = 10;
/** The least time between two system calls that check for the owner's end. */
const PROBE_MS = 100;

type Answer = Registration | { readonly error: unknown };

export class Registrar {
  readonly address: SocketAddress;
  readonly #server: Server;
  /** Every open connection: of threads that are registered, and of those that are not (yet). */
  readonly #sockets = new Set<Socket>();
  readonly #memory: LogMemory;
  readonly #flight: Flight;
  readonly #firstClient: ThreadIndex;
  #attached = 0;
  #closed = false;

  private constructor(server: Server, memory: LogMemory, flight: Flight, firstClient: ThreadIndex) {
    this.#server = server;
    this.#memory = memory;
    this.#flight = flight;
    this.#firstClient = firstClient;
    this.address = newAddress();
    server.on('connection', (socket) => this.#admit(socket));
  }

  /** Keeps no process alive. `first`: the first index that is given out. `flight`: of this thread. */
  static async listen(memory: LogMemory, flight: Flight, first: ThreadIndex): Promise<Registrar> {
    const server = createServer();
    const registrar = new Registrar(server, memory, flight, first);
    const { path } = registrar.address;
    if (path[0] === '/') removeLeftSockets(dirname(path));
    await listen(server, path);
    return registrar;
  }

  get attached(): number {
    return this.#attached;
  }

  /** Stops listening and lets every attached thread know by closing its socket. */
  async close(): Promise<void> {
    this.#closed = true;
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    for (const socket of this.#sockets) socket.destroy();
    await closed;
  }

  #admit(socket: Socket): void {
    socket.unref();
    // A peer that vanishes ends in 'close' like one that leaves.
    socket.on('error', () => socket.destroy());
    // A connection that arrived while the server was closing: nothing else would end it.
    if (this.#closed) return void socket.destroy();
    this.#sockets.add(socket);
    socket.once('close', () => this.#sockets.delete(socket));
    readLine(socket, (line) => {
      const isOurs = line === this.address.secret;
      const answer = isOurs ? this.#claim() : refusal('ERR_INVALID_ARGUMENT', FOREIGN);
      const text = `${JSON.stringify(answer)}\n`;
      // A refused peer is disconnected, whether it closes its end or not.
      if ('error' in answer) return void socket.end(text, () => socket.destroy());
      this.#attached++;
      socket.once('close', () => this.#gone(answer));
      socket.write(text);
    });
  }

  #claim(): Answer {
    const { threads, processes } = this.#memory;
    if (processes !== undefined && !hasNumbers(threads.numbered())) {
      const rule = 'no more threads can attach in the life of this process';
      return refusal('ERR_TOO_MANY_THREADS', `${rule}: open the log in another`);
    }
    const thread = threads.claim(this.#firstClient, threads.count);
    if (thread !== NO_THREAD) return { thread, incarnation: threads.incarnation(thread) };
    const most = threads.count - this.#firstClient + 1;
    const text = `no thread index is left: attachMax=${most}, the owner included`;
    return refusal('ERR_TOO_MANY_THREADS', text);
  }

  /** The thread is past its last instruction. */
  #gone({ thread, incarnation }: Registration): void {
    this.#attached--;
    this.#memory.threads.markExited(thread, incarnation);
    retireChunksOf(this.#memory, this.#flight, incarnation);
    this.#memory.threads.release(thread);
    this.#memory.threads.ringAll();
  }
}

export class Attachment {
  readonly registration: Registration;
  readonly #socket: Socket;
  readonly #path: string;
  #nextProbeMs = 0;
  #isOwnerGone = false;

  private constructor(socket: Socket, path: string, registration: Registration) {
    this.#socket = socket;
    this.#path = path;
    this.registration = registration;
  }

  /** Claims an index. ERR_TOO_MANY_THREADS, ERR_CLOSED. `onClosed`: the owner goes; not after leave(). */
  static async register(address: SocketAddress, onClosed: () => void): Promise<Attachment> {
    const socket = await connected(address.path);
    const answer = await new Promise<Answer>((resolve, reject) => {
      const closed = (cause?: unknown): void => {
        socket.destroy();
        reject(closedError(cause));
      };
      socket.once('error', closed);
      socket.once('close', () => closed());
      readLine(socket, (line) => {
        try {
          resolve(JSON.parse(line) as Answer);
        } catch (cause) {
          closed(cause);
        }
      });
      socket.write(`${address.secret}\n`);
    });
    if ('error' in answer) {
      socket.destroy();
      throw TangoError.from(answer.error);
    }
    socket.removeAllListeners('close');
    socket.removeAllListeners('error');
    socket.on('error', () => socket.destroy());
    socket.once('close', onClosed);
    socket.resume();
    // The registration alone keeps no thread alive.
    socket.unref();
    return new Attachment(socket, address.path, answer);
  }

  /**
   * For a thread whose event loop is blocked, and which therefore gets no `onClosed`. Cheap to call often.
   */
  readonly isOwnerGone = (): boolean => {
    if (!this.#isOwnerGone && performance.now() >= this.#nextProbeMs) {
      this.#nextProbeMs = performance.now() + PROBE_MS;
      this.#isOwnerGone = hasPeerClosed(this.#socket, this.#path);
    }
    return this.#isOwnerGone;
  };

  /** Gives the index back; settles once the socket is closed. */
  async leave(): Promise<void> {
    this.#socket.removeAllListeners('close');
    if (this.#socket.destroyed) return;
    await new Promise<void>((resolve) => {
      this.#socket.once('close', () => resolve());
      this.#socket.ref();
      this.#socket.destroy();
    });
  }
}

/** Waits where many threads attach at once. ERR_CLOSED when the owner does not listen. */
async function connected(path: string): Promise<Socket> {
  for (;;) {
    const socket = connect(path);
    try {
      await once(socket, 'connect');
      return socket;
    } catch (cause) {
      if (!isCrowded(cause, path)) throw closedError(cause);
    }
    await new Promise<void>((resolve) => setTimeout(resolve, CROWDED_MS));
  }
}

function closedError(cause: unknown): TangoError {
  const text = 'the log is closed, or the thread that opened it has ended';
  return new TangoError('ERR_CLOSED', text, { cause });
}

function refusal(code: TangoErrorCode, text: string): Answer {
  return { error: new TangoError(code, text).toJSON() };
}
