/**
 * The base class for logs in deterministic tests: production clients over a small memory, all on one
 * thread. Subclasses only define how the next step is chosen:
 *
 *   SimulatedLog   randomly, from a seed
 *   ScriptedLog    by a script
 *   ExploredLog    in every order, by restoring earlier memory states
 */
import { LatestProjection } from '../../actors/layout-store.ts';
import { type LogBuffers, type LogMemory, tailOf } from '../../actors/log-memory.ts';
import type { Projection, ProjectionMap } from '../../actors/projection.ts';
import { SlotOutcome } from '../../shared-memory/slots-layout.ts';
import { type ClientTimes, membershipOf } from '../log/client-options.ts';
import { LogClient, type LogClientOptions } from '../log/log-client.ts';
import { copyEntry, type Position } from '../log/log-entry.ts';
import { repair } from '../recovery/repair.ts';
import { contentAt, type SlotContent } from './log-scan.ts';
import { type GivenSizes, smallLog } from './small-log.ts';

export interface TestLogOptions extends GivenSizes {
  readonly times?: Partial<ClientTimes>;
  /** Whether a client that waits too long repairs the log itself. */
  readonly repairs?: boolean;
}

/** Virtual milliseconds. */
const TIMES: ClientTimes = {
  holeFillMs: 10,
  requestMs: 50,
  operationMs: 300,
  takeoverMs: 20,
  sessionTimeoutMs: 300,
};
const decoder = new TextDecoder();

export class TestLog {
  readonly buffers: LogBuffers;
  readonly memory: LogMemory;
  protected latest: LatestProjection;
  readonly #shared: Pick<LogClientOptions, 'times' | 'repair'>;

  constructor(options: TestLogOptions) {
    ({ buffers: this.buffers, memory: this.memory } = smallLog(options));
    this.latest = new LatestProjection(this.memory.layoutStore);
    this.#shared = { times: { ...TIMES, ...options.times }, ...(options.repairs && { repair }) };
  }

  newClient(own: Omit<LogClientOptions, 'times' | 'membership'>): LogClient {
    return new LogClient({ membership: membershipOf(own.memory), ...this.#shared, ...own });
  }

  /** Returns the newest projection, even if the clients do not know it yet. */
  map(): ProjectionMap {
    return this.latest.map();
  }

  get projection(): Projection {
    return this.map().projection;
  }

  get tail(): Position {
    return tailOf(this.memory, this.map());
  }

  /** Returns true if the position is granted but not yet written to the end of its chain. */
  isHole(position: Position): boolean {
    const map = this.map();
    const last = map.chainOf(position).at(-1);
    if (last === undefined || position >= this.tail) return false;
    const there = this.memory.unit(last).slots.stateOf(map.addressOf(position));
    return there === SlotOutcome.UNWRITTEN;
  }

  /**
   * Describes what each replica holds at `position`, head first (see describeContent()). Below the window,
   * the file is the only replica.
   */
  at(position: Position): string[] {
    const { file, sequencer } = this.memory;
    if (file !== undefined && position < sequencer.windowMark()) {
      const found = position < sequencer.trimMark() ? 'trimmed' : file.at(position);
      return [describeContent(found === 'entry' ? copyEntry(file.reader, position) : found)];
    }
    const map = this.map();
    const address = map.addressOf(position);
    return map.chainOf(position).map((unit) => this.atAddress(unit, address, position));
  }

  atAddress(unit: number, address: number, position: Position): string {
    return describeContent(contentAt(this.memory, unit, address, position));
  }
}

/** Returns the slot's state, or `thread/sequence:text` for an entry. */
export function describeContent(held: SlotContent): string {
  if (typeof held === 'string') return held;
  const { thread, sequence } = held.writer;
  return `${thread}/${sequence}:${decoder.decode(held.payload)}`;
}
