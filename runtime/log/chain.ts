/**
 * The operations that a client performs along a chain of replicas: completing another writer's entry,
 * filling a hole, and trimming. Each starts at the head, because the head decides what a position holds.
 * The other replicas follow in order.
 */

import { type UnitId, unitActor } from '../../actors/actor-ids.ts';
import { MessageType } from '../../actors/message.ts';
import type { ProjectionMap } from '../../actors/projection.ts';
import { Counter } from '../../actors/thread-counters.ts';
import { TangoError } from '../../common/tango-error.ts';
import { assert } from '../../shared-memory/assert.ts';
import { ENTRY_ALIGNMENT } from '../../shared-memory/entry-layout.ts';
import { REFERENCE_SHIFT, SlotOutcome } from '../../shared-memory/slots-layout.ts';
import { alignUp, WORD_BYTES } from '../../shared-memory/words.ts';
import { Deadline, timeoutError, waitBeforeRetry } from './deadline.ts';
import type { LogAccess } from './log-access.ts';
import { copyEntry, type LogEntry, type Position } from './log-entry.ts';
import { lostError, PositionReader } from './position-reader.ts';
import { ACTOR_EXITED, type Call, call, NO_ANSWER, type Procedure, pause } from './procedure.ts';

/**
 * The chain of one position under one projection. Requests are retried until they get a reply or the deadline
 * passes. If the projection changes, the caller calls begin() and starts again from the head.
 */
export class Chain {
  readonly client: LogAccess;
  readonly position: Position;
  readonly deadline: Deadline;
  units!: readonly UnitId[];
  address!: number;
  epoch!: number;
  #map!: ProjectionMap;

  constructor(client: LogAccess, position: Position) {
    this.client = client;
    this.position = position;
    this.deadline = new Deadline(client);
    this.begin();
  }

  /** Finds the position's chain in the latest projection. Throws ERR_CORRUPT if every replica is lost. */
  begin(): void {
    const { client, position } = this;
    if (!client.isCurrent) client.refreshProjection();
    this.#map = client.map;
    this.epoch = client.map.epoch;
    this.units = client.map.chainOf(position);
    this.address = client.map.addressOf(position);
    if (this.units.length === 0 && !this.isUnmapped) throw lostError(client, position);
  }

  /** Whether the projection no longer maps the position, because it was trimmed or evicted from memory. */
  get isUnmapped(): boolean {
    return this.units.length === 0 && this.position < this.client.memory.sequencer.memoryMark();
  }

  /**
   * Whether the projection is still the latest. If not, anything read from the units is invalid, because a
   * unit may have been wiped or removed from the chain.
   */
  get isCurrent(): boolean {
    return this.client.map === this.#map && this.client.isCurrent;
  }

  /** Returns the state of the position in replica `index`. */
  slotState(index: number): SlotOutcome {
    return this.client.memory.unit(this.units[index]).slots.stateOf(this.address);
  }

  /**
   * Sends a request to replica `index` and returns the outcome. Returns undefined if the epoch has changed or
   * the unit's thread has exited.
   */
  *request(index: number, type: MessageType, value = 0): Procedure<number | undefined> {
    const { address: position, epoch } = this;
    const to = unitActor(this.units[index]);
    const outcome = yield* requestFromUnit(this, { to, type, epoch, position, value });
    return this.isCurrent ? outcome : undefined;
  }
}

/** The context of a request to a storage unit: the client, the log position and the deadline. */
type RequestContext = Pick<Chain, 'client' | 'position' | 'deadline'>;

/**
 * Retries `request` until the unit replies, and returns the outcome. Returns undefined if the epoch has
 * changed or the unit's thread has exited. At the deadline, it throws timeoutError(what, state).
 */
function* requestFromUnit(
  { client, position, deadline }: RequestContext,
  request: Call,
  what = 'a storage unit',
  state = 'no reply arrived',
): Procedure<number | undefined> {
  for (;;) {
    const { outcome } = yield* call(request);
    if (outcome === SlotOutcome.SEALED || outcome === ACTOR_EXITED) {
      const { epoch, to: actor } = request;
      yield* waitBeforeRetry(client, deadline, { epoch, outcome, actor, position });
      return undefined;
    }
    if (outcome !== NO_ANSWER) return outcome;
    if (deadline.passed) throw timeoutError(what, state, position);
  }
}

