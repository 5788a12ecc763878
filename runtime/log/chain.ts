/**
 * What a client does along a chain on behalf of others: complete a value, decide a hole, trim. Always
 * head first: the head decides, and the replicas below follow.
 */
import { type UnitId, unitActor } from '../../actors/actor-ids.ts';
import { MessageType } from '../../actors/message.ts';
import type { ProjectionMap } from '../../actors/projection.ts';
import { TangoError } from '../../common/tango-error.ts';
import { assert } from '../../shared-memory/assert.ts';
import { ENTRY_ALIGNMENT } from '../../shared-memory/entry-layout.ts';
import { REFERENCE_SHIFT, SlotOutcome } from '../../shared-memory/slots-layout.ts';
import { alignUp, WORD_BYTES } from '../../shared-memory/words.ts';
import { afterRefusal, Deadline, lateError } from './deadline.ts';
import { untilKept } from './durable-results.ts';
import type { LogAccess } from './log-access.ts';
import { copyEntry, type LogEntry, type Position } from './log-entry.ts';
import { Look, lostError } from './look.ts';
import { ACTOR_EXITED, type Call, call, NO_ANSWER, type Procedure, pause } from './procedure.ts';

/**
 * Requests about one position under one projection, repeated until there is a final answer. Under a new
 * projection the caller starts over from the head, with begin().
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

  /** Looks the position up in the latest projection. Throws if every replica is lost, and not forgotten. */
  begin(): void {
    const { client, position } = this;
    if (!client.isCurrent) client.refreshProjection();
    this.#map = client.map;
    this.epoch = client.map.epoch;
    this.units = client.map.chainOf(position);
    this.address = client.map.addressOf(position);
    if (this.units.length === 0 && !this.isForgotten) throw lostError(client, position);
  }

  /** Below a prefix trim or the window, a projection no longer says where positions were. */
  get isForgotten(): boolean {
    return this.units.length === 0 && this.position < this.client.memory.sequencer.memoryMark();
  }

  /** Only then does what was seen of the units count: one may have been wiped, or have left the chain. */
  get isCurrent(): boolean {
    return this.client.map === this.#map && this.client.isCurrent;
  }

  /** What replica `index` holds. */
  look(index: number): SlotOutcome {
    return this.client.memory.unit(this.units[index]).slots.look(this.address);
  }

  /** Undefined: the epoch changed, the caller starts over from the head. */
  *ask(index: number, type: MessageType, value = 0): Procedure<number | undefined> {
    const { address: position, epoch } = this;
    const to = unitActor(this.units[index]);
    const outcome = yield* askUnit(this, { to, type, epoch, position, value });
    return this.isCurrent ? outcome : undefined;
  }
}

/** For whom a storage unit is asked, and about which position of the log. */
type Asker = Pick<Chain, 'client' | 'position' | 'deadline'>;

/** Repeats `request` until the unit answers. Undefined: the epoch changed. ERR_TIMEOUT says `state`. */
function* askUnit(
  { client, position, deadline }: Asker,
  request: Call,
  what = 'a storage unit',
  state = 'its answer is missing',
): Procedure<number | undefined> {
  for (;;) {
    const { outcome } = yield* call(request);
    if (outcome === SlotOutcome.SEALED || outcome === ACTOR_EXITED) {
      yield* afterRefusal(client, deadline, request.epoch, outcome, request.to, position);
      return undefined;
    }
    if (outcome !== NO_ANSWER) return outcome;
    if (deadline.passed) throw lateError(what, state, position);
  }
}

/**
 * Decides `position`, which is below the tail: completes what its head holds, or makes it junk.
 * Returns what it holds from now on. A filler that loses the head to a writer adopts its value.
 */
export function* fillPosition(client: LogAccess, position: Position): Procedure<LogEntry> {
  const entry = yield* fillInUnits(client, position);
  // AFTER the units: they also answer "trimmed" for a position that they have dropped because it is on disk.
  if (entry.kind !== 'trimmed' || !client.isEvicted(position)) return entry;
  const found = new Look(client).read(position, copyEntry);
  assert(found !== 'undecided', 'a position in the file is decided');
  return typeof found === 'string' ? { kind: found, position } : found;
}

function* fillInUnits(client: LogAccess, position: Position): Procedure<LogEntry> {
  for (const chain = new Chain(client, position); ; chain.begin()) {
    if (chain.isForgotten) return { kind: 'trimmed', position };
    let atHead: number | undefined = chain.look(0);
    if (atHead === SlotOutcome.UNWRITTEN) {
      atHead = yield* chain.ask(0, MessageType.UNIT_FILL);
      if (atHead === undefined) continue;
      if (atHead === SlotOutcome.FULL) throw noSlot(position);
      if (atHead === SlotOutcome.OK) client.counters.fills++;
    }
    const entry = yield* followHead(chain, atHead);
    if (entry !== undefined && chain.isCurrent) return entry;
    if (chain.deadline.passed) throw lateError('deciding a position', 'try again', position);
  }
}

