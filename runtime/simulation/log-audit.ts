/**
 * Audits a whole simulated log after the faults have ended: decides every position, compares the replicas,
 * and compares the playback of each stream with a scan of the log (protocol.md#chain-order, #backpointers).
 */
import { slowTailOf } from '../../actors/log-memory.ts';
import { assert } from '../../shared-memory/assert.ts';
import { SlotOutcome } from '../../shared-memory/slots-layout.ts';
import { fillPosition } from '../log/chain.ts';
import { type LogEntry, type Position, type StreamId, toPublicEntry } from '../log/log-entry.ts';
import { trimPrefix } from '../log/trims.ts';
import { applyProjectionChange } from '../recovery/projection-change.ts';
import type { FinalState } from './log-checker.ts';
import {
  chainViolation,
  checkDecided,
  checkPlayback,
  knownPositions,
  type Scan,
  scannedPositions,
  type Wanted,
} from './log-scan.ts';
import type { SimulatedLog } from './simulated-log.ts';
import { StreamPlayer } from './stream-player.ts';

const ENTRY: Wanted = { outcomes: [SlotOutcome.WRITTEN], words: 'the entry that was read' };
const DELETED: Wanted = { outcomes: [SlotOutcome.JUNK, SlotOutcome.TRIMMED], words: 'no entry' };

const decoder = new TextDecoder();

export interface AuditOptions {
  /** The clients' stream players. */
  readonly players: readonly StreamPlayer[];
  /** Positions granted for each stream. */
  readonly grants: ReadonlyMap<StreamId, readonly Position[]>;
  readonly streams: readonly StreamId[];
  /** Whether a position may have lost all its replicas. */
  readonly mayLose: boolean;
  /**
   * Whether positions may have been granted twice. A client that has played past them knows only the first
   * grant.
   */
  readonly grantsAnew: boolean;
}

/** Audits the log and returns the final state of each position. */
export function auditLog(log: SimulatedLog, auditor: number, options: AuditOptions): FinalState[] {
  const { players, grants, streams, mayLose, grantsAnew } = options;
  checkChains(log);
  // Finish any trim whose client died, as the hole filler does.
  log.ran(auditor, (client) => trimPrefix(client, log.memory.sequencer.trimMark()));
  const entries: (LogEntry | undefined)[] = [];
  // If positions are granted twice, a client with the first grant may have decided one above the tail.
  const end = grantsAnew ? Math.max(log.tail, slowTailOf(log.memory, log.map())) : log.tail;
  for (let position = 0; position < end; position++) {
    entries.push(decided(log, auditor, position, mayLose));
    checkDecided(
      log.memory,
      log.map(),
      position,
      entries[position]?.kind === 'data' ? ENTRY : DELETED,
    );
  }
  const isComplete = !entries.includes(undefined);
  for (const stream of streams) {
    const scanned = scannedPositions(entries, stream);
    // A lost position could belong to any stream, so playback across it fails.
    if (isComplete) {
      const player = new StreamPlayer(log.clients[auditor], stream);
      log.ran(auditor, () => player.play(true));
      checkPlayback(stream, scanned, player.positions);
    }
    markWalks(log, entries, grants.get(stream) ?? []);
    for (const player of players) {
      if (player.stream === stream && !grantsAnew) checkPlayer(player, scanned);
    }
  }
  if (isComplete) checkRebuilt(log, auditor, entries, streams);
  return entries.map((one) => {
    if (one === undefined) return 'lost';
    const entry = toPublicEntry(one);
    return entry.kind === 'data' ? { value: decoder.decode(entry.payload) } : entry.kind;
  });
}

/**
 * Decides a position and returns its entry. Returns undefined if the fill reports that all replicas are
 * lost.
 */
function decided(
  log: SimulatedLog,
  auditor: number,
  position: Position,
  mayLose: boolean,
): LogEntry | undefined {
  const fill = log.run(auditor, (client) => fillPosition(client, position));
  const outcome = log.end(fill);
  if (outcome.kind === 'done') return outcome.value;
  const isLost = log.map().chainOf(position).length === 0;
  const legal = mayLose && isLost && outcome.code === 'ERR_CORRUPT';
  assert(legal, `every position is decided: position=${position}, ${fill.reason}`);
  return undefined;
}

/** Checks that a new sequencer rebuilds the same stream state that a scan finds (I12). */
function checkRebuilt(
  log: SimulatedLog,
  auditor: number,
  entries: Scan,
  streams: readonly StreamId[],
): void {
  log.ran(auditor, (client) => applyProjectionChange(client, { sequencer: 'replace' }));
  const { sequencer, sizes } = log.memory;
  const trimmed = sequencer.trimMark();
  for (const stream of streams) {
    const scanned = scannedPositions(entries, stream);
    const positions = knownPositions(log.memory, stream).filter((position) => position >= trimmed);
    // Like the sequencer, a checkpoint also lists positions that were granted and became junk.
    const built = positions.filter((position) => entries[position]?.kind === 'data');
    const isFull = positions.length === sizes.backpointers;
    const expected = scanned.reverse().slice(0, isFull ? built.length : sizes.backpointers);
    const text = `stream ${stream}: built=${positions.join()}, scanned=${expected.join()}`;
    assert(built.join() === expected.join(), text);
  }
}

/**
 * Checks that each chain is a written prefix with a single value, followed by an unwritten suffix. Trimmed
 * replicas are ignored: a trim in progress may have reached any replica, because a rebuilt copy is trimmed
 * first. Junk counts as deleted from the start (protocol.md#write-once), so a unit may report it as
 * trimmed.
 */
function checkChains(log: SimulatedLog): void {
  for (let position = 0; position < log.tail; position++) {
    const replicas = log.at(position).filter((one) => one !== 'trimmed');
    const wrong = chainViolation(position, replicas);
    assert(wrong === undefined, `${wrong}`);
  }
}

/** Checks that a player received every surviving entry below the position it has played to. */
function checkPlayer(player: StreamPlayer, scanned: readonly Position[]): void {
  const played = new Set(player.positions);
  for (const position of scanned) {
    const given = position >= player.playedTo || played.has(position);
    assert(given, `stream ${player.stream} was played without position=${position}`);
  }
}

/** Marks the rare playback paths that the final contents of the positions imply. */
function markWalks(log: SimulatedLog, entries: Scan, granted: readonly Position[]): void {
  const first = granted.findIndex((position) => entries[position]?.kind === 'data');
  if (first < 0) return;
  let run = 0;
  for (const position of granted.slice(first)) {
    run = entries[position]?.kind === 'junk' ? run + 1 : 0;
    if (run === 1) log.world.mark('walk across junk');
    if (run === log.memory.sizes.backpointers) log.world.mark('scan-down used');
  }
}
