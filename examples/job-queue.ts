/**
 * A job queue whose workers may die. A worker finishes a job in the transaction that stores its result, so
 * each result is stored exactly once. Other workers retry the jobs of a dead worker, so the computation
 * itself may run more than once.
 *
 * If you pass a directory, you can also kill the whole program. It resumes when you start it again.
 */
import { isMainThread, Worker, workerData } from 'node:worker_threads';
import { attach, open, type TangoHandle } from '../index.ts';

const JOBS = 300;
const [, , directory] = process.argv;
const WORKERS = 3;

async function work(handle: TangoHandle): Promise<void> {
  await using tango = await attach(handle);
  const sums = await tango.jobs<number>('sums');
  const results = await tango.map<number, number>('results');
  // work() resolves when the log is closed.
  await sums.work(async (job) => {
    const result = sumOfDivisors(job.data);
    await tango.transact(() => {
      results.setSync(job.data, result);
      job.finishSync();
    });
  });
}

function sumOfDivisors(n: number): number {
  let sum = 0;
  for (let i = 1; i <= n; i++) if (n % i === 0) sum += i;
  return sum;
}

async function main(): Promise<void> {
  await using tango = await open(directory ? { directory } : {});
  const sums = await tango.jobs<number>('sums');
  const results = await tango.map<number, number>('results');
  const isNew = sums.stats().waiting + results.size === 0;
  const numbers = Array.from({ length: JOBS }, (_, i) => 100_000 + i);
  if (isNew) await Promise.all(numbers.map((n) => sums.add(n, { backoffMs: 1 })));

  const workers = Array.from({ length: WORKERS }, () => start(tango.handle));
  await tango.until(() => results.size >= JOBS / 3);
  console.log(`killing a worker with ${results.size} of ${JOBS} jobs done`);
  await workers[0].terminate();

  await tango.until(() => results.size === JOBS);
  const correct = [...results].filter(([n, sum]) => sum === sumOfDivisors(n)).length;
  const { waiting, running } = sums.stats();
  console.log(`${correct} of ${JOBS} jobs done once each, ${waiting + running} left`);

  await Promise.all(workers.map((worker) => worker.terminate()));
}

function start(handle: TangoHandle): Worker {
  return new Worker(new URL(import.meta.url), { workerData: handle });
}

if (isMainThread) void main();
else void work(workerData as TangoHandle);
