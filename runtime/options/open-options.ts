/** What `open` accepts, with defaults and checks. */
import { availableParallelism } from 'node:os';
import { REPLICAS_MAX } from '../../actors/config.ts';
import { footprintMax, type LogSizes, nominalBytes } from '../../actors/log-memory.ts';
import { ACTOR_THREADS_MAX, actorThreadsFor } from '../../actors/placement.ts';
import { checkInteger, checkKeys, checkSignal, invalid } from '../../common/arguments.ts';
import { TangoError } from '../../common/tango-error.ts';
import { BACKPOINTERS_MAX, BACKPOINTERS_MIN } from '../../shared-memory/sequencer-layout.ts';
import { fitsUnit, UNIT_BYTES_MAX, UNIT_BYTES_MIN } from '../../shared-memory/unit-memory.ts';
import { alignUp } from '../../shared-memory/words.ts';
import type { EtcdOptions } from '../cluster/etcd/etcd-options.ts';
import { DEFAULT_TIMES, type LinkKind } from '../log/client-options.ts';
import { checkDurability, type Durability } from '../log/durability.ts';

export interface OpenOptions {
  /**
   * How this thread, and the threads that attach, reach sequencer and storage units. 'direct'
   * (default): the calling thread takes their steps itself, on shared memory. 'mailbox': their actors
   * are asked, by message. Threads of both kinds may use one log: `attach(handle, { link })`.
   */
  readonly link?: LinkKind | undefined;
  /**
   * False: no sequencer; appends probe for the next free position, slower, and streams are not
   * available. Default true.
   */
  readonly sequencer?: boolean | undefined;
  /** Storage units, 1 … 64; default 2; a multiple of `replicas`. */
  readonly storageUnits?: number | undefined;
  /** Chain length, 1 … 8; default 2. */
  readonly replicas?: number | undefined;
  /**
   * Memory for this many further storage units, 0 … 64, for replacement and growth; default: as many
   * as `storageUnits`. Touched as it is used.
   */
  readonly spareUnits?: number | undefined;
  /**
   * Threads for sequencer and storage units, 1 … 64; default: one on up to four cores, then a quarter
   * of the cores. One more is the housekeeper's.
   */
  readonly actorThreads?: number | undefined;
  /**
   * Limits the size of the log, for each chain of storage units: 64 KiB … 2 GiB, or Infinity. By default only
   * the disk limits a store, and a log in memory grows up to 2 GiB. The data of all objects may take 45 % of
   * the limit. Beyond that, a change that adds data is refused with ERR_LOG_FULL; deletions always go
   * through.
   */
  readonly logBytes?: number | undefined;
  /**
   * How many bytes of changes the log keeps for `at()`, feeds and `log.read`: 0 or more, or Infinity.
   * Default: 112 MiB, or 7/16 of `logBytes`. If you set it, the log also keeps what open feeds and snapshots
   * need. History gives way when the log reaches its limit or the disk fills up. Needs `compaction`.
   */
  readonly historyBytes?: number | undefined;
  /** Bytes of the largest payload, 1 … 64 MiB; default 64 KiB. */
  readonly entryBytesMax?: number | undefined;
  /** Threads attached at once, the owner included, 1 … 1024; default: four for each core, at least 256. */
  readonly attachMax?: number | undefined;
  /** Age at which an unwritten position is filled, 1 … 3,600,000 milliseconds; default 100. */
  readonly holeFillMs?: number | undefined;
  /**
   * Locks and ephemeral nodes of a thread are freed when its event loop has been blocked for this long,
   * 100 … 3,600,000 milliseconds; default 10,000. When the thread closes the log or dies, they are
   * freed immediately.
   */
  readonly sessionTimeoutMs?: number | undefined;
  /** K: backpointers per stream and entry, 4 … 16, a multiple of 4; default 4. */
  readonly backpointers?: number | undefined;
  /**
   * Whether the log writes checkpoints and trims itself; default true. With false, `checkpoint` and `forget`
   * are up to you. Entries of `log.append` are trimmed with the rest, and a log without objects is left
   * alone. `trigger`, above 0 and below 1, sets the default of `historyBytes` as a share of `logBytes` (or of
   * 256 MiB), between 1/4 and 7/16.
   */
  readonly compaction?: boolean | { readonly trigger?: number | undefined } | undefined;
  /**
   * Keeps the log in this directory: what was acknowledged is there again after the process, or the machine,
   * has died. Made if there is none; one process at a time (ERR_LOCKED). Sizes that are not given are those
   * with which the store was made.
   */
  readonly directory?: string | undefined;
  /**
   * With `directory`. 'commit' (default): calls return, or resolve, once the disk has the result. 'later':
   * no call waits for the disk, which follows within a tenth of a second; `flush()` waits for it.
   */
  readonly durability?: Durability | undefined;
  /**
   * Shares the log with other processes, on this machine or others, by an etcd cluster
   * (docs/operations/etcd.md): what is acknowledged has been kept by most of its members. With `directory` a
   * store that is there moves to the cluster, once. `logBytes` and `entryBytesMax` are the same in all
   * processes; by default those of the first one. `sessionTimeoutMs` is at least 1000: a process that has
   * been dead or cut off for as long loses its locks.
   */
  readonly etcd?: EtcdOptions | undefined;
  /**
   * Aborting during startup cancels `open()` with ERR_ABORTED, and nothing is changed. With `etcd` it has no
   * effect once this call has created, upgraded or moved the log there.
   */
  readonly signal?: AbortSignal | undefined;
}