/**
 * Decides `position`, which must be below the tail: completes the entry at its head, or writes junk if
 * there is none. Returns what the position holds from now on. If the writer reaches the head first, its
 * entry wins.
 */
export function* fillPosition(client: LogAccess, position: Position): Procedure<LogEntry> {
  // In a shared store, the units may never have had an evicted position, and may have no slot for it.
  if (!client.isEvicted(position)) {
    const entry = yield* fillInUnits(client, position);
    // Check for eviction AFTER asking the units: they also report an evicted position as trimmed.
    if (entry.kind !== 'trimmed' || !client.isEvicted(position)) return entry;
  }
  const found = new PositionReader(client).read(position, copyEntry);
  assert(found !== 'undecided', 'a position in the file must be decided');
  return typeof found === 'string' ? { kind: found, position } : found;
}

function* fillInUnits(client: LogAccess, position: Position): Procedure<LogEntry> {
  for (const chain = new Chain(client, position); ; chain.begin()) {
    if (chain.isUnmapped) return { kind: 'trimmed', position };
    let atHead: number | undefined = chain.slotState(0);
    if (atHead === SlotOutcome.UNWRITTEN) {
      atHead = yield* chain.request(0, MessageType.UNIT_FILL);
      if (atHead === undefined) continue;
      if (atHead === SlotOutcome.FULL) throw noSlotError(position);
      if (atHead === SlotOutcome.OK) client.counters.add(Counter.FILLS);
    }
    const entry = yield* followHead(chain, atHead);
    if (entry !== undefined && chain.isCurrent) return entry;
    if (chain.deadline.passed) throw timeoutError('a hole to be filled', 'try again', position);
  }
}

/** Copies whatever the head holds at `position` to the other replicas. Does nothing if it is unwritten. */
export function* completePosition(client: LogAccess, position: Position): Procedure<void> {
  for (const chain = new Chain(client, position); !chain.isUnmapped; chain.begin()) {
    const atHead = chain.slotState(0);
    const isDone = atHead === SlotOutcome.UNWRITTEN || (yield* followHead(chain, atHead));
    if (isDone && chain.isCurrent) return;
    if (chain.deadline.passed)
      throw timeoutError('an entry to reach all replicas', 'try again', position);
  }
}

/** Makes the other replicas match a decided head. Returns undefined if the caller must start again. */
function* followHead(chain: Chain, atHead: number): Procedure<LogEntry | undefined> {
  switch (atHead) {
    case SlotOutcome.WRITTEN:
      return yield* copyDown(chain);
    case SlotOutcome.OK:
    case SlotOutcome.JUNK:
      return yield* copyJunkDown(chain);
    case SlotOutcome.TRIMMED:
      return yield* trimAll(chain);
    default:
      assert(false, `the head must be decided: outcome=${atHead}`);
  }
}

/** Copies the head's entry to every replica that lacks it, in chain order. */
function* copyDown(chain: Chain): Procedure<LogEntry | undefined> {
  const { client, position, units, address } = chain;
  const { memory } = client;
  if (memory.locate(units[0], address, position) !== SlotOutcome.WRITTEN) return undefined;
  const { reader } = memory.unit(units[0]);
  const entry = copyEntry(reader, position);
  if (!reader.confirm(address)) return undefined;
  let trimmed = false;
  for (let i = 1; i < units.length; i++) {
    let state: number | undefined = chain.slotState(i);
    if (state === SlotOutcome.UNWRITTEN) {
      state = yield* copyTo(chain, i);
      if (state === undefined) return undefined;
      if (state === SlotOutcome.OK) client.counters.add(Counter.REPAIRS);
    }
    if (state === SlotOutcome.JUNK) {
      // This is possible only under a later projection, in which the head and its entry have been removed.
      assert(!chain.isCurrent, 'a replica must not hold junk if its head holds an entry');
      return undefined;
    }
    if (state === SlotOutcome.TRIMMED) trimmed = true;
  }
  return trimmed ? yield* trimAll(chain) : entry;
}