/** Completes whatever the head of `position` holds; does nothing when it holds nothing. */
export function* completePosition(client: LogAccess, position: Position): Procedure<void> {
  for (const chain = new Chain(client, position); !chain.isForgotten; chain.begin()) {
    const atHead = chain.look(0);
    const isDone = atHead === SlotOutcome.UNWRITTEN || (yield* followHead(chain, atHead));
    if (isDone && chain.isCurrent) return;
    if (chain.deadline.passed) throw lateError('completing a value', 'try again', position);
  }
}

/** Brings the rest of the chain in line with a decided head. Undefined: start over. */
function* followHead(chain: Chain, atHead: number): Procedure<LogEntry | undefined> {
  switch (atHead) {
    case SlotOutcome.WRITTEN:
      return yield* copyDown(chain);
    case SlotOutcome.OK:
    case SlotOutcome.JUNK:
      return yield* pushDown(chain);
    case SlotOutcome.TRIMMED:
      return yield* trimAll(chain);
    default:
      assert(false, `a head is decided: outcome=${atHead}`);
  }
}

/** Copies the head's value to every replica that lacks it, in chain order. */
function* copyDown(chain: Chain): Procedure<LogEntry | undefined> {
  const { client, position, units, address } = chain;
  const { memory } = client;
  if (memory.locate(units[0], address, position) !== SlotOutcome.WRITTEN) return undefined;
  const { reader } = memory.unit(units[0]);
  const entry = copyEntry(reader, position);
  if (!reader.confirm(address)) return undefined;
  let trimmed = false;
  for (let i = 1; i < units.length; i++) {
    let there: number | undefined = chain.look(i);
    if (there === SlotOutcome.UNWRITTEN) {
      there = yield* copyTo(chain, i);
      if (there === undefined) return undefined;
      if (there === SlotOutcome.OK) client.counters.repairs++;
    }
    if (there === SlotOutcome.JUNK) {
      // Under a later projection the head has left the chain, and its value was lost with it.
      assert(!chain.isCurrent, 'junk is never below a head that holds a value');
      return undefined;
    }
    if (there === SlotOutcome.TRIMMED) trimmed = true;
  }
  return trimmed ? yield* trimAll(chain) : entry;
}

/**
 * Trims every replica, head first. Where only some are trimmed, a trim is under way or its thread has died:
 * rolled forward, it looks the same to all readers. Undefined: start over.
 */
function* trimAll(chain: Chain): Procedure<LogEntry | undefined> {
  for (let index = 0; index < chain.units.length; index++) {
    if (chain.look(index) === SlotOutcome.TRIMMED) continue;
    const outcome = yield* chain.ask(index, MessageType.UNIT_TRIM);
    if (outcome === undefined) return undefined;
    if (outcome !== SlotOutcome.UNWRITTEN) continue;
    // Only a prefix trim can overtake a writer. Filling here would briefly show junk in place of the
    // writer's value; raising the watermark to that of the head decides and trims in one step.
    yield* finishPrefixTrim(chain.client, chain.units, index, chain.epoch);
    return undefined;
  }
  return { kind: 'trimmed', position: chain.position };
}

/**
 * Stages a copy of what `source` holds at `address` in the memory of `target`, within one flight;
 * undefined when the source's entry went away, or one of the units. ERR_LOG_FULL without room.
 * Nothing refers to the copy yet. Always settle it, whatever the outcome.
 */
