/** Sizes the log of a trial, and provides temporary folders. */
import { mkdtempSync, rmSync } from 'node:fs';
import { freemem } from 'node:os';
import { join } from 'node:path';
import { UsageError } from '../../common/text/option-values.ts';
import { entryFootprint } from '../../shared-memory/entry-layout.ts';
import { MIB } from '../harness/bench-log.ts';

/** The default number of backpointers per stream in an entry's header. */
const BACKPOINTERS = 4;
/** Smaller entries count as this size, because each entry also needs one of a unit's slots. */
const BYTES_PER_ENTRY_MIN = 128;
/** The fraction of the log that the initial entries may fill. The rest is headroom and leased chunks. */
const FILLED_SHARE = 0.7;
const LOG_BYTES_MIN = 16 * MIB;
/** The bytes that one map entry uses in a storage unit and in a view. Measured with a million keys. */
const KEY_BYTES_LOG = 55;
const KEY_BYTES_VIEW = 145;
/** The log is sized so that the maps fill this fraction of it, well below the data limit of 45 %. */
const OBJECT_DATA_SHARE = 0.3;
/** The smallest log for a workload with keys. */
const KEYS_LOG_BYTES_MIN = 256 * MIB;
const DEFAULT_REPLICAS = 2;
/** Removal is retried, because a killed process may still write files for a moment. */
const REMOVE_RETRIES_MAX = 3;
const LOG_BYTES_MAX = 2048 * MIB;

/**
 * Returns the `logBytes` that the point's entries need if each belongs to `streams` streams. Throws a
 * UsageError if that exceeds 2 GiB.
 */
export function logBytesFor(
  knobs: Record<'entries' | 'entryBytes' | 'units' | 'replicas', number>,
  streams: number,
): number {
  const { entries, entryBytes } = knobs;
  const chains = knobs.units / knobs.replicas;
  const footprint = entryFootprint(entryBytes, streams, BACKPOINTERS);
  const bytes = (entries / chains) * Math.max(BYTES_PER_ENTRY_MIN, footprint);
  const logBytes = Math.ceil(LOG_BYTES_MIN + bytes / FILLED_SHARE);
  if (logBytes <= LOG_BYTES_MAX) return logBytes;
  const given = `entries=${entries}, entryBytes=${entryBytes}`;
  throw new UsageError(
    `the entries need more than 2 GiB per chain of storage units: ${given}; reduce --entries`,
  );
}

/**
 * Returns the `logBytes` for `maps` maps that each hold the point's number of keys. Each client opens
 * `views` of these maps. Throws a UsageError if the log would exceed 2 GiB, or if the log and the views
 * would exceed the free memory.
 */
export function keysLogBytes(
  { clients, keys }: Record<'clients' | 'keys', number>,
  maps: number,
  views: number,
): number {
  const neededBytes = (maps * keys * KEY_BYTES_LOG) / OBJECT_DATA_SHARE;
  const viewBytes = clients * views * keys * KEY_BYTES_VIEW;
  const logBytes = Math.ceil(Math.max(KEYS_LOG_BYTES_MIN, neededBytes));
  const allBytes = viewBytes + DEFAULT_REPLICAS * neededBytes;
  if (logBytes <= LOG_BYTES_MAX && allBytes <= freemem()) return logBytes;
  const given = `keys=${keys}, clients=${clients}`;
  const problem =
    logBytes > LOG_BYTES_MAX
      ? 'the keys need a log of more than 2 GiB'
      : `the trial needs ${Math.round(allBytes / MIB)} MiB of memory, which is more than is free`;
  throw new UsageError(`${problem}: ${given}; reduce --keys or --clients`);
}

/** A temporary folder that is removed when it is disposed of or when the process exits. */
export class TrialFolder implements Disposable {
  readonly path: string;
  readonly #remove = (): void =>
    rmSync(this.path, { recursive: true, force: true, maxRetries: REMOVE_RETRIES_MAX });

  constructor(parent: string) {
    this.path = mkdtempSync(join(parent, 'tangolog-trial-'));
    process.once('exit', this.#remove);
  }

  [Symbol.dispose](): void {
    process.removeListener('exit', this.#remove);
    this.#remove();
  }
}
