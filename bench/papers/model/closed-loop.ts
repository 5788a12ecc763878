/**
 * Measures the rates of modelled clients. In a closed loop, a client starts a new call as soon as one
 * completes. A paced client starts its calls on a timer instead.
 */
import type { ModelClient, ModelLog } from './model-log.ts';

/**
 * Starts one call, which performs one operation or a batch of operations, such as the transactions that
 * share an entry. `done` receives one outcome per operation: true if it took effect, false if it aborted.
 */
export type Call<Client> = (client: Client, done: (outcomes: readonly boolean[]) => void) => void;

/** Operations per second, summed over all clients. */
export interface Rates {
  /** Includes the operations that aborted. */
  readonly completed: number;
  readonly tookEffect: number;
}

/** The virtual time before a measurement starts, during which the queues reach a steady state. */
const WARM_UP_MS = 40;
/**
 * A closed loop is measured in steps of STEP_MS until OPERATIONS_MIN operations have completed, or until
 * MEASURED_MS_MAX has passed. Operations complete in bursts, so a rate from only a few would be inaccurate.
 */
const STEP_MS = 60;
const OPERATIONS_MIN = 4000;
const MEASURED_MS_MAX = 1000;
/** The virtual time for which paced clients are measured. */
const PACED_MS = 100;

/** Runs `inFlight` concurrent calls per client, and returns the rates of their operations. */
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
  do time.run(time.now() + STEP_MS);
  while (completed - before.completed < OPERATIONS_MIN && time.now() - beganMs < MEASURED_MS_MAX);
  const perSecond = (count: number): number => (count / (time.now() - beganMs)) * 1000;
  return {
    completed: perSecond(completed - before.completed),
    tookEffect: perSecond(tookEffect - before.tookEffect),
  };
}

/** The outcomes of a call with a single operation that took effect. */
export const SUCCEEDED: readonly boolean[] = [true];

/**
 * Runs the model and returns the operations per second of paced clients. `count` must return the number of
 * operations that they have completed so far.
 */
export function pacedRate({ time }: ModelLog, count: () => number): number {
  time.run(time.now() + WARM_UP_MS);
  const before = count();
  time.run(time.now() + PACED_MS);
  return ((count() - before) / PACED_MS) * 1000;
}

/** Returns a callback to share among `count` concurrent steps. Its last invocation calls `then`. */
export function countDown(count: number, then: () => void): () => void {
  let remaining = count;
  return () => {
    if (--remaining === 0) then();
  };
}