/** Checked options with every default filled in. */
export interface LogOptions extends LogSizes {
  readonly holeFillMs: number;
  readonly sessionTimeoutMs: number;
  readonly link: LinkKind;
  readonly sequencer: boolean;
  /** 0: no compaction. */
  readonly compactAt: number;
  readonly directory: string | undefined;
  readonly durability: Durability;
  readonly etcd: EtcdOptions | undefined;
}

const KIB = 1024;
const MIB = 1024 * KIB;
/** The default of `compaction.trigger`. */
const COMPACT_AT = 0.5;
const MS_MAX = 3_600_000;
const ATTACH_MAX = 1024;
const ATTACH_USUAL = 256;
const ATTACH_PER_CORE = 4;
const HOUSEKEEPER_THREADS = 1;
/** The journal, or the gateway. */
const OUTSIDE_THREADS = 1;
const KEYS = (
  'link sequencer storageUnits spareUnits replicas actorThreads logBytes entryBytesMax attachMax ' +
  'historyBytes holeFillMs sessionTimeoutMs backpointers compaction directory durability etcd signal'
).split(' ');

/** Throws ERR_INVALID_ARGUMENT with the option's name, its value and the valid range. */
export function checkOpenOptions(options: OpenOptions): LogOptions {
  checkKeys('open', options, KEYS);
  checkSignal(options.signal);
  const { sequencer = true } = options;
  if (typeof sequencer !== 'boolean') throw invalid('sequencer', sequencer, 'a boolean');
  const directory = directoryOf(options);
  const { etcd } = options;
  const replicas = checkInteger('replicas', options.replicas ?? 2, 1, REPLICAS_MAX);
  const storageUnits = checkInteger('storageUnits', options.storageUnits ?? 2, 1, 64);
  if (storageUnits % replicas !== 0) {
    throw invalid('storageUnits', storageUnits, `a multiple of replicas=${replicas}`);
  }
  const { backpointers = 4 } = options;
  checkInteger('backpointers', backpointers, BACKPOINTERS_MIN, BACKPOINTERS_MAX);
  if (backpointers % 4 !== 0) throw invalid('backpointers', backpointers, 'a multiple of 4');
  const cores = availableParallelism();
  const isOutside = directory !== undefined || etcd !== undefined;
  const threads = options.actorThreads ?? actorThreadsFor(cores);
  const sessionMs = options.sessionTimeoutMs ?? DEFAULT_TIMES.sessionTimeoutMs;
  const compactAt = checkCompaction(options.compaction);
  const checked: LogOptions = {
    replicas,
    storageUnits,
    spareUnits: checkInteger('spareUnits', options.spareUnits ?? storageUnits, 0, 64),
    backpointers,
    link: checkLink(options.link),
    compactAt,
    sequencer,
    directory,
    durability: durabilityOf(options.durability, directory),
    isKept: directory !== undefined,
    hasWindow: directory !== undefined,
    etcd,
    isClustered: etcd !== undefined,
    actorThreads:
      HOUSEKEEPER_THREADS +
      (isOutside ? OUTSIDE_THREADS : 0) +
      checkInteger('actorThreads', threads, 1, ACTOR_THREADS_MAX),
    logBytes: checkBytes('logBytes', options.logBytes ?? Infinity, UNIT_BYTES_MIN, UNIT_BYTES_MAX),
    historyBytes: checkHistory(options.historyBytes ?? undefined, compactAt),
    entryBytesMax: checkInteger('entryBytesMax', options.entryBytesMax ?? 64 * 1024, 1, 64 * MIB),
    attachMax: checkInteger('attachMax', options.attachMax ?? usualThreads(cores), 1, ATTACH_MAX),
    holeFillMs: checkInteger('holeFillMs', options.holeFillMs ?? 100, 1, MS_MAX),
    sessionTimeoutMs: checkInteger('sessionTimeoutMs', sessionMs, 100, MS_MAX),
  };
  checkFit(checked);
  return checked;
}

