/**
 * An in-memory cluster log that several simulated processes share. It reproduces the faults of a real
 * cluster: events and replies are delayed, appends time out with an unknown outcome, and processes are
 * disconnected, lose their session or die. The faults follow from the seed, and time may be virtual.
 *
 *     const cluster = new MemoryCluster({ random: new Random(7), lossRate: 0.1 });
 *     const [a, b] = [await cluster.open(), await cluster.open()];
 *     a.cutOff();
 */
import { TangoError } from '../../../common/tango-error.ts';
import { monotonicMs, setTimeout } from '../../../shared-memory/real-time.ts';
import type { Position } from '../../log/log-entry.ts';
import type { ClusterShape } from '../cluster-log.ts';
import type {
  Batch,
  ClusterEvent,
  MemoryClusterOptions,
  MemoryClusterState,
} from './memory-events.ts';
import { MemoryLog } from './memory-log.ts';

const SHAPE: ClusterShape = { entryBytesMax: 65_536, logBytes: 2 ** 28, backpointers: 4 };

export class MemoryCluster implements MemoryClusterState {
  readonly options: Required<MemoryClusterOptions>;
  readonly events: ClusterEvent[] = [];
  batches: readonly Batch[] = [];
  base: Position = 0;
  alive: ReadonlyMap<number, string> = new Map();
  #end: Position = 0;
  readonly #logs = new Set<MemoryLog>();

  constructor(options: MemoryClusterOptions) {
    this.options = {
      shape: SHAPE,
      delayMsMax: 2,
      lossRate: 0,
      batchBytesMax: 1024 * 1024,
      sessionTimeoutMs: 10_000,
      timeoutMs: 1000,
      later: setTimeout,
      nowMs: monotonicMs,
      ...options,
    };
  }

  /** Joins the cluster as a new process. */
  async open(): Promise<MemoryLog> {
    await this.delay();
    const log = new MemoryLog(this, this.#logs.size + 1);
    this.#logs.add(log);
    this.setAlive(log.process, true);
    return log;
  }

  /** Deletes the log, which ends it for every process. */
  destroy(): void {
    const error = new TangoError('ERR_CLUSTER', 'the log was deleted');
    this.#publish({ kind: 'ended', error });
  }

  append(batch: Omit<Batch, 'position'>): Position {
    const position = this.#end;
    this.#end += batch.entries;
    const placed = { ...batch, position };
    this.batches = [...this.batches, placed];
    this.#publish({ kind: 'batch', batch: placed });
    return position;
  }

  trim(position: Position): void {
    const retained = this.batches.filter((one) => one.position + one.entries > position);
    if (retained.length === this.batches.length) return;
    this.batches = retained;
    this.base = retained[0]?.position ?? this.#end;
    this.#publish({ kind: 'trimmed', position: this.base });
  }

  setAlive(process: number, isAlive: boolean): void {
    if (this.alive.has(process) === isAlive) return;
    const alive = new Map(this.alive);
    if (isAlive) alive.set(process, '');
    else alive.delete(process);
    this.#publishAlive(alive);
  }

  say(process: number, text: string): void {
    this.#publishAlive(new Map(this.alive).set(process, text));
  }

  delay(): Promise<void> {
    const { random, delayMsMax, later } = this.options;
    return new Promise((resolve) => void later(resolve, random.next() * delayMsMax));
  }

  #publishAlive(alive: ReadonlyMap<number, string>): void {
    this.alive = alive;
    this.#publish({ kind: 'processes', alive });
  }

  #publish(event: ClusterEvent): void {
    this.events.push(event);
    for (const log of this.#logs) log.wake();
  }
}
