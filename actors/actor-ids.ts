/** The 16-bit ids that identify actors in messages, and the ids of storage units. */
import type { ActorId } from './message.ts';

/**
 * Identifies a storage unit within a log. Ids are never reused: a unit that takes over the memory of an
 * earlier unit gets a new id.
 */
export type UnitId = number;

/**
 * The maximum number of buffers for storage units, including spares. It must be a power of two. Such a buffer
 * is called a "memory". A unit's id is the index of its memory + UNIT_MEMORIES_MAX × the number of times that
 * the memory has been wiped.
 */
export const UNIT_MEMORIES_MAX = 128;
/** The number of actor ids for sequencers. A replacement's id is derived from its epoch, modulo this. */
export const SEQUENCERS_MAX = 16;

const FIRST_SEQUENCER = 1;
const FIRST_UNIT = 0x1000;
const FIRST_CLIENT = 0x8000;

export function sequencerActor(index: number): ActorId {
  return FIRST_SEQUENCER + (index % SEQUENCERS_MAX);
}

/** Returns the index of the unit's memory. */
export function unitIndex(unit: UnitId): number {
  return unit & (UNIT_MEMORIES_MAX - 1);
}

export function unitId(index: number, tenancy: number): UnitId {
  return index + UNIT_MEMORIES_MAX * tenancy;
}

/** Returns the tenancy (the wipe count) that the unit's memory has while it belongs to this unit. */
export function unitTenancy(unit: UnitId): number {
  return Math.floor(unit / UNIT_MEMORIES_MAX);
}

/**
 * Returns the actor of a unit's memory. Successive units in one memory share the actor id, because an actor
 * id has too few bits to include the tenancy.
 */
export function unitActor(unit: UnitId): ActorId {
  return FIRST_UNIT + unitIndex(unit);
}

export function isUnitActor(actor: ActorId): boolean {
  return actor >= FIRST_UNIT && actor < FIRST_CLIENT;
}

/** Returns the index of the memory that a unit's actor serves. */
export function unitIndexOf(actor: ActorId): number {
  return actor - FIRST_UNIT;
}

/** Returns the thread of a client actor, or -1 for any other actor. */
export function clientThreadOf(actor: ActorId): number {
  return actor >= FIRST_CLIENT ? actor - FIRST_CLIENT : -1;
}

/** The number of words in the HostTable, which maps units and sequencers to their host threads. */
export const HOST_TABLE_LENGTH = UNIT_MEMORIES_MAX + SEQUENCERS_MAX;

/** Returns the HostTable index of a unit's or sequencer's actor. */
export function hostIndexOf(actor: ActorId): number {
  return isUnitActor(actor) ? unitIndexOf(actor) : UNIT_MEMORIES_MAX + actor - FIRST_SEQUENCER;
}

export function clientActor(thread: number): ActorId {
  return FIRST_CLIENT + thread;
}
