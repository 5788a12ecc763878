/**
 * A client that appends continuously. The client whose append reaches a multiple of `trimEvery` trims the
 * log, and that time counts towards the latency of the append.
 */
import { setImmediate } from 'node:timers/promises';
import type { TangoError } from '../../../index.ts';
import type { Client, ClientContext } from '../../define-workload.ts';

export interface AppendTask extends Record<'clients' | 'window' | 'batch' | 'entryBytes', number> {
  /** The number of streams that each entry belongs to. */
  readonly streams: number;
  /** With `callback`, one call makes `CALLBACK_BATCH` appends through the internal `LogClient`. */
  readonly call: string;
  readonly trimEvery: number;
  /** The number of most recent entries that trimming retains. */
  readonly retained: number;
}

/** Callback appends are timed in batches of this size, because only their throughput matters. */
export const CALLBACK_BATCH = 4096;
/** A trim spares this multiple of the appends in flight, which would be repeated if they were trimmed. */
const MARGIN_FACTOR = 4;

export async function client({ data, tango, use }: ClientContext<AppendTask>): Promise<Client> {
  const { batch, window, trimEvery, retained } = data;
  const payload = new Uint8Array(data.entryBytes).fill(1);
  const streams = Array.from({ length: data.streams }, (_, stream) => stream + 1);
  if (data.call === 'callback') {
    const { appendAll } = await import('../../harness/append-window.ts');
    const bench = use(
      await (await import('../../harness/bench-log.ts')).attachClient(tango.handle),
    );
    const plan = { count: CALLBACK_BATCH, window, payload, trimEvery, streams: [streams] };
    return { operationsPerCall: CALLBACK_BATCH, callSync: () => appendAll(bench, plan) };
  }
  const { log } = tango;
  const options = streams.length === 0 ? {} : { streams };
  const payloads = Array.from({ length: batch }, () => payload);
  const margin = Math.min(trimEvery, MARGIN_FACTOR * data.clients * window * batch);
  const counts = { retried: 0 };
  let last = 0;
  /** Returns the position to trim to after an append, or 0 if no trim is due. */
  const dueTrim = (appended: number | readonly number[]): number => {
    last = typeof appended === 'number' ? appended : appended[batch - 1];
    return last % trimEvery < batch ? Math.max(0, last - margin - retained) : 0;
  };
  /** Returns the position to trim to if the log is full, and rethrows any other error. */
  const urgentTrim = (error: unknown): number => {
    if ((error as TangoError).code !== 'ERR_LOG_FULL') throw error;
    counts.retried += batch;
    return Math.max(0, Math.max(last + 1, tango.stats().log.decidedMark) - retained);
  };
  const callSync = (): void => {
    for (;;) {
      try {
        const end = dueTrim(
          batch > 1 ? log.appendManySync(payloads, options) : log.appendSync(payload, options),
        );
        return void (end > 0 && log.trimPrefixSync(end));
      } catch (error) {
        log.trimPrefixSync(urgentTrim(error));
      }
    }
  };
  const call = async (): Promise<void> => {
    for (;;) {
      try {
        const end = dueTrim(
          await (batch > 1 ? log.appendMany(payloads, options) : log.append(payload, options)),
        );
        return void (end > 0 && (await log.trimPrefix(end)));
      } catch (error) {
        await log.trimPrefix(urgentTrim(error));
        await setImmediate();
      }
    }
  };
  return { callSync, call, counts, operationsPerCall: batch };
}
