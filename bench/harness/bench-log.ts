/**
 * Attaches to a log below the public API, with a second client on the calling thread. Its internals are
 * exposed, so the caller can use callbacks, send single requests and block until they complete.
 *
 *   calling thread ── tango.log ─────────▶ ┐
 *        └──────────── host · client ────▶ ┴ actor thread
 */

import { LogMemory, nominalBytes } from '../../actors/log-memory.ts';
import { Attachment } from '../../actors/registrar.ts';
import { APPEND_SHARE } from '../../runtime/log/append-limit.ts';
import { ClientHost } from '../../runtime/log/client-host.ts';
import type { LinkKind } from '../../runtime/log/client-options.ts';
import type { LogClient } from '../../runtime/log/log-client.ts';
import { trimPrefix } from '../../runtime/log/trims.ts';
import type { OpenOptions } from '../../runtime/options/open-options.ts';
import { repair } from '../../runtime/recovery/repair.ts';
import type { Tango } from '../../runtime/tango.ts';
import type { TangoHandle } from '../../runtime/tango-handle.ts';
import { entryFootprint } from '../../shared-memory/entry-layout.ts';
import { Flight } from '../../shared-memory/flight.ts';
import { appendAll } from './append-window.ts';

export const MIB = 2 ** 20;
/** The bytes per storage unit that a continuously trimmed log accumulates between two trims. */
const TRIM_BYTES = 4 * MIB;
/** A small log is trimmed more often: whenever 1/TRIMS_PER_LOG of its capacity has been appended. */
const TRIMS_PER_LOG = 8;
/**
 * The largest fraction of a log that `fillLog` fills. The rest is headroom for internal entries, such as
 * the checkpoints of the sequencer's stream state.
 */
const FILLED_SHARE = 0.75;

/** How long disposal waits for operations that are still in flight. */
const DRAIN_MS_MAX = 5000;

/**
 * A log client with its internals exposed. The caller can use callbacks instead of promises, and can call
 * `host.drive()`, which blocks and processes replies until a condition holds.
 */
export interface AttachedClient extends AsyncDisposable {
  readonly host: ClientHost;
  readonly client: LogClient;
}

/** Attaches the calling thread as `attach` does, but returns the host and the client instead of a `Tango`. */
export async function attachClient(
  handle: TangoHandle,
  kind: LinkKind = handle.link,
): Promise<AttachedClient> {
  const memory = new LogMemory(handle.buffers);
  const attachment = await Attachment.register(handle.registrar, memory.threads, () => {});
  const { thread, incarnation } = attachment.registration;
  const { times } = handle;
  const flight = new Flight(memory.threads, thread);
  const host = new ClientHost({ memory, kind, flight, thread, incarnation, times, repair });
  return {
    host,
    client: host.client,
    async [Symbol.asyncDispose]() {
      await host.drained(DRAIN_MS_MAX);
      host.leave();
      await attachment.leave();
    },
  };
}

export interface BenchLog extends AttachedClient {
  readonly tango: Tango;
}

/** Opens a log. Dispose of it before opening the next one. */
export async function openBenchLog(options: OpenOptions): Promise<BenchLog> {
  // Imported lazily, because client threads also import this file and never open a log.
  const { open } = await import('../../runtime/open.ts');
  const tango = await open(options);
  const bench = await attachClient(tango.handle).catch((error) =>
    tango.close().then(() => Promise.reject(error)),
  );
  const close = () => Promise.resolve(bench[Symbol.asyncDispose]()).then(() => tango.close());
  return { ...bench, tango, [Symbol.asyncDispose]: close };
}

/**
 * Returns how many entries `log.append` can put into one chain, if each has this payload size and belongs
 * to `streams` streams. A log without a size limit is treated as 256 MiB.
 */
export function entriesMax(client: LogClient, payloadBytes: number, streams = 0): number {
  const { memory, space } = client;
  const { slots, chunks } = memory.unit(0);
  const footprint = entryFootprint(payloadBytes, streams, memory.sizes.backpointers);
  const countedBytes = Math.max(footprint, space.footprint(payloadBytes, streams));
  const allowedEntries =
    APPEND_SHARE * Math.min(slots.count, nominalBytes(memory.sizes) / countedBytes);
  return Math.floor(
    Math.min(allowedEntries, chunks.count * Math.floor(chunks.chunkBytes / footprint)),
  );
}

/** Returns the number of appends after which a continuous load should trim the decided prefix. */
export function entriesPerTrim(client: LogClient, payloadBytes: number, streams = 0): number {
  const footprint = entryFootprint(payloadBytes, streams, client.memory.sizes.backpointers);
  const entriesPerPart = entriesMax(client, payloadBytes, streams) / TRIMS_PER_LOG;
  return Math.max(1, Math.floor(Math.min(entriesPerPart, TRIM_BYTES / footprint)));
}

/** Trims all positions up to the tail, whether they are written or not. Blocks. */
export function trimEverything({ client, host }: AttachedClient): void {
  host.runSync(trimPrefix(client, client.memory.sequencer.tail()));
}

/** Returns a value for `AppendPlan.streams` that assigns appends to the streams round-robin. */
export function roundRobin(streams: readonly number[]): number[][] {
  return streams.length === 0 ? [[]] : streams.map((stream) => [stream]);
}

/**
 * Appends `limit` entries to an empty log, but at most three quarters of `entriesMax`, and returns their
 * number. Blocks. Append i belongs to `streams[i % streams.length]`, or to no stream if `streams` is empty.
 * Internal entries may be interleaved, so append i is not always at position i.
 */
export function fillLog(
  bench: AttachedClient,
  payloadBytes: number,
  limit = Number.POSITIVE_INFINITY,
  streams: readonly number[] = [],
): number {
  const capacity = entriesMax(bench.client, payloadBytes, Math.min(1, streams.length));
  const count = Math.floor(Math.min(limit, capacity * FILLED_SHARE));
  const payload = new Uint8Array(payloadBytes).fill(1);
  appendAll(bench, { count, window: 256, payload, streams: roundRobin(streams) });
  return count;
}
