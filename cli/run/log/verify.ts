/**
 * What a run's threads were told must be in a part of the log to which no thread appends any more. The audit
 * of the log itself is in log-scan.ts. Every check throws a VerificationError at the first difference:
 *
 *   ExpectedEntries   the acknowledged appends, one position each
 *   scanLog           a full scan yields exactly those, and says what each stream consists of
 *   checkReplicas     every replica of every position holds the same bytes, and is decided
 *   checkPlayed       what a thread has played while others were writing is what the full scan found
 */
import { setImmediate } from 'node:timers/promises';
import type { LogMemory } from '../../../actors/log-memory.ts';
import { ProjectionMap } from '../../../actors/projection.ts';
import type { DataEntry, Projection, SharedLog } from '../../../index.ts';
import {
  checkDecided,
  locate,
  TURN_ENTRIES,
  VerificationError,
  type Wanted,
} from '../../../runtime/testing/simulation/log-scan.ts';
import { EntryKind } from '../../../shared-memory/entry-layout.ts';
import { SlotOutcome } from '../../../shared-memory/slots-layout.ts';
import {
  type Appended,
  digestOf,
  identityOf,
  type LogWorkload,
  NOT_APPENDED,
  Payloads,
  type Played,
  streamsOf,
} from './log-load.ts';

const WRITTEN = [SlotOutcome.WRITTEN];
const OWN: Wanted = { outcomes: WRITTEN, words: "the log's own entry, as at the head" };
const JUNK: Wanted = { outcomes: [SlotOutcome.JUNK], words: 'junk, as no append was acknowledged' };

/** An entry as its writer knows it. */
export interface Identity {
  readonly thread: number;
  readonly sequence: number;
}

/** The acknowledged appends at the positions [from, to). */
export class ExpectedEntries {
  readonly from: number;
  readonly to: number;
  readonly workload: LogWorkload;
  /** How many appends were acknowledged. */
  count = 0;
  readonly #threads: Int16Array;
  readonly #sequences: Float64Array;

  constructor(workload: LogWorkload, from: number, to: number) {
    this.workload = workload;
    this.from = from;
    this.to = to;
    this.#threads = new Int16Array(to - from).fill(-1);
    this.#sequences = new Float64Array(to - from);
  }

  /** What `thread` was told about its appends. */
  add(thread: number, { first, positions }: Appended): void {
    for (let i = 0; i < positions.length; i++) {
      if (positions[i] !== NOT_APPENDED) this.#put(positions[i], { thread, sequence: first + i });
    }
  }

  /** undefined: no append was acknowledged with this position. */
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
      const expected = `a position of its own for each append, after ${describe(other)}`;
      throw new VerificationError({ position }, expected, found);
    }
    this.#threads[position - this.from] = identity.thread;
    this.#sequences[position - this.from] = identity.sequence;
    this.count++;
  }
}

/**
 * Reads every position in log order. Returns the positions of each stream. `incarnations` has what is known
 * about the writers so far: each thread writes under one incarnation, which no other thread has.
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
    checkWriter(entry, expected.at(position)!, incarnations);
    for (const stream of entry.streams) {
      if (!streams.has(stream)) streams.set(stream, []);
      streams.get(stream)?.push(position);
    }
    if (position % TURN_ENTRIES === 0) await setImmediate();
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
    const found = `${payload.length} bytes that differ from byte ${at} on`;
    throw new VerificationError({ position }, `the bytes of ${describe(identity)}`, found);
  }
  const wanted = streamsOf(expected.workload, thread, sequence);
  if (streams.length === wanted.length && streams.every((id, i) => id === wanted[i])) return;
  const text = `streams [${wanted.join(', ')}]`;
  throw new VerificationError({ position }, text, `[${streams.join(', ')}]`);
}

function checkWriter(
  { position, writer }: DataEntry,
  { thread, sequence }: Identity,
  incarnations: Map<number, number>,
): void {
  if (!incarnations.has(thread)) {
    for (const [other, incarnation] of incarnations) {
      if (incarnation !== writer.thread) continue;
      const expected = `a writer other than that of thread ${other}`;
      throw new VerificationError({ position }, expected, `incarnation ${incarnation}`);
    }
    incarnations.set(thread, writer.thread);
  }
  const incarnation = incarnations.get(thread);
  if (writer.thread === incarnation && writer.sequence === sequence) return;
  const expected = `writer ${incarnation}, append ${sequence}`;
  const found = `writer ${writer.thread}, append ${writer.sequence}`;
  throw new VerificationError({ position }, expected, found);
}

/**
 * Checks the memory of every unit that has a copy, from the head of each chain to its tail. Every position
 * must be decided, and the same on all replicas: an acknowledged entry, an entry of the log's own, or junk.
 * Returns how many entries are the log's own.
 */
export async function checkReplicas(
  memory: LogMemory,
  projection: Projection,
  expected: ExpectedEntries,
): Promise<number> {
  const map = new ProjectionMap(projection);
  let own = 0;
  for (let position = expected.from; position < expected.to; position++) {
    if (position % TURN_ENTRIES === 0) await setImmediate();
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
      wanted = OWN;
      own++;
    }
    checkDecided(memory, map, position, wanted);
  }
  return own;
}

/** What was played live must be `positions`, in order, each once. */
export function checkPlayed(
  { stream, count, digest }: Played,
  positions: readonly number[],
  thread: number,
): void {
  const wanted = positions.reduce(digestOf, 0);
  if (count === positions.length && digest === wanted) return;
  const expected = `${positions.length} entries (digest ${wanted})`;
  const found = `${count} (digest ${digest}) as thread ${thread} played them live`;
  throw new VerificationError({ stream }, expected, found);
}

function describe({ thread, sequence }: Identity): string {
  return `append ${sequence} of thread ${thread}`;
}
