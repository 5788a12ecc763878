/**
 * The entry file of a client's thread or process. It answers each request with one reply:
 *
 *   open ──▶ load, load … ──▶ close
 */
import { parentPort } from 'node:worker_threads';
import type { OpenOptions, Tango, TangoHandle } from '../../index.ts';
import type { Client } from '../define-workload.ts';
import { processMs } from '../harness/service-gaps.ts';
import { type Counts, difference, statsOf } from './evidence.ts';
import { isBlocking, paceOf, type RateShare, runLoad, ThreadTime } from './load.ts';
import { LoadRecord, type RecordPlan, watchFailures } from './load-record.ts';
import { explain, type Failure, failureOf, Resources } from './module-calls.ts';
import type { TrialPlan } from './trial-plan.ts';

export interface OpenRequest extends Pick<TrialPlan, 'url' | 'knobs'> {
  readonly index: number;
  readonly data: unknown;
  /** A thread attaches with a handle, and a process opens the directory with the options. */
  readonly log: { readonly handle: TangoHandle } | { readonly options: OpenOptions } | undefined;
  readonly plan: RecordPlan;
  /** The buffer of a thread's `LoadRecord`. A process sends a copy of its record after each load. */
  readonly buffer?: SharedArrayBuffer | undefined;
}

export interface LoadRequest {
  /** The start of the load on the clock of `processMs()`. If absent, the load starts immediately. */
  readonly startMs?: number;
  /** When the killed predecessor of this client died. A paced client schedules its calls from then on. */
  readonly beginMs?: number;
  readonly ms: number;
  readonly window: number;
  /** The client's share of the target rate. If absent, the client runs at full speed. */
  readonly share?: RateShare | undefined;
  readonly calls?: number | undefined;
  /** For a warm-up: the number of equal parts of the load for which the answer has a rate. */
  readonly samples?: number;
  /** If true, the work of `ClientContext.untimed` counts towards `ms`. The rates still exclude it. */
  readonly includesUntimed?: boolean;
}

export type LoadAnswer = Awaited<ReturnType<typeof load>>;
export type ClientRequest = { open: OpenRequest } | { load: LoadRequest } | { close: true };
export type ClientReply = { readonly answer: LoadAnswer | undefined } | Failure;

/** Long enough for a wait to use both a timer and `setImmediate`. */
const FIRST_WAIT_MS = 5;

const time = new ThreadTime();
const resources = new Resources();
let url = import.meta.url;
let client: Client;
let record: LoadRecord;

// Only `TrialClient` passes this argument.
if (process.argv[2] === 'client') {
  const reply = (one: ClientReply) =>
    parentPort ? parentPort.postMessage(one) : process.send?.(one);
  const fail = (step: string) => (error: unknown) => reply(failureOf(explain(step, error, url)));
  process.on('uncaughtException', fail('a background task'));
  process.once('disconnect', () => process.exit());
  (parentPort ?? process).on('message', (request: ClientRequest) => {
    const send = (answer: unknown) => reply({ answer: answer as LoadAnswer | undefined });
    if ('open' in request) open(request.open).then(send, fail('client'));
    else if ('load' in request) load(request.load).then(send, fail('an operation'));
    else resources.close().then(send, fail('closing a client'));
  });
}

async function open({ log, plan, buffer, ...request }: OpenRequest): Promise<void> {
  // A thread's first wait changes the shape of Node's timers, and V8 discards the code that uses them.
  // That must happen BEFORE the warm-up, not when the measurement waits for its start.
  await time.wait(time.now() + FIRST_WAIT_MS, false);
  url = request.url;
  record = new LoadRecord(plan, buffer);
  const { use } = resources;
  let tango: Tango | undefined;
  if (log !== undefined) {
    // Imported here, so that the library does not count towards the RSS of a peer's processes.
    const library = await import('../../index.ts');
    tango = use(await ('handle' in log ? library.attach(log.handle) : library.open(log.options)));
  }
  const module = await import(url);
  const owner = typeof module.default?.client === 'function' ? module.default : module;
  const { knobs, index, data } = request;
  const untimed = <T>(work: () => T): T => time.runUntimed(work);
  const opened = await owner.client({ knobs, index, data, tango, use, untimed });
  client = checkClient(typeof opened === 'function' ? { call: opened } : opened);
  const callSync = knobs.call === 'promise' && client.call ? undefined : client.callSync;
  client = { ...client, callSync, tango: client.tango ?? tango };
}

function checkClient(opened: Client | undefined): Client {
  const calls = [opened?.call, opened?.callSync].filter((call) => call !== undefined);
  if (!opened || calls.length === 0 || calls.some((call) => typeof call !== 'function')) {
    throw new Error('it must return a function, or an object with the function call or callSync');
  }
  const fields = ['call', 'callSync', 'operationsPerCall', 'counts', 'tango'];
  const unknown = Object.keys(opened).find((name) => !fields.includes(name));
  if (unknown)
    throw new Error(`its result has no field ${unknown}: choose from ${fields.join(', ')}`);
  const { operationsPerCall: count = 1 } = opened;
  if (Number.isInteger(count) && count > 0) return opened;
  throw new Error(`operationsPerCall must be a positive integer: operationsPerCall=${count}`);
}

async function load({ ms, window, share, calls, samples, ...request }: LoadRequest) {
  const { counts = {}, tango } = client;
  for (const name of Object.keys(counts)) counts[name] = 0;
  watchFailures(counts, record, window > 1);
  const before = statsOf(tango);
  const { includesUntimed = false } = request;
  time.includeUntimed(includesUntimed);
  // Convert the request's times from the machine's clock to this thread's clock.
  const offsetMs = processMs() - time.now();
  const startMs = request.startMs === undefined ? time.now() : request.startMs - offsetMs;
  const beginMs = request.beginMs === undefined ? startMs : request.beginMs - offsetMs;
  const pace = share && paceOf(share, beginMs, client.operationsPerCall);
  const untimedBeforeMs = time.untimedMs;
  record.begin(startMs, samples && ms / samples);
  await time.wait(startMs, false);
  await runLoad(client, { endMs: startMs + ms, window, pace, calls }, record, time);
  const elapsedMs = time.now() - startMs;
  // A paced load ends early, after its last scheduled call.
  const loadMs = Math.max(ms, elapsedMs);
  const timedShare = includesUntimed ? 1 - (time.untimedMs - untimedBeforeMs) / loadMs : 1;
  return {
    elapsedMs,
    rates: samples ? record.rates(samples, loadMs).map((rate) => rate / timedShare) : [],
    counts: counts as Counts,
    stats: difference(statsOf(tango), before),
    isBlocking: isBlocking(client, window),
    rssBytes: process.memoryUsage.rss(),
    record: parentPort ? undefined : new Uint8Array(record.buffer).slice(),
  };
}
