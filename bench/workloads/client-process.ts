/**
 * The entry file of a client process of the `processes` workload. It answers each request with one reply,
 * and exits when its parent disconnects:
 *
 *   open ──▶ load, load … ──▶ close
 */
import { processMs } from '../../cli/run/service-gaps.ts';
import { keysOf } from '../harness/random.ts';
import { type CountersLocation, openCounters } from '../stores/shared-counters.ts';
import type { LoadRequest } from './client-requests.ts';
import { type LoadClient, paceOf, runLoad } from './load.ts';
import { LoadRecord, type RecordPlan } from './load-record.ts';
import { ThreadTime } from './thread-time.ts';

export interface ProcessTask {
  readonly location: CountersLocation;
  readonly operation: 'update' | 'read';
  readonly keys: number;
  /** The seed for the choice of keys. */
  readonly seed: number;
}

/** `startMs` is valid in every process, because `processMs()` reads the machine's monotonic clock. */
export type ProcessLoad = Omit<LoadRequest, 'beginMs'> & RecordPlan;

export type ProcessRequest =
  | { readonly kind: 'open'; readonly task: ProcessTask }
  | { readonly kind: 'load'; readonly load: ProcessLoad }
  | { readonly kind: 'close' };

export interface LoadReport {
  /** The number of acknowledged operations, including any that completed after the end of the load. */
  readonly operations: number;
  /** The time from the start of the load until its last call completed. */
  readonly elapsedMs: number;
  /** The RSS of the process at the end of the load. */
  readonly rssBytes: number;
  /** A copy of the buffer of the `LoadRecord`. */
  readonly record: Uint8Array;
}

/** Only the reply to a load has a report. */
export type ProcessReply = { readonly report: LoadReport | undefined } | { readonly error: string };

const time = new ThreadTime();
let client: LoadClient;

// `process.send` is undefined unless `ClientProcesses` started this process.
if (process.send !== undefined) {
  const reply = (message: ProcessReply): unknown => process.send?.(message);
  process.once('disconnect', () => process.exit());
  process.on('message', (request) => {
    execute(request as ProcessRequest).then(
      (report) => reply({ report }),
      (error) => reply({ error: String(error) }),
    );
  });
}

async function execute(request: ProcessRequest): Promise<LoadReport | undefined> {
  if (request.kind === 'load') return await measure(request.load);
  if (request.kind === 'open') client = await openClient(request.task);
  else await client[Symbol.asyncDispose]();
  return undefined;
}

async function openClient({ location, operation, keys, seed }: ProcessTask): Promise<LoadClient> {
  const counters = await openCounters(location);
  const nextKey = keysOf('uniform', keys, seed);
  const read = (): void => {
    const key = nextKey();
    if (counters.get(key) === undefined) throw new Error(`a key is missing: key=${key}`);
  };
  return {
    callSync: operation === 'read' ? read : () => void counters.incrementSync(nextKey()),
    call: operation === 'read' ? undefined : () => counters.increment(nextKey()),
    [Symbol.asyncDispose]: () => counters[Symbol.asyncDispose](),
  };
}

async function measure(load: ProcessLoad): Promise<LoadReport> {
  const { ms, window, share } = load;
  const record = new LoadRecord(load);
  const startMs = time.now() + (load.startMs === undefined ? 0 : load.startMs - processMs());
  record.begin(startMs);
  await time.wait(startMs, false);
  const pace = share && paceOf(share, startMs);
  await runLoad(client, { endMs: startMs + ms, window, pace }, record, time);
  return {
    operations: record.operations,
    elapsedMs: time.now() - startMs,
    rssBytes: process.memoryUsage.rss(),
    record: new Uint8Array(record.buffer).slice(),
  };
}
