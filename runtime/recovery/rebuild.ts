/**
 * Rebuilds a replica in the background (protocol.md#full-copy). When a chain loses a replica, a spare
 * replaces it for later positions. The rebuild copies every earlier address from the chain's last replica
 * (the source) to that spare (the target), whether the address is written, junk or trimmed. It fills any
 * holes first. The spare then joins the end of the chain for the earlier positions too.
 *
 * Once a position is decided, only a trim can change it, and trims also reach the spare. So the copy is
 * complete once each address has been visited, and joining needs no seal.
 */
import { unitActor } from '../../actors/actor-ids.ts';
import { MessageType } from '../../actors/message.ts';
import { type Rebuild, rebuildOf } from '../../actors/next-projection.ts';
import { NO_SEQUENCER } from '../../actors/projection.ts';
import { TangoError } from '../../common/tango-error.ts';
import { SlotOutcome } from '../../shared-memory/slots-layout.ts';
import { fillPosition, stageCopy } from '../log/chain.ts';
import type { LogAccess } from '../log/log-access.ts';
import type { Position } from '../log/log-entry.ts';
import { call, type Procedure, pause } from '../log/procedure.ts';
import { reconfigure } from './reconfigure.ts';

/** The number of addresses to copy before yielding to other work. */
const ADDRESSES_PER_SLICE = 512;
/** How long to wait before visiting an address again that could not be copied yet. */
const RETRY_PAUSE_MS = 1;

/**
 * Performs the first pending rebuild, and adds the unit to its chain, unless a reconfiguration cancels the
 * rebuild meanwhile. Returns false only if no rebuild was pending.
 */
export function* rebuildOne(client: LogAccess): Procedure<boolean> {
  client.refreshProjection();
  const pending = rebuildOf(client.map.projection);
  if (pending === undefined) return false;
  if (yield* copyAll(client, pending)) {
    // Join only if the same rebuild is still pending: a reconfiguration may have changed it meanwhile.
    yield* reconfigure(client, ({ map }) => {
      const latest = rebuildOf(map.projection);
      return latest !== undefined && isSameRebuild(latest, pending)
        ? { joined: latest }
        : undefined;
    });
  }
  return true;
}

function isSameRebuild(a: Rebuild, b: Rebuild): boolean {
  return a.unit === b.unit && a.source === b.source && a.from === b.from && a.to === b.to;
}

/** Copies every address. Returns false if the rebuild is no longer needed. */
function* copyAll(client: LogAccess, pending: Rebuild): Procedure<boolean> {
  const { memory } = client;
  const source = memory.unit(pending.source).slots;
  const target = memory.unit(pending.unit).slots;
  for (let address = pending.from; address < pending.to; address++) {
    if ((address - pending.from) % ADDRESSES_PER_SLICE === 0) {
      yield* pause(0);
      // Apply the source's prefix trim to the target, so that trimmed addresses can be skipped.
      yield* copyPrefixTrim(client, pending, source.watermark());
    }
    address = Math.max(address, Math.min(target.watermark(), pending.to));
    while (address < pending.to && !(yield* copyAddress(client, pending, address))) {
      if (stillPending(client, pending) === undefined) return false;
      yield* pause(RETRY_PAUSE_MS);
    }
  }
  return stillPending(client, pending) !== undefined;
}

/** Returns the rebuild with its range index in the latest projection, or undefined if it is not pending. */
function stillPending(client: LogAccess, pending: Rebuild): Rebuild | undefined {
  if (!client.isCurrent) client.refreshProjection();
  const latest = rebuildOf(client.map.projection);
  return latest !== undefined && isSameRebuild(latest, pending) ? latest : undefined;
}

/** Raises the target's watermark for a prefix trim that completed before the target was added. */
function* copyPrefixTrim(client: LogAccess, pending: Rebuild, watermark: number): Procedure<void> {
  const { slots } = client.memory.unit(pending.unit);
  const position = Math.min(watermark, pending.to);
  if (position <= slots.watermark()) return;
  yield* call({ ...targetFields(client, pending), type: MessageType.UNIT_TRIM_PREFIX, position });
}

