/**
 * Verifies a range of the log against the appends that were acknowledged to the load threads. No thread may
 * be appending. The checks of the log's internal consistency are in runtime/simulation/log-scan.ts.
 * Every check throws a VerificationError at the first difference.
 *
 *   ExpectedEntries   the acknowledged appends, each with its own position
 *   scanLog           a full scan yields exactly these appends; returns the positions of each stream
 *   checkReplicas     every position is decided, and has the same bytes on every replica
 *   checkPlayed       live playback, concurrent with the writers, matches the full scan
 */
import { setImmediate } from 'node:timers/promises';
import type { LogMemory } from '../../../actors/log-memory.ts';
import { ProjectionMap } from '../../../actors/projection.ts';
import type { DataEntry, Projection, SharedLog } from '../../../index.ts';
import {
  checkDecided,
  ENTRIES_PER_TICK,
  locate,
  VerificationError,
  type Wanted,
} from '../../../runtime/simulation/log-scan.ts';
import { type Identity, identityOf, Payloads } from '../../../runtime/simulation/payloads.ts';
import { EntryKind } from '../../../shared-memory/entry-layout.ts';
import { SlotOutcome } from '../../../shared-memory/slots-layout.ts';
import {
  type Appended,
  digestOf,
  type LogWorkload,
  NOT_APPENDED,
  type Played,
  streamsOf,
} from './log-load.ts';

const WRITTEN = [SlotOutcome.WRITTEN];
const SYSTEM_ENTRY: Wanted = { outcomes: WRITTEN, words: 'a system entry, as at the head' };
const JUNK: Wanted = {
  outcomes: [SlotOutcome.JUNK],
  words: 'junk, because no append was acknowledged',
};

/** The acknowledged appends at the positions [from, to). */
export class ExpectedEntries {
  readonly from: number;
  readonly to: number;
  readonly workload: LogWorkload;
  /** How many appends were acknowledged. */
  count = 0;
  /** See Appended.rejected. The index is the thread. */
  readonly rejected: number[] = [];
  readonly #threads: Int16Array;
  readonly #sequences: Float64Array;

  constructor(workload: LogWorkload, from: number, to: number) {
    this.workload = workload;
    this.from = from;
    this.to = to;
    this.#threads = new Int16Array(to - from).fill(-1);
    this.#sequences = new Float64Array(to - from);
  }

  /** Adds the appends that were acknowledged to `thread`. */
  add(thread: number, { first, positions, rejected = 0 }: Appended): void {
    this.rejected[thread] = rejected;
    for (let i = 0; i < positions.length; i++) {
      if (positions[i] !== NOT_APPENDED) this.#put(positions[i], { thread, sequence: first + i });
    }
  }

  /** Returns the append that was acknowledged with this position, or undefined if there is none. */
  at(position: number): Identity | undefined {
    const thread = this.#threads[position - this.from];
    return thread < 0 ? undefined : { thread, sequence: this.#sequences[position - this.from] };
  }

  #put(position: number, identity: Identity): void {
    const found = `the acknowledgement of ${describe(identity)}`;
    if (!(position >= this.from && position < this.to)) {
      const expected = `a position from ${this.from} up to the tail ${this.to}`;
      throw new VerificationError({ position }, expected, found);
    }
    const other = this.at(position);
    if (other !== undefined) {
      const expected = `a unique position, but it already belongs to ${describe(other)}`;
      throw new VerificationError({ position }, expected, found);
    }
    this.#threads[position - this.from] = identity.thread;
    this.#sequences[position - this.from] = identity.sequence;
    this.count++;
  }
}

/**
 * Reads every position in log order, and returns the positions of each stream.
 *
 * @param incarnations Maps each load thread to its writer incarnation, and is extended by the scan. Each
 *   thread must write under a single incarnation that no other thread uses.
 */
export async function scanLog(
  log: SharedLog,
  expected: ExpectedEntries,
  incarnations: Map<number, number>,
): Promise<Map<number, number[]>> {
  const { from, to, workload } = expected;
  const streams = new Map<number, number[]>();
  const payloads = new Payloads(workload.entryBytes);
  let next = from;
  for await (const entry of log.entries({ from, to })) {
    if (entry.kind !== 'data') continue;
    const { position } = entry;
    for (; next < position; next++) checkAbsent(expected, next);
    next = position + 1;
    checkEntry(entry, expected, payloads);
    checkWriter(entry, expected, incarnations);
    for (const stream of entry.streams) {
      streams.getOrInsert(stream, []).push(position);
    }
    if (position % ENTRIES_PER_TICK === 0) await setImmediate();
  }
  for (; next < to; next++) checkAbsent(expected, next);
  return streams;
}

