/**
 * Lets the monitor detect a thread's death even while the owner's event loop is busy. Every thread of the
 * log maintains a local socket connection to the monitor's thread. The socket is closed when the thread
 * exits, after its last instruction. If the monitor itself dies, the other threads connect to its
 * successor.
 *
 *   thread                                monitor
 *     │── secret, index, incarnation ───────▶│
 *     │               …                      │
 *     └── close, or death ──────────────────▶│  marks that incarnation as exited
 *
 * Data that was written to the socket stays readable after the writer dies. So once a thread has sent its
 * introduction, its death cannot be missed, even if the monitor has not accepted the connection yet.
 */
import { closeSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import type { DescriptorTable } from '../shared-memory/descriptor-table.ts';
import { clearTimeout, setTimeout, type Timer } from '../shared-memory/real-time.ts';
import type { ThreadIndex, ThreadTable } from '../shared-memory/thread-table.ts';
import { isFileMissing, listen, readLine, type SocketAddress } from './local-socket.ts';
import type { LogMemory } from './log-memory.ts';
import { requestRestore } from './socket-file.ts';

/** The delay before reconnecting. It doubles with each attempt, up to RECONNECT_MS_MAX. */
const RECONNECT_MS = 1;
const RECONNECT_MS_MAX = 20;

interface Introduction {
  readonly secret: string;
  readonly thread: ThreadIndex;
  readonly incarnation: number;
}

/** What a thread needs in order to find the monitor's socket. */
export interface MonitorLocation {
  readonly address: SocketAddress;
  readonly threads: ThreadTable;
  readonly monitor: ThreadIndex;
  readonly descriptors?: DescriptorTable | undefined;
}

export function monitorLocation(
  { threads, sizes, descriptors }: LogMemory,
  address: SocketAddress,
): MonitorLocation {
  return { address, threads, monitor: sizes.actorThreads - 1, descriptors };
}

/**
 * Each monitor incarnation has its own path, because Windows frees a path only after all peers disconnect.
 */
function pathOf({ address, threads, monitor }: MonitorLocation): string {
  return `${address.path}-${threads.incarnation(monitor)}`;
}

/**
 * Starts the monitor's listener, which runs until its thread exits. Resolves once it is listening, and
 * rejects with ERR_UNSUPPORTED if it cannot listen.
 */
export function watchThreads(location: MonitorLocation): Promise<void> {
  const { address, threads, descriptors } = location;
  const server = createServer((socket) => {
    socket.unref();
    socket.on('error', () => socket.destroy());
    readLine(socket, (line) => {
      const introduction = parse(line);
      if (introduction?.secret !== address.secret) return void socket.destroy();
      socket.once('close', () => {
        const { thread, incarnation } = introduction;
        for (const descriptor of descriptors?.take(incarnation) ?? []) closeSync(descriptor);
        threads.markExited(thread, incarnation);
        threads.wakeAll();
      });
      socket.resume();
    });
  });
  return listen(server, pathOf(location));
}

function parse(line: string): Introduction | undefined {
  try {
    return JSON.parse(line) as Introduction;
  } catch {
    return undefined;
  }
}

/** A thread's connection to the monitor. After connect(), it reconnects automatically until leave(). */
export class MonitorConnection {
  /**
   * Resolves once this thread's death is guaranteed to be detected, or after leave(). If the thread dies
   * earlier, the monitor misses the death, and the owner notices it only while the owner's event loop is
   * running. The promise does not keep the thread alive.
   */
  readonly introduced: Promise<void>;
  readonly #location: MonitorLocation;
  readonly #thread: ThreadIndex;
  readonly #incarnation: number;
  #socket: Socket | undefined;
  #retry: Timer | undefined;
  #retryMs = RECONNECT_MS;
  #left = false;
  readonly #onIntroduced: () => void;

  constructor(location: MonitorLocation, thread: ThreadIndex, incarnation: number) {
    this.#location = location;
    this.#thread = thread;
    this.#incarnation = incarnation;
    ({ promise: this.introduced, resolve: this.#onIntroduced } = Promise.withResolvers<void>());
  }

  /** Starts connecting, unless that has been done. Call it once the monitor's thread has been created. */
  connect(): this {
    if (this.#socket === undefined && !this.#left) this.#connect();
    return this;
  }

  /** Disconnects. Call it after the thread's last write to shared memory, and BEFORE releasing its index. */
  leave(): void {
    this.#left = true;
    // BEFORE disconnecting, so that the monitor does not close the files of a thread that still runs.
    this.#location.descriptors?.take(this.#incarnation);
    clearTimeout(this.#retry);
    this.#socket?.destroy();
    this.#onIntroduced();
  }

  #connect(): void {
    const path = pathOf(this.#location);
    const socket = connect(path);
    this.#socket = socket;
    socket.unref();
    socket.on('error', (error) => {
      if (isFileMissing(error, path)) requestRestore(path);
      socket.destroy();
    });
    socket.once('close', () => {
      if (this.#left) return;
      this.#retry = setTimeout(() => this.#connect(), this.#retryMs).unref();
      this.#retryMs = Math.min(2 * this.#retryMs, RECONNECT_MS_MAX);
    });
    const { secret } = this.#location.address;
    const own: Introduction = { secret, thread: this.#thread, incarnation: this.#incarnation };
    socket.write(`${JSON.stringify(own)}\n`, (error) => {
      if (error) return;
      this.#retryMs = RECONNECT_MS;
      this.#onIntroduced();
    });
    socket.resume();
  }
}
