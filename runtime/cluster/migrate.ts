/**
 * Moves a running log into a cluster, position by position:
 *
 *   everything so far, while all threads go on ──▶ no thread appends ──▶ the rest ──▶ the copy is the log
 *
 * The sequencer's lock keeps the others from appending: they wait, and go on if the move fails.
 */
import { randomUUID } from 'node:crypto';
import { NO_SEQUENCER } from '../../actors/projection.ts';
import { TangoError } from '../../common/tango-error.ts';
import { EntryKind } from '../../shared-memory/entry-layout.ts';
import { processOf } from '../../shared-memory/process-table.ts';
import type { LogToCopy } from '../journal/backup.ts';
import { StoreMove } from '../journal/moved-store.ts';
import { hasStore } from '../journal/store-directory.ts';
import type { LogClient } from '../log/log-client.ts';
import { copyEntry, type Position } from '../log/log-entry.ts';
import { Look } from '../log/look.ts';
import { type Procedure, pause } from '../log/procedure.ts';
import { readPosition } from '../log/read.ts';
import { countTrimmed } from '../log/trimmed-count.ts';
import type { OpenOptions } from '../options/open-options.ts';
import { checkClustered } from './clustered-log.ts';
import { type ClusterEntry, clusterEntryBytes, encodeEntries } from './entry-batch.ts';
import { inParts } from './etcd/catch-up.ts';
import type { CopiedLog } from './etcd/copied-log.ts';
import { copyLog } from './etcd/etcd-log.ts';
import { checkEtcdOptions, type EtcdOptions } from './etcd/etcd-options.ts';
import { checkFitsCluster, limitAfterMove } from './move-limits.ts';

const BATCH_BYTES = 1024 * 1024;
const BATCH_ENTRIES = 4096;
/** From here on there is little left to do while the others wait. */
const CLOSE_POSITIONS = 1000;
const LOCKED_MS = 0.05;
/** Between two questions to an etcd that does not answer. */
const ASK_MS = 100;
/** Placeholders for positions without an entry. The cluster stores both in the same way. */
const JUNK: ClusterEntry = {
  kind: EntryKind.SYSTEM,
  writer: 0,
  sequence: 0,
  streams: [],
  payload: new Uint8Array(0),
};
const TRIMMED: ClusterEntry = { ...JUNK };

/** Whether a store still has to be opened to move its log. Throws if that may be elsewhere already. */
export function isStillIn(directory: string, etcd: EtcdOptions): boolean {
  const { prefix } = checkEtcdOptions(etcd);
  return hasStore(directory) && !new StoreMove(directory, prefix).isOver;
}

/**
 * Resolves once the cluster has the log, to the options with which it is opened from then on; no thread
 * appends to this one any more. Rejects if that is certain not to happen, and all threads go on; or if the
 * log was closed meanwhile.
 */
export async function migrate(
  log: LogToCopy,
  { directory, durability, signal, ...options }: OpenOptions,
  etcd: EtcdOptions,
): Promise<OpenOptions> {
  const { client } = log;
  const next = { ...options, etcd };
  // What cannot be opened there stays here.
  checkClustered(next);
  const store = directory === undefined ? undefined : new StoreMove(directory, etcd.prefix);
  // Another process may have moved it while this one waited for the directory.
  if (store?.isOver !== true) {
    checkSequencer(client);
    await copyLog(etcd, store?.name ?? randomUUID(), (copy) => move(log, copy, store));
    store?.finish();
  }
  // It may have got more of them since it was opened.
  const storageUnits = client.map.active.extents.length * client.memory.sizes.replicas;
  return { ...next, storageUnits };
}