export function stageCopy(
  client: LogAccess,
  source: UnitId,
  target: UnitId,
  address: number,
  position: Position,
): { readonly reference: number; settle(): void } | undefined {
  // No unit of the latest projection is wiped in this flight.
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
    throw new TangoError('ERR_LOG_FULL', 'no room to complete a value', { position });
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

/** Copies the head's entry to replica `index`. Undefined: start over. */
function* copyTo(chain: Chain, index: number): Procedure<number | undefined> {
  const { client, position, address, units } = chain;
  if (!chain.isCurrent) return undefined;
  const copy = stageCopy(client, units[0], units[index], address, position);
  if (copy === undefined) return undefined;
  try {
    for (;;) {
      const outcome = yield* chain.ask(index, MessageType.UNIT_WRITE, copy.reference);
      if (outcome !== SlotOutcome.FULL) return outcome;
      yield* finishPrefixTrim(client, units, index, chain.epoch);
      if (chain.deadline.passed) throw noSlot(position);
      yield* pause(1);
    }
  } finally {
    copy.settle();
  }
}

/** Pushes junk down to the tail. Undefined: start over. */
function* pushDown(chain: Chain): Procedure<LogEntry | undefined> {
  const { client, position, units } = chain;
  for (let i = 1; i < units.length; i++) {
    if (chain.look(i) === SlotOutcome.JUNK) continue;
    const outcome = yield* chain.ask(i, MessageType.UNIT_FILL);
    if (outcome === SlotOutcome.FULL) {
      yield* finishPrefixTrim(client, units, i, chain.epoch);
      yield* pause(1);
      return undefined;
    }
    // A value below junk: the head was not junk from the start, a trim is under way there.
    if (outcome === undefined || outcome === SlotOutcome.WRITTEN) return undefined;
  }
  return { kind: 'junk', position };
}

/** Trims one position below the tail on every replica, head first; an undecided one is filled. */
export function* trimPosition(client: LogAccess, position: Position): Procedure<void> {
  const isTrimmed = (yield* fillInUnits(client, position)).kind === 'trimmed';
  if (isTrimmed && !client.isEvicted(position)) return;
  for (const chain = new Chain(client, position); !chain.isForgotten; chain.begin()) {
    // Copies FIRST: a unit that joins the chain later must not bring back what was trimmed.
    if ((yield* forgetInCopies(chain)) && (yield* trimAll(chain)) !== undefined) break;
  }
  client.counters.trims++;
}

/**
 * A unit that is being rebuilt from this chain must not keep what is trimmed meanwhile, whether it
 * has its copy already or not (protocol.md#full-copy). False: start over.
 */
function* forgetInCopies(chain: Chain): Procedure<boolean> {
  const { address: position, epoch } = chain;
  for (const unit of copiesOf(chain.client.map, chain.units)) {
    const request = { to: unitActor(unit), type: MessageType.UNIT_FORGET, epoch, position };
    const outcome = yield* askUnit(chain, request, 'a trim', 'it is partly done');
    if (outcome === undefined) return false;
  }
  return chain.isCurrent;
}

/** Units that are being rebuilt from the tail of `chain`: in a later chain of its survivors. */
function copiesOf(map: ProjectionMap, chain: readonly UnitId[]): Set<UnitId> {
  const copies = new Set<UnitId>();
  for (const { extents } of map.projection.ranges) {
    for (const extent of extents) {
      if (!chain.every((unit) => extent.chain.includes(unit))) continue;
      for (const unit of extent.chain) if (!chain.includes(unit)) copies.add(unit);
    }
  }
  return copies;
}

/** Trims positions below `end` (at most the tail) on every replica; those from `lowestHold()` on stay. */
export function* trimPrefix(
  client: LogAccess,
  end: Position,
  lowestHold = () => Number.POSITIVE_INFINITY,
): Procedure<void> {
  const { sequencer } = client.memory;
  if (client.gateway !== undefined) {
    const limit = Math.min(end, lowestHold());
    if (limit > sequencer.trimMark()) yield* client.gateway.trim(limit);
    return;
  }
  // What replaces it must not vanish with the process (protocol.md#durable).
  if (end > sequencer.trimMark()) yield* untilKept(client, client.tail());
  // AFTER that: it takes as long as the disk does, and what was held meanwhile counts.
  const position = Math.min(end, lowestHold());
  sequencer.raiseTrimMark(position);
  yield* dropFromUnits(client, position);
  client.counters.trims++;
}

/**
 * Frees the memory of the positions below `position`. AFTER the trim mark or the window mark has reached it.
 */
export function* dropFromUnits(client: LogAccess, position: Position): Procedure<void> {
  const trim = { client, position, deadline: new Deadline(client) };
  while (!(yield* trimUnits(trim)));
  client.memory.sequencer.raiseDecidedMark(position);
}

/** Trims every unit below the position. False: start over. */
function* trimUnits(trim: Asker): Procedure<boolean> {
  const { client } = trim;
  if (!client.isCurrent) client.refreshProjection();
  const { map } = client;
  const type = MessageType.UNIT_TRIM_PREFIX;
  // Units that are being rebuilt included, and each unit once.
  const withCopies = (chain: readonly UnitId[]) => [...chain, ...copiesOf(map, chain)];
  const ends = new Map<UnitId, number>();
  for (const { unit, address } of map.prefixAddresses(trim.position, withCopies)) {
    ends.set(unit, Math.max(ends.get(unit) ?? 0, address));
  }
  for (const [unit, position] of ends) {
    const request = { to: unitActor(unit), type, epoch: map.epoch, position };
    const outcome = yield* askUnit(trim, request, 'a prefix trim', 'it may be partly done');
    if (outcome === undefined) return false;
  }
  return client.map === map && client.isCurrent;
}

/**
 * A prefix trim has reached the head but not replica `index`: hands the head's watermark down to
 * it, skipping none in between. Returns early if one does not answer; the caller will retry.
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

function noSlot(position: Position): TangoError {
  const text = `the position is outside the memory of its chain: position=${position}`;
  return new TangoError('ERR_LOG_FULL', text, { position });
}
