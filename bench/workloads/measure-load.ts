/** Runs the load of one trial: starts the clients, warms them up, measures them and closes them. */
import { processMs } from '../../cli/run/service-gaps.ts';
import type { Trial } from '../sweep/trial.ts';
import type { LoadRequest } from './client-requests.ts';
import type { ClientTask } from './client-tasks.ts';
import { ClientThreads } from './client-threads.ts';
import { emptyTotals, type LoadTotals } from './load-record.ts';

/**
 * The default warm-up runs rounds of `roundMs` until every client has completed `operations` operations,
 * but at most `rounds` rounds.
 *
 * The median time of a call falls to a tenth within a thread's first 10,000 to 20,000 calls and is stable
 * afterwards, because V8 has then optimized the code (measured with appendSync, setSync and transactSync in
 * memory). On an idle machine, these calls need only one round. A slow store may not reach the count in ten
 * rounds, but its speed hardly depends on V8's optimization.
 */
const WARM_UP = { operations: 20_000, roundMs: 300, rounds: 10 } as const;
/**
 * If the trial has a target rate, a paced load of this length follows the full-speed warm-up, so that
 * leftover background work can finish.
 */
const SETTLE_MS = 100;
/** The load starts this long after it is requested, so that all clients can start together. */
const START_DELAY_MS = 5;
export const TENTH_OF_SECOND_MS = 100;

export interface LoadSetup {
  readonly trial: Trial;
  /** One task per client. Each client is ready before the next one starts. */
  readonly tasks: readonly ClientTask[];
  /** How many clients share the target rate, including any that join. Defaults to `tasks.length`. */
  readonly clients?: number;
  readonly window: number;
  /** The duration of the warm-up. For the default, see `WARM_UP`. */
  readonly warmUpMs?: number | undefined;
  /** The length of the intervals in which operations are counted. Defaults to a tenth of a second. */
  readonly intervalMs?: number;
  /** Runs between the warm-up and the load. */
  readonly prepare?: (threads: ClientThreads) => Promise<void>;
  /** Runs concurrently with the load, which starts at `startMs` on the process's clock. */
  readonly duringLoad?: (threads: ClientThreads, startMs: number) => Promise<void>;
}

/** The combined measurements of all clients. */
export interface Measured extends LoadTotals {
  /** The counters of the clients in `tasks`, summed by name. Clients that joined later are not included. */
  readonly counts: Readonly<Record<string, number>>;
  /** True if all clients made blocking calls. */
  readonly blocked: boolean;
}

export async function measureLoad(setup: LoadSetup): Promise<Measured> {
  const { trial, tasks, window, intervalMs = TENTH_OF_SECOND_MS } = setup;
  const { clients = tasks.length } = setup;
  const ms = trial.seconds * 1000;
  await using threads = await ClientThreads.start(tasks, { ms, intervalMs });
  const { rate: perSecond } = trial;
  const requestOf = (request: Omit<LoadRequest, 'window' | 'share'>) => (client: number) => {
    const share = perSecond === undefined ? undefined : { perSecond, clients, client };
    return { ...request, window, share };
  };
  await warmUp(threads, setup);
  if (perSecond !== undefined) await threads.run(requestOf({ ms: SETTLE_MS }));
  await setup.prepare?.(threads);
  const startMs = processMs() + START_DELAY_MS;
  const [answers] = await Promise.all([
    threads.run(requestOf({ startMs, ms })),
    setup.duringLoad?.(threads, startMs),
  ]);
  const totals = emptyTotals();
  threads.addTo(totals);
  const counts: Record<string, number> = {};
  for (const answer of answers) {
    for (const [name, count] of Object.entries(answer.counts)) {
      counts[name] = (counts[name] ?? 0) + count;
    }
  }
  return { ...totals, counts, blocked: answers.every(({ blocked }) => blocked) };
}

async function warmUp(threads: ClientThreads, setup: LoadSetup): Promise<void> {
  const { window, warmUpMs } = setup;
  const { operations, roundMs, rounds } = WARM_UP;
  if (warmUpMs !== undefined) return void (await threads.run(() => ({ ms: warmUpMs, window })));
  const completed = setup.tasks.map(() => 0);
  for (let round = 0; round < rounds && Math.min(...completed) < operations; round++) {
    const answers = await threads.run(() => ({ ms: roundMs, window }));
    for (const [client, answer] of answers.entries()) completed[client] += answer.operations;
  }
}
