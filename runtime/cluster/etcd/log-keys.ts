/** The keys of a log in etcd, and the encoding of their values. See runtime/cluster/README.md. */
import { limitOf, nominalBytes } from '../../../actors/log-memory.ts';
import type { Position } from '../../log/log-entry.ts';
import type { ClusterShape } from '../cluster-log.ts';

/** The version of the keys and their values, as described in runtime/cluster/README.md. */
export const FORMAT = 5;

/** Where the log in etcd begins. Each trim advances the base. */
export interface Base {
  /** The revision of the last trimmed batch, or 0 if nothing has been trimmed. */
  readonly revision: number;
  /** The position at which the log begins: one past the last trimmed entry. */
  readonly position: Position;
  /** The number of batches that have been trimmed. */
  readonly batches: number;
}

export const FIRST_BASE: Base = { revision: 0, position: 0, batches: 0 };

/** The stored form of Base. `format` stops processes of earlier formats, and is absent before format 3. */
export interface BaseJson extends Base {
  readonly format?: number;
}

export const BASE_FIELDS: readonly string[] = [...Object.keys(FIRST_BASE), 'format'];

export interface Meta extends ClusterShape {
  readonly format: number;
}

/**
 * The stored form of Meta. JSON cannot represent Infinity, so `logBytes` is always finite, and `hasLimit`
 * says whether it is a limit.
 */
interface MetaJson extends Partial<Meta> {
  readonly hasLimit?: boolean;
}

/** The sizes of a log whose `meta` omits them. They are part of the format, and must never change. */
const DEFAULT_SIZES = {
  entryBytesMax: 2 ** 16,
  logBytes: 2 ** 28,
  backpointers: 4,
  chains: 1,
} as const;

/** The key of a batch, and the entry count and size that are encoded in the key. */
export interface BatchKey {
  readonly key: string;
  readonly entries: number;
  readonly bytes: number;
}

interface KeyRange {
  readonly key: string;
  readonly rangeEnd: string;
}

export class LogKeys {
  readonly prefix: string;
  readonly meta: string;
  readonly processCounter: string;
  /** Exists only while a log is being copied to this prefix. */
  readonly copy: string;
  /** The name of the log that a migration has copied to this prefix. */
  readonly origin: string;
  /** Put with every batch, so its etcd version is the number of batches ever appended. */
  readonly head: string;
  /** A copy of `meta` within the watched keys, written whenever the limit is raised. */
  readonly limit: string;
  readonly base: string;
  /** The base key of format 1. Processes of that format stop following the log once the key is deleted. */
  readonly baseOfFormat1: string;
  /** Every key under the prefix. */
  readonly all: KeyRange;
  /** The keys that the watcher watches. */
  readonly watched: KeyRange;
  readonly batches: KeyRange;
  readonly liveKeys: KeyRange;
  readonly #log: string;

  constructor(prefix: string) {
    this.prefix = prefix;
    this.#log = `${prefix}/log/`;
    this.meta = `${prefix}/meta`;
    this.processCounter = `${prefix}/lives`;
    this.copy = `${prefix}/copy`;
    this.origin = `${prefix}/origin`;
    this.head = `${this.#log}head`;
    this.limit = `${this.#log}limit`;
    this.base = `${this.#log}begin`;
    this.baseOfFormat1 = `${this.#log}base`;
    // Range ends are exclusive. In ASCII, '0' follows '/', and ':' follows '9'.
    this.all = { key: `${prefix}/`, rangeEnd: `${prefix}0` };
    this.watched = { key: this.#log, rangeEnd: `${prefix}/log0` };
    this.batches = { key: `${this.#log}0`, rangeEnd: `${this.#log}:` };
    this.liveKeys = { key: `${this.#log}live/`, rangeEnd: `${this.#log}live0` };
  }

  /**
   * Returns the key of a batch. It is unique because `writerId` identifies an Appender (or is 0 for a
   * migration), and `number` counts that writer's batches.
   */
  batch(writerId: number, number: number, entries: number, bytes: number): string {
    return `${this.#log}${writerId}.${number}.${entries}.${bytes}`;
  }

  live(process: number): string {
    return `${this.liveKeys.key}${process}`;
  }

  batchOf(key: string): BatchKey | undefined {
    const found = /^\d+\.\d+\.(\d+)\.(\d+)$/.exec(key.slice(this.#log.length));
    if (found === null) return undefined;
    const [entries, bytes] = found.slice(1).map(Number);
    return { key, entries, bytes };
  }

  /** Returns the process number in a `live` key, or undefined for any other key. */
  processOf(key: string): number | undefined {
    if (!key.startsWith(this.liveKeys.key)) return undefined;
    return Number(key.slice(this.liveKeys.key.length));
  }
}

function toValue(content: BaseJson | MetaJson): Buffer {
  return Buffer.from(JSON.stringify(content));
}

export function fromValue<T extends BaseJson | MetaJson>(value: Uint8Array): T {
  return JSON.parse(Buffer.from(value).toString()) as T;
}

export function encodeBase({ revision, position, batches }: Base): Buffer {
  return toValue({ revision, position, batches, format: FORMAT });
}

export function encodeMeta(meta: Meta): Buffer {
  return toValue({
    ...meta,
    logBytes: nominalBytes(meta),
    hasLimit: Number.isFinite(meta.logBytes),
  });
}

/** Decodes `meta`. Returns undefined if the value was not written by tangolog. */
export function decodeMeta(value: Uint8Array): Meta | undefined {
  let stored: MetaJson;
  try {
    stored = fromValue<MetaJson>(value);
  } catch {
    return undefined;
  }
  const known = { ...DEFAULT_SIZES, ...stored };
  const { format, hasLimit, ...shape } = known;
  if (format === undefined || !Number.isInteger(format)) return undefined;
  return { format, ...shape, logBytes: limitOf(known) };
}
