/**
 * Fault injection for `tangolog run`. The sequencer's thread is killed after a third of the load, and a
 * storage unit's thread after two thirds. Other threads get no warning.
 *
 *   kill ──▶ gap in service ──▶ new epoch, appends resume ──▶ every chain is fully replicated again
 */
import { setTimeout } from 'node:timers/promises';
import { type UnitId, unitActor } from '../../actors/actor-ids.ts';
import type { LogMemory } from '../../actors/log-memory.ts';
import { type Projection, ProjectionMap } from '../../actors/projection.ts';
import type { Tango } from '../../index.ts';
import { nameUnits } from '../../runtime/dashboard/log-changes.ts';
import { processMs, type ServiceMarks, SILENCE_MS_MIN } from './silences.ts';
import { homeOf, latestProjection, untilWhole } from './whole-log.ts';

/** How long the log may take to recover fully after the load has stopped. */
const WHOLE_MS_MAX = 10_000;
const LOOK_MS = 20;
/** How long the progress line shows a fault. */
const NEWS_MS = 2000;

export interface RunEvent {
  /** The time of the event, in milliseconds of load. */
  readonly atMs: number;
  readonly what: string;
}

interface FaultsOptions {
  readonly tango: Tango;
  readonly memory: LogMemory;
  /** The planned duration of the load. */
  readonly loadMs: number;
  /** The acknowledgement times of all load threads. */
  readonly marks: ServiceMarks;
}

type Victim = 'sequencer' | 'storage unit';

export class Faults {
  /** The injected faults and their consequences. */
  readonly inflicted: RunEvent[] = [];
  readonly #options: FaultsOptions;
  readonly #due: { readonly victim: Victim; readonly atMs: number }[] = [];
  #underWay: Promise<void> | undefined;
  /** When the load stopped, on the process clock. Infinity while the load is running. */
  #loadEndMs = Number.POSITIVE_INFINITY;
  #news = '';
  #newsMs = 0;

  constructor(options: FaultsOptions, enabled: boolean) {
    this.#options = options;
    if (!enabled) return;
    this.#due.push({ victim: 'sequencer', atMs: options.loadMs / 3 });
    this.#due.push({ victim: 'storage unit', atMs: (2 * options.loadMs) / 3 });
  }

  /** True from a kill until its gap is measured and the log has fully recovered. */
  get isUnderWay(): boolean {
    return this.#underWay !== undefined;
  }

  /** The targets that were not killed because the load ended first. */
  get spared(): readonly string[] {
    return this.#due.map(({ victim }) => victim);
  }

  /** The most recent fault for the progress line, or an empty string if it is no longer recent. */
  get news(): string {
    return processMs() - this.#newsMs < NEWS_MS ? this.#news : '';
  }

