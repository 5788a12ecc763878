/**
 * What a service asks of Redis and BullMQ, by their own commands, beside tangolog. One thread makes
 * the calls and does the jobs; Redis is a process of its own behind a local socket. The store `redis` of the
 * workloads is something else: a log in a stream, with a view in each client.
 */
import { tmpdir } from 'node:os';
import { open } from '../../../index.ts';
import type { Experiment } from '../../harness/experiment.ts';
import { measureRate, rateResult } from '../../harness/measure.ts';
import { callFor } from '../../harness/timed-calls.ts';
import { loadPeer } from '../../stores/peer-packages.ts';
import { findRedis, RedisServer } from '../../stores/redis-server.ts';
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

/** `job` adds one, and resolves when a worker runs it. A worker finishes one before it takes the next. */
type Side = Record<(typeof CALLS)[number], (n: number) => unknown> & AsyncDisposable;

export const experiment: Experiment<typeof parameters> = {
  name: 'redis',
  title: 'Beside Redis and BullMQ',
  description: 'Gets, sets, increments and empty jobs of one thread, in memory and on disk.',
  parameters,
  async run({ windows, roundMs: ms, ...rounds }, report) {
    const found = findRedis(['ioredis', 'bullmq']);
    if ('missing' in found) report.note(`Redis is left out: ${found.missing}.`);
    for (const disk of [false, true]) {
      for (const window of windows) {
        using folder = new TrialFolder(tmpdir());
        await using own = await inTangolog(disk ? folder.path : undefined, window);
        await using server =
          'program' in found ? await RedisServer.start(found.program, disk) : undefined;
        await using peer = server && inRedis(server.socket, window);
        for (const side of [own, peer])
          await Promise.all(Array.from({ length: KEYS }, (_, n) => side?.set(n)));
        for (const name of CALLS) {
          if (disk && name === 'get') continue;
          const rateOf = (side: Side) =>
            measureRate(() => callFor({ ms, window }, side[name]), rounds);
          const result = rateResult(name, 'operations/s', await rateOf(own), { disk, window });
          report.add({ ...result, peers: peer ? { Redis: (await rateOf(peer)).median } : {} });
        }
      }
    }
    report.note('Every call is awaited. On disk, both sides sync before they answer.');
  },
};

/** Connects the caller that adds a job with the worker that runs it. */
function jobsBy(add: (n: number) => Promise<unknown>) {
  const waiting = new Map<number, () => void>();
  return {
    job: (n: number) => Promise.all([new Promise<void>((ran) => waiting.set(n, ran)), add(n)]),
    async run({ data }: { readonly data: number }): Promise<void> {
      waiting.get(data)?.();
      waiting.delete(data);
    },
  };
}

async function inTangolog(directory: string | undefined, concurrency: number): Promise<Side> {
  const tango = await open({ directory });
  const values = await tango.map<string, string>('values');
  const counts = await tango.map<string, number>('counts');
  const jobs = await tango.jobs<number>('jobs');
  const { job, run } = jobsBy((n) => jobs.add(n));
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

/** A class of a package without types here, as far as it is used. */
type ClassWith<Method extends string> = new (
  ...all: unknown[]
) => Record<Method, (...all: unknown[]) => Promise<unknown>>;

function inRedis(socket: string, concurrency: number): Side {
  const { Redis } = loadPeer('ioredis') as { Redis: ClassWith<'get' | 'set' | 'incr' | 'quit'> };
  const { Queue, Worker } = loadPeer('bullmq') as {
    Queue: ClassWith<'add'>;
    Worker: ClassWith<'close'>;
  };
  const redis = new Redis(socket, { enableAutoPipelining: concurrency > 1 });
  const connection = new Redis(socket, { maxRetriesPerRequest: null });
  const queue = new Queue('jobs', { connection });
  const { job, run } = jobsBy((n) => queue.add('job', n, { removeOnComplete: true }));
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
