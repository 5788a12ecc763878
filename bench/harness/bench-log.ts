/**
 * A log for experiments, and a second client of it on the calling thread whose parts are open to
 * view: completions without a promise, single requests, turns by hand.
 *
 *   calling thread ── tango.log ─────────▶ ┐
 *        └──────────── link · client ────▶ ┴ actor thread
 */

import { nominalBytes } from '../../actors/log-memory.ts';
import { APPEND_SHARE } from '../../runtime/log/append-limit.ts';
import { trimPrefix } from '../../runtime/log/chain.ts';
import type { LogClient } from '../../runtime/log/log-client.ts';
import type { OpenOptions } from '../../runtime/options/open-options.ts';
import type { Tango } from '../../runtime/tango.ts';
import { entryFootprint } from '../../shared-memory/entry-layout.ts';
import { appendAll } from './append-window.ts';
import { type AttachedLink, attachLink } from './attached-link.ts';

export const MIB = 2 ** 20;
/** Bytes of a storage unit between two trims: what a log that is trimmed behind keeps. */
const TRIM_BYTES = 4 * MIB;
/** In a small log, this part of what it holds. */
const TRIMS_PER_LOG = 8;
/** A log is filled this far by an experiment that reads: the rest is for the log's own entries. */
const FILLED_SHARE = 0.75;

export interface BenchLog extends AttachedLink {
  readonly tango: Tango;
}

/** Opens a log; dispose of it before the next one. */
export async function openBenchLog(options: OpenOptions): Promise<BenchLog> {
  // Not above: client threads import this file too, and open nothing.
  const { open } = await import('../../runtime/open.ts');
  const tango = await open(options);
  try {
    const bench = await attachLink(tango.handle);
    return {
      tango,
      link: bench.link,
      client: bench.client,
      async [Symbol.asyncDispose]() {
        await bench[Symbol.asyncDispose]();
        await tango.close();
      },
    };
  } catch (error) {
    await tango.close();
    throw error;
  }
}

/** Entries of that size that `log.append` may put into a chain. A log without a limit counts as 256 MiB. */
export function entriesMax(client: LogClient, payloadBytes: number, streams = 0): number {
  const { memory, space } = client;
  const { slots, chunks } = memory.unit(0);
  const footprint = entryFootprint(payloadBytes, streams, memory.sizes.backpointers);
  const counted = Math.max(footprint, space.footprint(payloadBytes, streams));
  const allowed = APPEND_SHARE * Math.min(slots.count, nominalBytes(memory.sizes) / counted);
  return Math.floor(Math.min(allowed, chunks.count * Math.floor(chunks.chunkBytes / footprint)));
}

/** Appends after which a load that runs for ever trims what is decided. */
export function entriesPerTrim(client: LogClient, payloadBytes: number, streams = 0): number {
  const footprint = entryFootprint(payloadBytes, streams, client.memory.sizes.backpointers);
  const most = entriesMax(client, payloadBytes, streams) / TRIMS_PER_LOG;
  return Math.max(1, Math.floor(Math.min(most, TRIM_BYTES / footprint)));
}

/** Trims all there is, written or not. Blocks. */
export function trimEverything({ client, link }: AttachedLink): void {
  link.runSync(trimPrefix(client, client.memory.sequencer.tail()));
}

/** For the plan of appends, of which each belongs to the next one of these. */
export function inTurn(streams: readonly number[]): number[][] {
  return streams.length === 0 ? [[]] : streams.map((stream) => [stream]);
}

/**
 * Fills an empty log to three quarters with entries of `payloadBytes`, at most `limit`, and returns
 * how many there are. Positions 0 … n - 1 are complete, entries of the log's own among them. Entry
 * number i belongs to `streams[i % streams.length]`, to none when there are none. Blocks.
 */
export function fillLog(
  bench: AttachedLink,
  payloadBytes: number,
  limit = Number.POSITIVE_INFINITY,
  streams: readonly number[] = [],
): number {
  const most = entriesMax(bench.client, payloadBytes, Math.min(1, streams.length));
  const count = Math.floor(Math.min(limit, most * FILLED_SHARE));
  const payload = new Uint8Array(payloadBytes).fill(1);
  appendAll(bench, { count, window: 256, payload, streams: inTurn(streams) });
  return count;
}