/**
 * Trims every replica, head first. If only some replicas are trimmed, a trim is in progress or its thread
 * has died, and finishing it gives all readers the same result. Returns undefined if the caller must start
 * again.
 */
function* trimAll(chain: Chain): Procedure<LogEntry | undefined> {
  for (let index = 0; index < chain.units.length; index++) {
    if (chain.slotState(index) === SlotOutcome.TRIMMED) continue;
    const outcome = yield* chain.request(index, MessageType.UNIT_TRIM);
    if (outcome === undefined) return undefined;
    if (outcome !== SlotOutcome.UNWRITTEN) continue;
    // The replica is unwritten although the head is trimmed, so a prefix trim has overtaken the writer.
    // Filling the replica would briefly show junk in place of the writer's entry. Raising its watermark to
    // the head's watermark decides and trims the position in one step.
    yield* finishPrefixTrim(chain.client, chain.units, index, chain.epoch);
    return undefined;
  }
  return { kind: 'trimmed', position: chain.position };
}

/**
 * Stages a copy of the entry at `address` from unit `source` in unit `target`. It must run within one flight.
 * The copy is not yet published, and the caller must call settle() on it whatever happens next. Returns
 * undefined if the entry or either unit is gone, or the projection has changed. Throws ERR_LOG_FULL if the
 * target has no space.
 */
export function stageCopy(
  client: LogAccess,
  source: UnitId,
  target: UnitId,
  address: number,
  position: Position,
): { readonly reference: number; settle(): void } | undefined {
  // The units of the latest projection cannot be wiped during this flight.
  if (!client.map.has(source) || !client.map.has(target) || !client.isCurrent) return undefined;
  const { memory } = client;
  const { reader } = memory.unit(source);
  const { chunks } = memory.unit(target);
  if (memory.locate(source, address, position) !== SlotOutcome.WRITTEN) return undefined;
  const from = reader.entryOffset;
  const bytes = alignUp(reader.payloadOffset + reader.payloadBytes - from, ENTRY_ALIGNMENT);
  if (bytes > chunks.chunkBytes) return undefined;
  const offset = client.staging(target).take(bytes);
  if (offset === 0) {
    throw new TangoError('ERR_LOG_FULL', 'a replica has no space for a copy of the entry', {
      position,
    });
  }
  const settle = (): void => client.staging(target).settle(offset);
  const entry = reader.words.subarray(from / WORD_BYTES, (from + bytes) / WORD_BYTES);
  memory.unit(target).words.set(entry, offset / WORD_BYTES);
  if (!reader.confirm(address)) {
    settle();
    return undefined;
  }
  client.staging(target).willPublish(offset, address);
  return { reference: offset >>> REFERENCE_SHIFT, settle };
}

/** Copies the head's entry to replica `index`. Returns undefined if the caller must start again. */
function* copyTo(chain: Chain, index: number): Procedure<number | undefined> {
  const { client, position, address, units } = chain;
  if (!chain.isCurrent) return undefined;
  const copy = stageCopy(client, units[0], units[index], address, position);
  if (copy === undefined) return undefined;
  try {
    for (;;) {
      const outcome = yield* chain.request(index, MessageType.UNIT_WRITE, copy.reference);
      if (outcome !== SlotOutcome.FULL) return outcome;
      yield* finishPrefixTrim(client, units, index, chain.epoch);
      if (chain.deadline.passed) throw noSlotError(position);
      yield* pause(1);
    }
  } finally {
    copy.settle();
  }
}

/** Writes junk to every replica after the head. Returns undefined if the caller must start again. */
function* copyJunkDown(chain: Chain): Procedure<LogEntry | undefined> {
  const { client, position, units } = chain;
  for (let i = 1; i < units.length; i++) {
    if (chain.slotState(i) === SlotOutcome.JUNK) continue;
    const outcome = yield* chain.request(i, MessageType.UNIT_FILL);
    if (outcome === SlotOutcome.FULL) {
      yield* finishPrefixTrim(client, units, i, chain.epoch);
      yield* pause(1);
      return undefined;
    }
    // If a later replica holds an entry, the head was not junk originally: it is being trimmed.
    if (outcome === undefined || outcome === SlotOutcome.WRITTEN) return undefined;
  }
  return { kind: 'junk', position };
}

