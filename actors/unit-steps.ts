/**
 * Executes a request to a storage unit (protocol.md#write-once). The functions have no state outside shared
 * memory, so either the unit's actor or the client itself can call them.
 *
 * The caller must be in a flight. Then either the request sees a seal, or the sealing thread waits for the
 * request (protocol.md#flight). Checking the epoch and changing the slot are thus atomic with respect to a
 * seal.
 */
import { SlotOutcome } from '../shared-memory/slots-layout.ts';
import type { UnitMemory } from '../shared-memory/unit-memory.ts';
import { type Message, MessageType } from './message.ts';

/**
 * The words of UNIT_FORWARD's `extra` for each replica: its actor, and the reference to its staged entry. The
 * client's actor stands in place of the first replica's. `value` is the index of the receiving replica.
 */
export const FORWARD_WORDS = 2;

/**
 * Executes `request`, whose `position` is a unit address, and writes the result to `reply`. Never blocks.
 * UNIT_RECLAIM is handled in storage-unit.ts instead.
 */
export function serveUnit(memory: UnitMemory, request: Message, reply: Message): void {
  const { slots } = memory;
  if (request.type === MessageType.UNIT_SEAL) return seal(memory, request, reply);
  // A reply's type is its request's type + 1.
  reply.replyTo(request, request.type + 1, SlotOutcome.SEALED);
  const sealed = slots.sealedEpoch();
  if (request.epoch <= sealed) {
    reply.value = sealed;
    return;
  }
  const { type, position } = request;
  if (type === MessageType.UNIT_WRITE) write(memory, request, reply);
  else if (type === MessageType.UNIT_FORWARD)
    reply.outcome = slots.tryWrite(position, request.extra[FORWARD_WORDS * request.value + 1]);
  else if (type === MessageType.UNIT_FILL) reply.outcome = slots.tryJunk(position);
  else if (type === MessageType.UNIT_FORGET) reply.outcome = slots.forget(position);
  else if (type === MessageType.UNIT_TRIM) {
    reply.outcome = slots.tryTrim(position);
    slots.raiseWatermark(slots.trimmedRunEnd());
  } else if (type === MessageType.UNIT_TRIM_PREFIX) {
    slots.raiseWatermark(position);
    reply.outcome = SlotOutcome.OK;
  }
}

/**
 * Writes the references in `value` and `extra` to consecutive addresses. Stops at the first address that
 * rejects its write, so that no entry of a batch overtakes an earlier entry (protocol.md#batch).
 */
function write(
  { slots }: UnitMemory,
  { position, value, extra, extraCount }: Message,
  reply: Message,
): void {
  reply.outcome = slots.tryWrite(position, value);
  if (reply.outcome !== SlotOutcome.OK) return;
  const written = slots.writeAfter(position, extra, extraCount);
  if (written === extraCount) return;
  reply.position = position + 1 + written;
  const state = slots.stateOf(reply.position);
  // An unwritten address rejects a write only if it has no slot.
  reply.outcome = state === SlotOutcome.UNWRITTEN ? SlotOutcome.FULL : state;
}

/** Returns true if a request of this type can leave memory for the unit's actor to reclaim. */
export function leavesGarbage(type: number): boolean {
  return type === MessageType.UNIT_TRIM || type === MessageType.UNIT_TRIM_PREFIX;
}

/**
 * Seals the unit, or replies SEALED if a higher epoch is already sealed (protocol.md#epoch). The requester
 * must then wait for the flights in progress, which may not have seen the seal.
 */
function seal({ slots }: UnitMemory, request: Message, reply: Message): void {
  slots.seal(request.epoch);
  const sealed = slots.sealedEpoch();
  const outcome = sealed > request.epoch ? SlotOutcome.SEALED : SlotOutcome.OK;
  reply.replyTo(request, MessageType.UNIT_SEALED, outcome);
  reply.value = sealed;
}