/** Returns the common fields of a request to the target, which this thread executes itself. */
function targetFields(client: LogAccess, pending: Rebuild) {
  return { oneSided: true, to: unitActor(pending.unit), epoch: client.map.epoch } as const;
}

/** Copies one address from the source to the target. Returns false if the caller must retry. */
function* copyAddress(client: LogAccess, pending: Rebuild, address: number): Procedure<boolean> {
  const { memory } = client;
  const sourceState = memory.unit(pending.source).slots.stateOf(address);
  const { slots } = memory.unit(pending.unit);
  // This check detects any reconfiguration that was completed before this flight. A reconfiguration that
  // starts later waits for the flight to end before it wipes a unit.
  const latest = stillPending(client, pending);
  if (latest === undefined) return false;
  // Each attempt stages a copy of the entry in the target, and only a trim frees those bytes. So make no
  // attempt while the target is sealed, or if an interrupted rebuild has already copied the address.
  if (slots.sealedEpoch() >= client.map.epoch) return false;
  if (sourceState === SlotOutcome.WRITTEN && slots.stateOf(address) !== SlotOutcome.UNWRITTEN)
    return true;
  switch (sourceState) {
    case SlotOutcome.UNWRITTEN:
      return yield* fillHole(client, latest, address);
    case SlotOutcome.JUNK:
    case SlotOutcome.TRIMMED: {
      const isJunk = sourceState === SlotOutcome.JUNK;
      const type = isJunk ? MessageType.UNIT_FILL : MessageType.UNIT_FORGET;
      const { outcome } = yield* call({
        ...targetFields(client, pending),
        type,
        position: address,
      });
      return outcome === SlotOutcome.OK || isJunkOrTrimmed(outcome);
    }
    default:
      return yield* copyValue(client, latest, address);
  }
}

function isJunkOrTrimmed(outcome: number): boolean {
  return outcome === SlotOutcome.JUNK || outcome === SlotOutcome.TRIMMED;
}

/** Advances the tail by one: obtains a token and leaves its position as a hole, which can then be filled. */
function* advanceTail({ map }: LogAccess): Procedure<void> {
  const { sequencer, epoch } = map;
  yield* call({ oneSided: true, to: sequencer, type: MessageType.SEQUENCER_NEXT, epoch });
}

/** Converts an address to a log position. `pending` must come from the client's current projection. */
function positionOf({ map }: LogAccess, pending: Rebuild, address: number): Position {
  const { from, extents } = map.projection.ranges[pending.range];
  return from + (address - pending.from) * extents.length + pending.extent;
}

/**
 * Fills a hole in the source chain or, if its position is not granted yet, advances the tail towards it.
 * Always returns false, so that the address is visited again.
 */
function* fillHole(client: LogAccess, pending: Rebuild, address: number): Procedure<boolean> {
  const position = positionOf(client, pending, address);
  try {
    // A range has equally many positions in each extent, so its last positions may not be granted yet.
    const { sequencer } = client.map;
    const isGranted = sequencer === NO_SEQUENCER || position < client.tail();
    yield* isGranted ? fillPosition(client, position) : advanceTail(client);
  } catch (error) {
    // Only a trim can help a full unit, so the rebuild stops, and the housekeeper retries later.
    if (!(error instanceof TangoError) || error.code === 'ERR_LOG_FULL') throw error;
  }
  return false;
}

/** Copies a written entry to the target. Returns false if the caller must retry. */
function* copyValue(client: LogAccess, pending: Rebuild, address: number): Procedure<boolean> {
  const position = positionOf(client, pending, address);
  const copy = stageCopy(client, pending.source, pending.unit, address, position);
  if (copy === undefined) return false;
  try {
    const type = MessageType.UNIT_WRITE;
    const value = copy.reference;
    const { outcome } = yield* call({
      ...targetFields(client, pending),
      type,
      position: address,
      value,
    });
    return (
      outcome === SlotOutcome.OK || outcome === SlotOutcome.WRITTEN || isJunkOrTrimmed(outcome)
    );
  } finally {
    copy.settle();
  }
}