async function move(log: LogToCopy, copy: CopiedLog, store?: StoreMove): Promise<void> {
  const { client, holds } = log;
  const { counters, sequencer, sizes, threads } = client.memory;
  const logBytes = limitAfterMove(client.memory);
  const { trims } = counters.sum();
  let held = sequencer.trimMark();
  holds.hold(held);
  try {
    // A trim that had begun before it saw the hold.
    const first = sequencer.trimMark();
    let next = first;
    /** Positions that were already trimmed when they were copied. */
    const trimmed: Position[] = [];
    const copyTo = async (end: Position): Promise<void> => {
      // In every round, since other threads keep appending.
      checkFitsCluster(client, first);
      while (next < end) {
        const entries = await log.run(entriesFrom(client, next, end, trimmed));
        // AFTER the entries were read. The application's own trims ignore the hold.
        if (sequencer.trimMark() > next) throw overtakenError();
        await inParts(entries, async (some) => {
          await copy.append(some.length, encodeEntries(some));
          return [];
        });
        next += entries.length;
        holds.hold(next);
        holds.release(held);
        held = next;
      }
    };
    // If others append faster than this copies, they have to wait: what is held here would fill the log.
    let before = Number.POSITIVE_INFINITY;
    for (let left = client.tail() - next; left > CLOSE_POSITIONS && left < before; ) {
      await copyTo(client.tail());
      before = left;
      left = client.tail() - next;
    }
    await log.run(lock(client));
    try {
      checkSequencer(client);
      await copyTo(client.tail());
      // The check scans the log while all writers wait.
      if (counters.sum().trims !== trims) await log.run(checkNoneTrimmedSince(client, trimmed));
      const { entryBytesMax, backpointers } = sizes;
      const processesBefore = processOf(threads.numbered());
      const chains = client.map.active.extents.length;
      const shape = { logBytes, entryBytesMax, backpointers, chains, processesBefore };
      // A log that is being closed gives its directory away, and does not wait for etcd.
      if (threads.closed()) throw new TangoError('ERR_CLOSED', 'the log is closed');
      store?.begin();
      await copy.complete(shape, first, () => log.run(pause(ASK_MS)));
    } catch (error) {
      // As above: then the mark stays, and the next process that opens the directory asks the cluster.
      if (!threads.closed()) store?.cancel();
      sequencer.unlock();
      throw error;
    }
  } finally {
    holds.release(held);
  }
}

/** An entry that was copied and then trimmed by itself would be there again in the cluster. */
function* checkNoneTrimmedSince(client: LogClient, trimmed: readonly Position[]): Procedure<void> {
  const from = client.memory.sequencer.trimMark();
  const known = trimmed.filter((position) => position >= from).length;
  if ((yield* countTrimmed(client, from, client.tail())) > known) throw overtakenError();
}

function overtakenError(): TangoError {
  const text = 'the migration was cancelled because the log was trimmed while it was copied';
  return new TangoError(
    'ERR_TRIMMED',
    `${text}: do not call log.trim() or log.trimPrefix() during it`,
  );
}

/** The move needs the sequencer's lock. As long as a thread has it, no sequencer is taken away. */
function checkSequencer(client: LogClient): void {
  client.refreshProjection();
  if (client.map.sequencer !== NO_SEQUENCER) return;
  const text = "a log can move while it has a sequencer: log.reconfigure({ sequencer: 'replace' })";
  throw new TangoError('ERR_UNSUPPORTED', text);
}

function* lock({ memory, incarnation }: LogClient): Procedure<void> {
  while (!memory.sequencer.tryLock(incarnation)) yield* pause(LOCKED_MS);
}

/** The next batch of entries. Adds its trimmed positions to `trimmed`. */
function* entriesFrom(
  client: LogClient,
  from: Position,
  end: Position,
  trimmed: Position[],
): Procedure<ClusterEntry[]> {
  const entries: ClusterEntry[] = [];
  let bytes = 0;
  for (let at = from; at < end && entries.length < BATCH_ENTRIES; at++) {
    const entry = yield* entryAt(client, at);
    bytes += clusterEntryBytes(entry.payload.length, entry.streams.length);
    if (bytes > BATCH_BYTES && entries.length > 0) break;
    entries.push(entry);
    if (entry === TRIMMED) trimmed.push(at);
  }
  return entries;
}

function* entryAt(client: LogClient, position: Position): Procedure<ClusterEntry> {
  const look = new Look(client);
  for (;;) {
    const found = look.read(position, copyEntry);
    if (found === 'junk') return JUNK;
    if (found === 'trimmed') return TRIMMED;
    if (found === 'undecided') yield* readPosition(client, position);
    else {
      const { kind } = look.reader;
      const { writer, streams, payload } = found;
      return { kind, writer: writer.thread, sequence: writer.sequence, streams, payload };
    }
  }
}
