/**
 * How the monitor learns of a death even while the owner's event loop is busy: every thread of the
 * log keeps a local socket to the monitor's thread, which the system closes when the thread ends, after
 * its last instruction. The monitor itself may die: the others connect to its successor.
 *
 *   thread                                monitor
 *     │── secret, index, incarnation ───────▶│
 *     │               …                      │
 *     └── close, or death ──────────────────▶│  marks that incarnation as exited
 *
 * What was written is read although its thread has died since: from the moment that the introduction has
 * left a thread on, no death of it is missed, whether the monitor has turned to the connection or not.
 */
import { connect, createServer, type Socket } from 'node:net';
import { clearTimeout, setTimeout, type Timer } from '../shared-memory/real-time.ts';
import type { ThreadIndex, ThreadTable } from '../shared-memory/thread-table.ts';
import { listen, readLine, type SocketAddress } from './local-socket.ts';
import type { LogMemory } from './log-memory.ts';

/** The first attempt to connect anew; each further one comes after twice the time, up to the other. */
const RECONNECT_MS = 1;
const RECONNECT_MS_MAX = 20;

interface Introduction {
  readonly secret: string;
  readonly thread: ThreadIndex;
  readonly incarnation: number;
}

export interface MonitorPlace {
  readonly address: SocketAddress;
  readonly threads: ThreadTable;
  readonly monitor: ThreadIndex;
}

export function monitorPlace({ threads, sizes }: LogMemory, address: SocketAddress): MonitorPlace {
  return { address, threads, monitor: sizes.actorThreads - 1 };
}

/** One for each monitor: Windows frees a path only when every thread has closed its connection. */
function pathOf({ address, threads, monitor }: MonitorPlace): string {
  return `${address.path}-${threads.incarnation(monitor)}`;
}

/** The monitor's side, for as long as its thread lives. ERR_UNSUPPORTED when the system does not allow it. */
export function watchThreads(place: MonitorPlace): Promise<void> {
  const { address, threads } = place;
  const server = createServer((socket) => {
    socket.unref();
    socket.on('error', () => socket.destroy());
    readLine(socket, (line) => {
      const introduction = parse(line);
      if (introduction?.secret !== address.secret) return void socket.destroy();
      socket.once('close', () => {
        const { thread, incarnation } = introduction;
        threads.markExited(thread, incarnation);
        threads.ringAll();
      });
      socket.resume();
    });
  });
  return listen(server, pathOf(place));
}

function parse(line: string): Introduction | undefined {
  try {
    return JSON.parse(line) as Introduction;
  } catch {
    return undefined;
  }
}

/** A watched thread's side: connected for as long as it takes part. */
export class Watched {
  /**
   * Settles once the death of this thread will be noticed, or it has left. Before that, a monitor that is
   * only starting does not know of it, nor does the owner while it blocks. Keeps no thread alive.
   */
  readonly introduced: Promise<void>;
  readonly #place: MonitorPlace;
  readonly #thread: ThreadIndex;
  readonly #incarnation: number;
  #socket: Socket | undefined;
  #retry: Timer | undefined;
  #retryMs = RECONNECT_MS;
  #left = false;
  #onIntroduced: () => void = () => {};

  constructor(place: MonitorPlace, thread: ThreadIndex, incarnation: number) {
    this.#place = place;
    this.#thread = thread;
    this.#incarnation = incarnation;
    this.introduced = new Promise((resolve) => {
      this.#onIntroduced = resolve;
    });
    this.#connect();
  }

  /** BEFORE the thread's index is given back, and after its last change to shared memory. */
  leave(): void {
    this.#left = true;
    clearTimeout(this.#retry);
    this.#socket?.destroy();
    this.#onIntroduced();
  }

  #connect(): void {
    const socket = connect(pathOf(this.#place));
    this.#socket = socket;
    socket.unref();
    socket.on('error', () => socket.destroy());
    socket.once('close', () => {
      if (this.#left) return;
      this.#retry = setTimeout(() => this.#connect(), this.#retryMs).unref();
      this.#retryMs = Math.min(2 * this.#retryMs, RECONNECT_MS_MAX);
    });
    const { secret } = this.#place.address;
    const own: Introduction = { secret, thread: this.#thread, incarnation: this.#incarnation };
    socket.write(`${JSON.stringify(own)}\n`, (error) => {
      if (error) return;
      this.#retryMs = RECONNECT_MS;
      this.#onIntroduced();
    });
    socket.resume();
  }
}