/** More than the machine has cores. Of a thread that has not attached, no memory is touched. */
export function usualThreads(cores: number): number {
  return Math.min(ATTACH_MAX, Math.max(ATTACH_USUAL, ATTACH_PER_CORE * cores));
}

/** The directory that is named, if one is. The other options may need what is there. */
export function directoryOf(options: OpenOptions): string | undefined {
  if (typeof options !== 'object' || options === null) {
    throw invalid('options', options, 'an object');
  }
  const { directory, etcd, sequencer } = options;
  if (directory !== undefined) checkDirectory(directory);
  if (sequencer !== false || (directory === undefined && etcd === undefined)) return directory;
  throw new TangoError('ERR_UNSUPPORTED', 'a log that outlives its process needs its sequencer');
}

export function checkDirectory(directory: unknown): string {
  if (typeof directory === 'string' && directory !== '' && !directory.includes('\0')) {
    return directory;
  }
  throw invalid('directory', directory, 'the path of a directory');
}

function durabilityOf(given: unknown, directory: string | undefined): Durability {
  const durability = checkDurability(given);
  if (durability === undefined) return 'commit';
  if (directory !== undefined) return durability;
  throw invalid('durability', durability, 'used with `directory`');
}

/** 'direct' by default. */
export function checkLink(link: unknown): LinkKind {
  if (link === undefined) return 'direct';
  if (link === 'mailbox' || link === 'direct') return link;
  throw invalid('link', link, "'mailbox' or 'direct'");
}

function checkBytes(name: string, bytes: number, min: number, max: number): number {
  const isInRange = Number.isSafeInteger(bytes) && bytes >= min && bytes <= max;
  if (isInRange || bytes === Infinity) return bytes;
  throw invalid(name, bytes, `an integer from ${min} to ${max}, or Infinity`);
}

function checkHistory(bytes: number | undefined, compactAt: number): number | undefined {
  if (bytes === undefined) return undefined;
  if (compactAt > 0) return checkBytes('historyBytes', bytes, 0, Number.MAX_SAFE_INTEGER);
  throw invalid('historyBytes', bytes, 'absent with `compaction: false`, which keeps all history');
}

function checkCompaction(compaction: unknown = true): number {
  if (typeof compaction === 'boolean') return compaction ? COMPACT_AT : 0;
  if (typeof compaction !== 'object' || compaction === null) {
    throw invalid('compaction', compaction, 'a boolean or { trigger }');
  }
  checkKeys('compaction', compaction, ['trigger']);
  const { trigger = COMPACT_AT } = compaction as { trigger?: unknown };
  if (typeof trigger === 'number' && trigger > 0 && trigger < 1) return trigger;
  throw invalid('compaction.trigger', trigger, 'a number above 0 and below 1');
}

/** Two of the largest entries, their headers and the unit's own tables must fit a unit. */
function checkFit(sizes: LogOptions): void {
  const fits = (bytes: number): boolean => fitsUnit(bytes, footprintMax(sizes));
  if (fits(nominalBytes(sizes))) return;
  let enough = alignUp(Math.max(nominalBytes(sizes), 2 * footprintMax(sizes)), KIB);
  while (!fits(enough)) enough += KIB;
  const text =
    `logBytes is too small for two of the largest entries and their headers, which need ${enough} bytes: ` +
    `logBytes=${sizes.logBytes}, entryBytesMax=${sizes.entryBytesMax}`;
  throw new TangoError('ERR_INVALID_ARGUMENT', `${text}; raise logBytes, or lower entryBytesMax`);
}
