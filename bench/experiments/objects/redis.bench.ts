/**
 * Compares tangolog with Redis and BullMQ for the calls of a typical service. One thread makes the calls
 * and processes the jobs. Redis is a separate process behind a Unix socket, and each call is a native
 * command. In contrast, the `objects` workload with `--store redis` uses a Redis stream as a log, with a
 * view in each client.
 */
import { tmpdir } from 'node:os';
import { open, type Tango } from '../../../index.ts';
import { watchLog } from '../../harness/evidence.ts';
import { type Experiment, isWanted } from '../../harness/experiment.ts';
import { callFor, measureRate, rateResult } from '../../harness/measure.ts';
import { loadPeer } from '../../stores/peer-packages.ts';
import { findRedis, startRedis } from '../../stores/redis.ts';
import { TrialFolder } from '../../workloads/trial-log.ts';

const KEYS = 1000;
const VALUE = 'x'.repeat(64);
const CALLS = ['set', 'get', 'increment', 'job'] as const;

const parameters = {
  windows: { quick: [8], full: [1, 64] },
  roundMs: { quick: 5, full: 150 },
  warmUp: { quick: 0, full: 2 },
  rounds: { quick: 1, full: 3 },
} as const;

/**
 * The calls of one store. `job` adds a job and resolves when it runs. The job worker runs as many jobs
 * concurrently as there are calls in flight.
 */
type StoreCalls = Record<(typeof CALLS)[number], (n: number) => unknown> & AsyncDisposable;

export const experiment: Experiment<typeof parameters> = {
  name: 'redis',
  title: 'Comparison with Redis and BullMQ',
  description: 'Gets, sets, increments and empty jobs of one thread, in memory and on disk.',
  parameters,
  async run(values, report) {
    const { windows, roundMs: ms, ...rounds } = values;
    const found = findRedis(['ioredis', 'bullmq']);
    if ('missing' in found) report.note(`Redis was skipped: ${found.missing}.`);
    for (const disk of [false, true]) {
      for (const window of windows) {
        const names = CALLS.filter(
          (name) =>
            !(disk && name === 'get') && isWanted({ name, parameters: { disk, window } }, values),
        );
        if (names.length === 0) continue;
        using folder = new TrialFolder(tmpdir());
        const tango = await open(disk ? { directory: folder.path } : {});
        await using tangolog = await callsOn(tango, window);
        await fill(tangolog);
        for (const name of names) {
          const rateOf = (store: StoreCalls) =>
            measureRate(() => callFor({ ms, window }, store[name]), rounds);
          const workOf = watchLog(tango, 1);
          const rate = await rateOf(tangolog);
          const work = workOf(rate.operations);
          const trialOf = (program: string) => async (signal: AbortSignal) => {
            await using server = await startRedis(program, disk);
            signal.addEventListener('abort', server[Symbol.asyncDispose]);
            await using peer = openRedis(server.socket, window);
            await fill(peer);
            return await rateOf(peer);
          };
          const other =
            'program' in found && (await report.tryPeer('Redis', trialOf(found.program)));
          const peers = other ? { Redis: other.median } : {};
          report.add({ ...rateResult(name, 'operations/s', rate, { disk, window }), peers }, work);
        }
      }
    }
    report.note(
      'Every call is awaited. On disk, both stores flush a write before acknowledging it.',
    );
  },
};

async function fill(store: StoreCalls): Promise<void> {
  await Promise.all(Array.from({ length: KEYS }, (_, n) => store.set(n)));
  if ((await store.get(KEYS - 1)) !== VALUE) throw new Error('a get did not return its value');
}

/** Returns `run`, a job handler, and `job`, which adds a job and resolves once the handler has run it. */
function awaitableJobs(add: (n: number) => Promise<unknown>) {
  const waiting = new Map<number, () => void>();
  return {
    job: (n: number) => Promise.all([new Promise<void>((ran) => waiting.set(n, ran)), add(n)]),
    async run({ data }: { readonly data: number }): Promise<void> {
      waiting.get(data)?.();
      waiting.delete(data);
    },
  };
}

/** Disposing of the calls closes `tango`. */
async function callsOn(tango: Tango, concurrency: number): Promise<StoreCalls> {
  const values = await tango.map<string, string>('values');
  const counts = await tango.map<string, number>('counts');
  const jobs = await tango.jobs<number>('jobs');
  const { job, run } = awaitableJobs((n) => jobs.add(n));
  const work = jobs.work(run, { concurrency });
  return {
    set: (n) => values.set(`v${n % KEYS}`, VALUE),
    get: (n) => values.get(`v${n % KEYS}`),
    increment: (n) => counts.update(`c${n % KEYS}`, (count = 0) => count + 1),
    job,
    async [Symbol.asyncDispose]() {
      await tango.close();
      await work;
    },
  };
}

/** A minimal type for a class from an untyped package. */
type ClassWith<Method extends string> = new (
  ...args: unknown[]
) => Record<Method, (...args: unknown[]) => Promise<unknown>>;

function openRedis(socket: string, concurrency: number): StoreCalls {
  const { Redis } = loadPeer('ioredis') as { Redis: ClassWith<'get' | 'set' | 'incr' | 'quit'> };
  const { Queue, Worker } = loadPeer('bullmq') as {
    Queue: ClassWith<'add'>;
    Worker: ClassWith<'close'>;
  };
  // Without reconnects, the calls fail if the server dies.
  const redis = new Redis(socket, { enableAutoPipelining: concurrency > 1, retryStrategy: null });
  const connection = new Redis(socket, { maxRetriesPerRequest: null, retryStrategy: null });
  const queue = new Queue('jobs', { connection });
  const { job, run } = awaitableJobs((n) => queue.add('job', n, { removeOnComplete: true }));
  const worker = new Worker('jobs', run, { connection, concurrency });
  return {
    set: (n) => redis.set(`v${n % KEYS}`, VALUE),
    get: (n) => redis.get(`v${n % KEYS}`),
    increment: (n) => redis.incr(`c${n % KEYS}`),
    job,
    async [Symbol.asyncDispose]() {
      await worker.close();
      await Promise.all([redis.quit(), connection.quit()]);
    },
  };
}
