/**
 * The faults of `tangolog run`. The sequencer's thread is killed after a third of the load, and a
 * storage unit's thread after two thirds. The log must detect each death and recover by itself.
 *
 *   kill ──▶ gap in service ──▶ new epoch, appends resume ──▶ every chain is fully replicated again
 */

import { setTimeout } from 'node:timers/promises';
import { type UnitId, unitActor } from '../../actors/actor-ids.ts';
import type { LogMemory } from '../../actors/log-memory.ts';
import { type Projection, ProjectionMap } from '../../actors/projection.ts';
import type { Tango } from '../../index.ts';
import { formatUnits } from '../../runtime/dashboard/log-changes.ts';
import {
  hostThreadOf,
  injectFault,
  latestProjection,
  RECOVERY_MS_MAX,
  untilRecovered,
} from '../harness/faults.ts';
import { GAP_MS_MIN, processMs, type ServiceMarks } from '../harness/service-gaps.ts';

const POLL_MS = 20;
/** How long the progress line shows a fault. */
const STATUS_MS = 2000;

export interface RunEvent {
  /** The time of the event, in milliseconds since the load began, excluding pauses. */
  readonly atMs: number;
  readonly what: string;
}

interface ScheduleOptions {
  readonly tango: Tango;
  readonly memory: LogMemory;
  /** The planned duration of the load. */
  readonly loadMs: number;
  /** The acknowledgement times of all load threads. */
  readonly marks: ServiceMarks;
}

type FaultTarget = 'sequencer' | 'storage unit';

export class FaultSchedule {
  /** The injected faults and their consequences. */
  readonly injected: RunEvent[] = [];
  readonly #options: ScheduleOptions;
  readonly #due: { readonly target: FaultTarget; readonly atMs: number }[] = [];
  #inProgress: Promise<void> | undefined;
  /** When the last round's load stopped, in processMs() time. Infinity while the load is running. */
  #loadEndMs = Number.POSITIVE_INFINITY;
  #status = '';
  #statusMs = 0;

  constructor(options: ScheduleOptions, enabled: boolean) {
    this.#options = options;
    if (!enabled) return;
    this.#due.push({ target: 'sequencer', atMs: options.loadMs / 3 });
    this.#due.push({ target: 'storage unit', atMs: (2 * options.loadMs) / 3 });
  }

  /** True from a kill until its gap is measured and the log has fully recovered. */
  get isInProgress(): boolean {
    return this.#inProgress !== undefined;
  }

  /** The targets that were not killed because the load ended first. */
  get notKilled(): readonly string[] {
    return this.#due.map(({ target }) => target);
  }

  /** The most recent fault for the progress line, or an empty string if it is no longer recent. */
  get status(): string {
    return processMs() - this.#statusMs < STATUS_MS ? this.#status : '';
  }