/** Trims one position below the tail on every replica, head first. Fills it first if it is undecided. */
export function* trimPosition(client: LogAccess, position: Position): Procedure<void> {
  const isTrimmed = (yield* fillInUnits(client, position)).kind === 'trimmed';
  if (isTrimmed && !client.isEvicted(position)) return;
  for (const chain = new Chain(client, position); !chain.isUnmapped; chain.begin()) {
    // Trim the units being rebuilt FIRST, so that they cannot bring the entry back when they join the
    // chain.
    if ((yield* trimRebuildTargets(chain)) && (yield* trimAll(chain)) !== undefined) break;
  }
  client.counters.add(Counter.TRIMS);
}

/**
 * Trims the position in every unit that is being rebuilt from this chain, whether or not the entry has been
 * copied there yet (protocol.md#full-copy). Returns false if the caller must start again.
 */
function* trimRebuildTargets(chain: Chain): Procedure<boolean> {
  const { address: position, epoch } = chain;
  for (const unit of rebuildTargetsOf(chain.client.map, chain.units)) {
    const request = { to: unitActor(unit), type: MessageType.UNIT_FORGET, epoch, position };
    const outcome = yield* requestFromUnit(chain, request, 'a trim', 'it is partly done');
    if (outcome === undefined) return false;
  }
  return chain.isCurrent;
}

/**
 * Returns the units that are being rebuilt from `chain`: the other members of every chain that contains all
 * of its units.
 */
function rebuildTargetsOf(map: ProjectionMap, chain: readonly UnitId[]): Set<UnitId> {
  const copies = new Set<UnitId>();
  for (const { extents } of map.projection.ranges) {
    for (const extent of extents) {
      if (!chain.every((unit) => extent.chain.includes(unit))) continue;
      for (const unit of extent.chain) if (!chain.includes(unit)) copies.add(unit);
    }
  }
  return copies;
}

/**
 * Frees the memory of the positions below `position`. Call it AFTER the trim mark or the window mark has
 * reached that position.
 */
export function* dropFromUnits(client: LogAccess, position: Position): Procedure<void> {
  const trim = { client, position, deadline: new Deadline(client) };
  while (!(yield* trimUnits(trim)));
  client.memory.sequencer.raiseDecidedMark(position);
}

/** Trims every unit below the position. Returns false if the caller must start again. */
function* trimUnits(trim: RequestContext): Procedure<boolean> {
  const { client } = trim;
  if (!client.isCurrent) client.refreshProjection();
  const { map } = client;
  const type = MessageType.UNIT_TRIM_PREFIX;
  // Send one request per unit, including the units that are being rebuilt.
  const withCopies = (chain: readonly UnitId[]) => [...chain, ...rebuildTargetsOf(map, chain)];
  const ends = new Map<UnitId, number>();
  for (const { unit, address } of map.prefixAddresses(trim.position, withCopies)) {
    ends.set(unit, Math.max(ends.get(unit) ?? 0, address));
  }
  for (const [unit, position] of ends) {
    const request = { to: unitActor(unit), type, epoch: map.epoch, position };
    const outcome = yield* requestFromUnit(trim, request, 'a prefix trim', 'it may be partly done');
    if (outcome === undefined) return false;
  }
  return client.map === map && client.isCurrent;
}

/**
 * Finishes a prefix trim that has reached the head but not replica `index`, by passing the head's watermark
 * to each replica up to `index`, in order. Returns early if a request fails; the caller retries.
 */
export function* finishPrefixTrim(
  client: LogAccess,
  chain: readonly UnitId[],
  index: number,
  epoch: number,
): Procedure<void> {
  const position = client.memory.unit(chain[0]).slots.watermark();
  const type = MessageType.UNIT_TRIM_PREFIX;
  for (let i = 1; i <= index; i++) {
    if (client.memory.unit(chain[i]).slots.watermark() >= position) continue;
    const { outcome } = yield* call({ to: unitActor(chain[i]), type, epoch, position });
    if (outcome !== SlotOutcome.OK) return;
  }
}

function noSlotError(position: Position): TangoError {
  const text = `a storage unit has no slot for the position: position=${position}; trim the log`;
  return new TangoError('ERR_LOG_FULL', text, { position });
}