function checkAbsent(expected: ExpectedEntries, position: number): void {
  const missing = expected.at(position);
  if (missing === undefined) return;
  throw new VerificationError({ position }, describe(missing), 'no entry in a full scan');
}

function checkEntry(entry: DataEntry, expected: ExpectedEntries, payloads: Payloads): void {
  const { position, payload, streams } = entry;
  const identity = expected.at(position);
  if (identity === undefined) {
    const found = describe(identityOf(payload));
    throw new VerificationError({ position }, 'no acknowledged entry', found);
  }
  const { thread, sequence } = identity;
  const bytes = payloads.make(thread, sequence);
  if (Buffer.compare(payload, bytes) !== 0) {
    const at = bytes.findIndex((byte, i) => byte !== payload[i]);
    const found = `${payload.length} bytes that first differ at byte ${at}`;
    throw new VerificationError({ position }, `the bytes of ${describe(identity)}`, found);
  }
  const wanted = streamsOf(expected.workload, thread, sequence);
  if (streams.length === wanted.length && streams.every((id, i) => id === wanted[i])) return;
  const text = `streams [${wanted.join(', ')}]`;
  throw new VerificationError({ position }, text, `[${streams.join(', ')}]`);
}

function checkWriter(
  { position, writer }: DataEntry,
  entries: ExpectedEntries,
  incarnations: Map<number, number>,
): void {
  const { thread, sequence } = entries.at(position)!;
  if (!incarnations.has(thread)) {
    for (const [other, incarnation] of incarnations) {
      if (incarnation !== writer.thread) continue;
      const expected = `a different writer than thread ${other}`;
      throw new VerificationError({ position }, expected, `incarnation ${incarnation}`);
    }
    incarnations.set(thread, writer.thread);
  }
  const incarnation = incarnations.get(thread);
  // A rejected append may not have used a sequence number of the writer.
  const unused = sequence - writer.sequence;
  if (writer.thread === incarnation && unused >= 0 && unused <= entries.rejected[thread]) return;
  const expected = `writer ${incarnation}, append ${sequence}`;
  const found = `writer ${writer.thread}, append ${writer.sequence}`;
  throw new VerificationError({ position }, expected, found);
}

/**
 * Checks the memory of every replica, from the head of each chain to its tail. Every position must be
 * decided and identical on all replicas: an acknowledged entry, junk, or a system entry, which the log wrote
 * itself. Returns the number of system entries.
 */
export async function checkReplicas(
  memory: LogMemory,
  projection: Projection,
  expected: ExpectedEntries,
): Promise<number> {
  const map = new ProjectionMap(projection);
  let systemEntries = 0;
  for (let position = expected.from; position < expected.to; position++) {
    if (position % ENTRIES_PER_TICK === 0) await setImmediate();
    const chain = map.chainOf(position);
    if (chain.length !== memory.sizes.replicas) {
      const found = `${chain.length} in its chain`;
      throw new VerificationError({ position }, `${memory.sizes.replicas} replicas`, found);
    }
    const [head] = chain;
    const identity = expected.at(position);
    let wanted = JUNK;
    if (identity !== undefined) wanted = { outcomes: WRITTEN, words: describe(identity) };
    else if (
      locate(memory, head, map.addressOf(position), position) === SlotOutcome.WRITTEN &&
      memory.unit(head).reader.kind === EntryKind.SYSTEM
    ) {
      wanted = SYSTEM_ENTRY;
      systemEntries++;
    }
    checkDecided(memory, map, position, wanted);
  }
  return systemEntries;
}

/** Checks that live playback delivered exactly `positions`, in order. */
export function checkPlayed(
  { stream, count, digest }: Played,
  positions: readonly number[],
  thread: number,
): void {
  const wanted = positions.reduce(digestOf, 0);
  if (count === positions.length && digest === wanted) return;
  const expected = `${positions.length} entries (digest ${wanted})`;
  const found = `${count} (digest ${digest}) in the live playback of thread ${thread}`;
  throw new VerificationError({ stream }, expected, found);
}

function describe({ thread, sequence }: Identity): string {
  return `append ${sequence} of thread ${thread}`;
}