  /**
   * Injects the next fault if it is due after `elapsedMs` of load and no other fault is in progress. Call it
   * repeatedly while the load runs: each call also records that the load is running.
   */
  injectIfDue(elapsedMs: number): void {
    this.#loadEndMs = Number.POSITIVE_INFINITY;
    const [next] = this.#due;
    if (this.#inProgress !== undefined || next === undefined || elapsedMs < next.atMs) return;
    this.#due.shift();
    this.#inProgress = this.#inject(next.target, elapsedMs).then(() => {
      this.#inProgress = undefined;
    });
    // settled() reports the error.
    this.#inProgress.catch(() => {});
  }

  /**
   * Call it once a round's load has stopped. Resolves when the log has fully recovered from any fault in
   * progress, and rejects if that takes more than RECOVERY_MS_MAX from now.
   */
  async settled(): Promise<void> {
    this.#loadEndMs = processMs();
    await this.#inProgress;
  }

  async #inject(target: FaultTarget, atMs: number): Promise<void> {
    const { tango, memory } = this.#options;
    const before = latestProjection(memory);
    // The unit to kill is the last replica of the first chain that receives new entries.
    const unit = before.ranges.at(-1)?.extents[0].chain.at(-1) as UnitId;
    const killed = target === 'sequencer' ? 'sequencer' : `unit ${unit}`;
    const hostThread = hostThreadOf(
      memory,
      target === 'sequencer' ? before.sequencer : unitActor(unit),
    );
    const units = new ProjectionMap(before).units();
    const hostedUnits = units.filter((id) => hostThreadOf(memory, unitActor(id)) === hostThread);
    const withSequencer = hostThreadOf(memory, before.sequencer) === hostThread;
    this.#setStatus(`${killed} killed`);
    const isLate = () => processMs() > this.#loadEndMs + RECOVERY_MS_MAX;
    const { atMs: killMs } = await injectFault(
      tango,
      memory,
      target === 'sequencer' ? target : unit,
      isLate,
    );
    const outcome = describeOutcome(memory, { target, unit, hostedUnits, withSequencer });
    const gap = await this.#measureGap(killMs);
    this.#setStatus(`${killed} killed, gap ${gap}`);
    await untilRecovered(memory, isLate);
    const timing = `${gap} without service, recovered after ${(processMs() - killMs).toFixed(0)} ms`;
    const after = latestProjection(memory);
    const chains = `chains ${formatChains(before)} → ${formatChains(after)}`;
    const what = `${killed} killed: ${timing}; ${outcome}; epoch ${before.epoch} → ${after.epoch}, ${chains}`;
    this.injected.push({ atMs, what });
  }

  /** Returns, as text, the longest interval around the kill without an acknowledged append. */
  async #measureGap(killMs: number): Promise<string> {
    const reconfiguredMs = processMs();
    for (;;) {
      await setTimeout(POLL_MS);
      const { lastMs, gapMs } = this.#options.marks.findGap(killMs);
      // While the load runs, wait for an acknowledgement well after the reconfiguration.
      if (lastMs < reconfiguredMs + POLL_MS && this.#loadEndMs === Number.POSITIVE_INFINITY)
        continue;
      if (lastMs <= reconfiguredMs) return 'unknown (no later append)';
      return gapMs === 0 ? `below ${GAP_MS_MIN} ms` : `${gapMs.toFixed(1)} ms`;
    }
  }

  #setStatus(status: string): void {
    this.#status = status;
    this.#statusMs = processMs();
  }
}

/** Formats the chains of the range that is currently written to. */
function formatChains({ ranges }: Projection): string {
  const { extents } = ranges[ranges.length - 1];
  return extents.map(({ chain }) => `[${chain.join(' ')}]`).join(' ');
}

interface KilledThread {
  readonly target: FaultTarget;
  readonly unit: UnitId;
  /** The units that the killed thread hosted. */
  readonly hostedUnits: readonly UnitId[];
  /** Whether the killed thread hosted the sequencer. */
  readonly withSequencer: boolean;
}

/** Describes which actors died and how they were replaced. Call it right after the reconfiguration. */
function describeOutcome(
  memory: LogMemory,
  { target, unit, hostedUnits, withSequencer }: KilledThread,
): string {
  const projection = latestProjection(memory);
  const map = new ProjectionMap(projection);
  const others = hostedUnits.filter((id) => target === 'sequencer' || id !== unit);
  const diedTogether = withSequencer && target !== 'sequencer' ? ['the sequencer'] : [];
  if (others.length > 0) diedTogether.push(formatUnits(others));
  const parts = [
    diedTogether.length > 0
      ? `died together with ${diedTogether.join(' and ')}`
      : 'alone on its thread',
  ];
  if (withSequencer)
    parts.push(`the new sequencer started on ${hostThreadName(memory, projection.sequencer)}`);
  const preserved = hostedUnits.filter((id) => map.has(id));
  for (const hostThread of new Set(preserved.map((id) => hostThreadName(memory, unitActor(id))))) {
    const onThread = preserved.filter((id) => hostThreadName(memory, unitActor(id)) === hostThread);
    parts.push(`memory of ${formatUnits(onThread)} preserved, now on ${hostThread}`);
  }
  const replaced = hostedUnits.filter((id) => !map.has(id));
  if (replaced.length > 0) parts.push(`${formatUnits(replaced)} replaced by a spare`);
  return parts.join('; ');
}

function hostThreadName(memory: LogMemory, actor: number): string {
  const thread = hostThreadOf(memory, actor);
  const isLast = thread === memory.sizes.actorThreads - 1;
  return isLast ? "the housekeeper's thread" : `actor thread ${thread}`;
}
