/**
 * Kills threads one at a time during a load, and records when each phase of the recovery ends:
 *
 *   kill() ──▶ thread has exited ──▶ next projection installed ──▶ chain rebuilt on a spare
 *   atMs       exitedMs              installedMs                   rebuiltMs
 */
import { setTimeout } from 'node:timers/promises';
import type { LogMemory } from '../../actors/log-memory.ts';
import { rebuildOf } from '../../actors/next-projection.ts';
import {
  describeShortChain,
  latestProjection,
  unitAloneOnItsThread,
  untilRecovered,
} from '../../cli/run/log-health.ts';
import { processMs } from '../../cli/run/service-gaps.ts';
import { SlotOutcome } from '../../shared-memory/slots-layout.ts';
import type { BenchLog } from '../harness/bench-log.ts';
import type { Trial } from '../sweep/trial.ts';
import type { ClientTask } from './client-tasks.ts';
import type { ClientThread, ClientThreads } from './client-threads.ts';
import { numberOf, wordOf } from './knobs.ts';

/**
 * What to kill. With `handover`, a new sequencer takes over and no thread dies. With `none`, nothing
 * happens, which serves as a control.
 */
export const VICTIMS = ['sequencer', 'unit', 'client', 'none', 'handover'] as const;
export type Victim = (typeof VICTIMS)[number];

const REPAIR_TIMEOUT_MS = 10_000;
/** Poll with a timer instead of spinning, to leave the cores to the threads that repair the log. */
const POLL_MS = 1;

/**
 * The times of one failure, in milliseconds since the start of the load. For the victims `client` and
 * `none`, only `atMs` is set.
 */
export interface Death {
  readonly atMs: number;
  /** When the thread had exited. Not set for a handover, whose phases count from `atMs`. */
  exitedMs?: number;
  /** When the next projection was installed. */
  installedMs?: number;
  /** When the spare had a copy of every entry of the killed unit. Set only for the victim `unit`. */
  rebuiltMs?: number;
  /** The entries per second that were copied to the spare. */
  copiedPerSecond?: number;
}

/** Injects the failures of one trial, and records their times. */
export class Deaths {
  /** All failures. With the victim `none`, these are the times at which a thread would have been killed. */
  readonly all: Death[] = [];
  /** The tasks of the clients that are never killed. */
  readonly survivors: readonly ClientTask[];
  readonly #trial: Trial;
  readonly #bench: BenchLog;
  readonly #victim: Victim;
  /** The task of the client that is repeatedly killed and replaced. */
  readonly #victimTask: ClientTask | undefined;
  #victimClient: ClientThread | undefined;

  constructor(trial: Trial, bench: BenchLog, tasks: readonly ClientTask[]) {
    this.#trial = trial;
    this.#bench = bench;
    this.#victim = wordOf<Victim>(trial.point, 'kill');
    this.#victimTask = this.#victim === 'client' ? tasks[tasks.length - 1] : undefined;
    this.survivors = this.#victimTask === undefined ? tasks : tasks.slice(0, -1);
  }

  get kills(): number {
    return this.#victim === 'none' || this.#victim === 'handover' ? 0 : this.all.length;
  }

  /** The label of a failure in the timeline. */
  get event(): string | undefined {
    if (this.#victim === 'handover') return 'sequencer replaced';
    return this.#victim === 'none' ? undefined : `${this.#victim} killed`;
  }

  /**
   * If the victim is a client, starts the next client to be killed. Call it once BEFORE `run()`, which then
   * calls it again after each kill.
   */
  async prepare(threads: ClientThreads): Promise<void> {
    if (this.#victimTask !== undefined) this.#victimClient = await threads.join(this.#victimTask);
  }

  /** Injects failures until the load ends. Before each failure, waits for the log to recover. */
  async run(threads: ClientThreads, startMs: number): Promise<void> {
    const everyMs = numberOf(this.#trial.point, 'killEveryMs');
    const endMs = startMs + this.#trial.seconds * 1000;
    const { memory } = this.#bench.client;
    this.#startVictimLoad(startMs, startMs);
    for (let dueMs = startMs + everyMs / 2; dueMs < endMs; ) {
      await setTimeout(Math.max(0, dueMs - processMs()));
      await untilRecovered(memory, () => processMs() > dueMs + REPAIR_TIMEOUT_MS);
      const diedMs = processMs();
      if (diedMs >= endMs) return;
      const death: Death = { atMs: diedMs - startMs };
      this.all.push(death);
      await (this.#victimClient === undefined
        ? this.#injectFailure(death, startMs)
        : this.#victimClient.kill());
      await this.prepare(threads);
      this.#startVictimLoad(startMs, diedMs);
      dueMs = diedMs + everyMs;
    }
  }

  /** Starts the load of the next client to be killed. `beginMs` is when its predecessor died. */
  #startVictimLoad(startMs: number, beginMs: number): void {
    const { point, rate: perSecond, seconds } = this.#trial;
    const clients = numberOf(point, 'clients');
    const share = perSecond === undefined ? undefined : { perSecond, clients, client: clients - 1 };
    const window = numberOf(point, 'window');
    const request = { startMs, beginMs, ms: seconds * 1000, window, share };
    // The request is rejected if the client is killed before the load ends.
    this.#victimClient?.run(request).catch(() => {});
  }

  async #injectFailure(death: Death, startMs: number): Promise<void> {
    const { tango, client } = this.#bench;
    const { memory } = client;
    if (this.#victim === 'none') return;
    const { epoch } = latestProjection(memory);
    const now = (): number => processMs() - startMs;
    const inject = async (): Promise<void> => {
      if (this.#victim === 'sequencer') await tango.kill('sequencer');
      if (this.#victim === 'unit') await tango.kill(unitAloneOnItsThread(memory));
      if (this.#victim !== 'handover') death.exitedMs = now();
      else await tango.log.reconfigure({ sequencer: 'replace' });
    };
    const injected = inject();
    await until(() => memory.layoutStore.newestEpoch() > epoch);
    death.installedMs = now();
    await injected;
    if (this.#victim !== 'unit') return;
    const copied = await measureRebuild(memory, epoch);
    death.rebuiltMs = now();
    death.copiedPerSecond = copied;
  }
}

async function until(isReached: () => boolean): Promise<void> {
  const deadlineMs = processMs() + REPAIR_TIMEOUT_MS;
  while (!isReached()) {
    if (processMs() > deadlineMs)
      throw new Error(`the log did not recover within ${REPAIR_TIMEOUT_MS} ms`);
    await setTimeout(POLL_MS);
  }
}

/**
 * Waits until the spare has the dead unit's entries, and resolves to the entries copied per second, or to 0
 * if there is nothing to copy. `epoch` is the epoch before the failure.
 */
async function measureRebuild(memory: LogMemory, epoch: number): Promise<number> {
  const read = () => memory.layoutStore.read(epoch + 1);
  await until(() => read() !== undefined);
  const next = read();
  const rebuild = next && rebuildOf(next);
  if (rebuild === undefined) return 0;
  const { slots } = memory.unit(rebuild.unit);
  const from = Math.max(rebuild.from, memory.unit(rebuild.source).slots.watermark());
  // Wait for the copy to start. The housekeeper checks for entries to copy ten times per second.
  await until(
    () => slots.stateOf(from) !== SlotOutcome.UNWRITTEN || describeShortChain(memory) === undefined,
  );
  const beganMs = processMs();
  await until(() => describeShortChain(memory) === undefined);
  return ((rebuild.to - from) * 1000) / Math.max(POLL_MS, processMs() - beganMs);
}
