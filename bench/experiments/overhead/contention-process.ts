/**
 * A program in which new threads increment the same key in transactions, without a warm-up. Its argument is
 * `[StoreOptions, ContentionTask]` as JSON, and it prints `Metrics` as JSON. It is also the threads' entry
 * file.
 */
import { isMainThread, workerData } from 'node:worker_threads';
import { callForSync } from '../../harness/measure.ts';
import { RoundThreads, serveRequests } from '../../harness/threads.ts';
import { type Metrics, openerOf, type StoreOptions } from '../objects/contenders.ts';

export interface ContentionTask {
  readonly threads: number;
  readonly ms: number;
}

const KEY = 'counter';
/** Retry almost without limit, as the other stores wait for their write lock. */
const MANY_RETRIES = { retries: 1_000_000 };

async function measure(options: StoreOptions, { threads, ms }: ContentionTask): Promise<Metrics> {
  await using store = await (await openerOf(options, false))();
  store.blocking.put(KEY, 0);
  const data = Array(threads).fill({ ...options, handle: store.tango?.handle });
  await using group = await RoundThreads.start<number>(new URL(import.meta.url), data);
  const counts = await group.ask(data.map(() => ms));
  const [succeeded, value] = [counts.reduce((sum, count) => sum + count), store.blocking.get(KEY)];
  if (value !== succeeded) throw new Error(`updates were lost: sum=${value}, updates=${succeeded}`);
  return { succeeded, rate: (1000 * succeeded) / ms };
}

/** Opens the store in a thread. A request is a duration, and its answer is the number of transactions. */
async function openClient(options: StoreOptions) {
  const store = await (await openerOf(options, false))();
  const { blocking: map, tango, transact } = store;
  const increment = () => void map.put(KEY, (map.get(KEY) as number) + 1);
  const call = () => (tango ? tango.transactSync(increment, MANY_RETRIES) : transact(increment));
  return { ...store, run: (ms: number) => callForSync({ ms }, call) };
}

if (isMainThread) {
  const [options, task] = JSON.parse(process.argv[2]);
  void measure(options, task).then((metrics) => console.log(JSON.stringify(metrics)));
} else void serveRequests(() => openClient(workerData));
