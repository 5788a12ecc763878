/** Measures the rates of modelled clients that each have a fixed number of operations in flight. */
import type { ModelClient, ModelLog } from './model-log.ts';

/** Starts an operation. `ended` receives, for each part of the operation, whether it took effect. */
export type Call<Client> = (client: Client, done: (outcomes: readonly boolean[]) => void) => void;

/** Operations per second, summed over all clients. */
export interface Rates {
  /** All completed operations, including those that aborted. */
  readonly completed: number;
  readonly tookEffect: number;
}

/** The virtual time for the queues to reach a steady state. */
const WARM_UP_MS = 40;
/** Measure for at least this long and this many operations, because a burst would distort a small count. */
const MEASURED_MS = 60;
const MEASURED_OPERATIONS = 4000;
const MEASURED_MS_MAX = 1000;
const PACED_MS = 100;

/** Runs `inFlight` concurrent operations per client and returns their rates. */
export function closedLoop<Client = ModelClient>(
  { time }: ModelLog,
  clients: readonly Client[],
  inFlight: number,
  call: Call<Client>,
): Rates {
  let completed = 0;
  let tookEffect = 0;
  const startCall = (client: Client): void =>
    call(client, (outcomes) => {
      completed += outcomes.length;
      for (const outcome of outcomes) if (outcome) tookEffect++;
      startCall(client);
    });
  for (const client of clients) for (let i = 0; i < inFlight; i++) startCall(client);
  time.run(time.now() + WARM_UP_MS);
  const before = { completed, tookEffect };
  const beganMs = time.now();
  do time.run(time.now() + MEASURED_MS);
  while (
    completed - before.completed < MEASURED_OPERATIONS &&
    time.now() - beganMs < MEASURED_MS_MAX
  );
  const perSecond = (count: number): number => (count / (time.now() - beganMs)) * 1000;
  return {
    completed: perSecond(completed - before.completed),
    tookEffect: perSecond(tookEffect - before.tookEffect),
  };
}

/** The outcome of an operation that has one part and cannot fail. */
export const SUCCEEDED: readonly boolean[] = [true];

/** Returns the growth per second of a counter that self-paced clients increment. */
export function pacedRate({ time }: ModelLog, count: () => number): number {
  time.run(time.now() + WARM_UP_MS);
  const before = count();
  time.run(time.now() + PACED_MS);
  return ((count() - before) / PACED_MS) * 1000;
}

/** Returns a function that calls `then` on its `count`th call. */
export function countDown(count: number, then: () => void): () => void {
  let remaining = count;
  return () => {
    if (--remaining === 0) then();
  };
}