  /** Injects the next fault if it is due after `elapsedMs` of load and no other fault is in progress. */
  look(elapsedMs: number): void {
    this.#loadEndMs = Number.POSITIVE_INFINITY;
    const [next] = this.#due;
    if (this.#underWay !== undefined || next === undefined || elapsedMs < next.atMs) return;
    this.#due.shift();
    this.#underWay = this.#inflict(next.victim, elapsedMs).then(() => {
      this.#underWay = undefined;
    });
    // settled() reports the error.
    this.#underWay.catch(() => {});
  }

  /**
   * Resolves when the log has fully recovered, and rejects if that takes too long. Call it when no append
   * is in flight.
   */
  async settled(): Promise<void> {
    this.#loadEndMs = processMs();
    await this.#underWay;
  }

  async #inflict(victim: Victim, atMs: number): Promise<void> {
    const { tango, memory } = this.#options;
    const before = latestProjection(memory);
    // The last unit of the chain that is currently written to.
    const unit = before.ranges.at(-1)?.extents[0].chain.at(-1) as UnitId;
    const killed = victim === 'sequencer' ? 'sequencer' : `unit ${unit}`;
    const home = homeOf(memory, victim === 'sequencer' ? before.sequencer : unitActor(unit));
    const units = new ProjectionMap(before).units();
    const guests = units.filter((one) => homeOf(memory, unitActor(one)) === home);
    const withSequencer = homeOf(memory, before.sequencer) === home;
    const killMs = processMs();
    this.#tell(`${killed} killed`);
    await tango.kill(victim === 'sequencer' ? 'sequencer' : unit);
    const answer = await this.#untilAnswered(before.epoch);
    const fate = fateOf(memory, { victim, unit, guests, withSequencer }, answer);
    const gap = await this.#measureGap(killMs);
    this.#tell(`${killed} killed, gap ${gap}`);
    await untilWhole(memory, () => this.#isLate());
    const whole = `${gap} without service, recovered after ${(processMs() - killMs).toFixed(0)} ms`;
    const after = latestProjection(memory);
    const chains = `chains ${chainsOf(before)} → ${chainsOf(after)}`;
    const what = `${killed} killed: ${whole}; ${fate}; epoch ${before.epoch} → ${after.epoch}, ${chains}`;
    this.inflicted.push({ atMs, what });
  }

  /** Waits for the first projection after `epoch`, which excludes the dead thread. */
  async #untilAnswered(epoch: number): Promise<Projection> {
    for (;;) {
      const projection = latestProjection(this.#options.memory);
      if (projection.epoch > epoch) return projection;
      if (this.#isLate()) throw new Error(`timed out waiting for a new projection: epoch=${epoch}`);
      await setTimeout(1);
    }
  }

  /** Measures the longest interval around the kill without an acknowledged append. */
  async #measureGap(killMs: number): Promise<string> {
    const answeredMs = processMs();
    for (;;) {
      await setTimeout(LOOK_MS);
      const { lastMs, gapMs } = this.#options.marks.look(killMs);
      if (lastMs < answeredMs + LOOK_MS && this.#loadEndMs === Number.POSITIVE_INFINITY) continue;
      if (lastMs <= answeredMs) return 'unknown (no later append)';
      return gapMs === 0 ? `below ${SILENCE_MS_MIN} ms` : `${gapMs.toFixed(1)} ms`;
    }
  }

  #isLate(): boolean {
    return processMs() > this.#loadEndMs + WHOLE_MS_MAX;
  }

  #tell(news: string): void {
    this.#news = news;
    this.#newsMs = processMs();
  }
}

/** Formats the chains of the range that is currently written to. */
function chainsOf({ ranges }: Projection): string {
  const { extents } = ranges[ranges.length - 1];
  return extents.map(({ chain }) => `[${chain.join(' ')}]`).join(' ');
}

interface Dead {
  readonly victim: Victim;
  readonly unit: UnitId;
  /** The units that the killed thread hosted. */
  readonly guests: readonly UnitId[];
  readonly withSequencer: boolean;
}

/** Describes which actors died and how they were replaced, based on the first projection after the kill. */
function fateOf(memory: LogMemory, dead: Dead, answer: Projection): string {
  const { victim, unit, guests, withSequencer } = dead;
  const map = new ProjectionMap(answer);
  const others = guests.filter((guest) => victim === 'sequencer' || guest !== unit);
  const withIt = withSequencer && victim !== 'sequencer' ? ['the sequencer'] : [];
  if (others.length > 0) withIt.push(nameUnits(others));
  const parts = [
    withIt.length > 0 ? `died together with ${withIt.join(' and ')}` : 'alone on its thread',
  ];
  if (withSequencer) parts.push(`the new sequencer started on ${nameOf(memory, answer.sequencer)}`);
  const kept = guests.filter((guest) => map.has(guest));
  for (const home of new Set(kept.map((guest) => nameOf(memory, unitActor(guest))))) {
    const there = kept.filter((guest) => nameOf(memory, unitActor(guest)) === home);
    parts.push(`memory of ${nameUnits(there)} preserved, now on ${home}`);
  }
  const left = guests.filter((guest) => !map.has(guest));
  if (left.length > 0) parts.push(`${nameUnits(left)} replaced by a spare`);
  return parts.join('; ');
}

function nameOf(memory: LogMemory, actor: number): string {
  const thread = homeOf(memory, actor);
  const isLast = thread === memory.sizes.actorThreads - 1;
  return isLast ? "the housekeeper's thread" : `actor thread ${thread}`;
}
