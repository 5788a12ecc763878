/**
 * The deaths in a run: after a third of the load the thread of the sequencer is killed, after two thirds
 * that of a storage unit. No other thread is warned.
 *
 *   kill ──▶ gap in service ──▶ next epoch, appends again ──▶ every chain has its replicas again
 */
import { setTimeout } from 'node:timers/promises';
import { type UnitId, unitActor } from '../../actors/actor-ids.ts';
import type { LogMemory } from '../../actors/log-memory.ts';
import { type Projection, ProjectionMap } from '../../actors/projection.ts';
import type { Tango } from '../../index.ts';
import { nameUnits } from '../../runtime/dashboard/log-changes.ts';
import { processMs, type ServiceMarks, SILENCE_MS_MIN } from './silences.ts';
import { homeOf, latestProjection, untilWhole } from './whole-log.ts';

/** After the load has ended, the log has this long to become whole again. */
const WHOLE_MS_MAX = 10_000;
const LOOK_MS = 20;
/** How long the gap is shown next to the progress. */
const NEWS_MS = 2000;

export interface RunEvent {
  /** Milliseconds of load. */
  readonly atMs: number;
  readonly what: string;
}

interface FaultsOptions {
  readonly tango: Tango;
  readonly memory: LogMemory;
  /** The planned milliseconds of load. */
  readonly loadMs: number;
  /** Of all load threads. */
  readonly marks: ServiceMarks;
}

type Victim = 'sequencer' | 'storage unit';

export class Faults {
  /** The deaths, and their consequences. */
  readonly inflicted: RunEvent[] = [];
  readonly #options: FaultsOptions;
  readonly #due: { readonly victim: Victim; readonly atMs: number }[] = [];
  #underWay: Promise<void> | undefined;
  /** When the load ended, by the clock of the process. */
  #loadEndMs = Number.POSITIVE_INFINITY;
  #news = '';
  #newsMs = 0;

  constructor(options: FaultsOptions, enabled: boolean) {
    this.#options = options;
    if (!enabled) return;
    this.#due.push({ victim: 'sequencer', atMs: options.loadMs / 3 });
    this.#due.push({ victim: 'storage unit', atMs: (2 * options.loadMs) / 3 });
  }

  /** Whether there is a death whose gap is not measured yet, or after which the log is not whole yet. */
  get isUnderWay(): boolean {
    return this.#underWay !== undefined;
  }

  /** Victims that were not killed, because the load ended first. */
  get spared(): readonly string[] {
    return this.#due.map(({ victim }) => victim);
  }

  /** What happened in the last seconds, for the progress line. */
  get news(): string {
    return processMs() - this.#newsMs < NEWS_MS ? this.#news : '';
  }

  /** Starts what is due after `elapsedMs` of load, one death after the other. */
  look(elapsedMs: number): void {
    this.#loadEndMs = Number.POSITIVE_INFINITY;
    const [next] = this.#due;
    if (this.#underWay !== undefined || next === undefined || elapsedMs < next.atMs) return;
    this.#due.shift();
    this.#underWay = this.#inflict(next.victim, elapsedMs).then(() => {
      this.#underWay = undefined;
    });
    // settled() rejects with the error.
    this.#underWay.catch(() => {});
  }

  /** Call once no append is under way. Resolves when the log is whole; rejects if that takes too long. */
  async settled(): Promise<void> {
    this.#loadEndMs = processMs();
    await this.#underWay;
  }

  async #inflict(victim: Victim, atMs: number): Promise<void> {
    const { tango, memory } = this.#options;
    const before = latestProjection(memory);
    // The tail of the chain that is being written.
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
    const whole = `${gap} without service, whole after ${(processMs() - killMs).toFixed(0)} ms`;
    const after = latestProjection(memory);
    const chains = `chains ${chainsOf(before)} → ${chainsOf(after)}`;
    const what = `${killed} killed: ${whole}; ${fate}; epoch ${before.epoch} → ${after.epoch}, ${chains}`;
    this.inflicted.push({ atMs, what });
  }

  /** The first projection without the dead thread. */
  async #untilAnswered(epoch: number): Promise<Projection> {
    for (;;) {
      const projection = latestProjection(this.#options.memory);
      if (projection.epoch > epoch) return projection;
      if (this.#isLate()) throw new Error(`no projection follows that of epoch ${epoch} in time`);
      await setTimeout(1);
    }
  }

  /** The longest time around the death without an acknowledged append. */
  async #measureGap(killMs: number): Promise<string> {
    const answeredMs = processMs();
    for (;;) {
      await setTimeout(LOOK_MS);
      const { lastMs, gapMs } = this.#options.marks.look(killMs);
      if (lastMs < answeredMs + LOOK_MS && this.#loadEndMs === Number.POSITIVE_INFINITY) continue;
      if (lastMs <= answeredMs) return 'unknown, no append after it';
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

/** The chains of the range that is being written. */
function chainsOf({ ranges }: Projection): string {
  const { extents } = ranges[ranges.length - 1];
  return extents.map(({ chain }) => `[${chain.join(' ')}]`).join(' ');
}

interface Dead {
  readonly victim: Victim;
  readonly unit: UnitId;
  /** The units on the thread. */
  readonly guests: readonly UnitId[];
  readonly withSequencer: boolean;
}

/** What the projection that answered the death says about it. */
function fateOf(memory: LogMemory, dead: Dead, answer: Projection): string {
  const { victim, unit, guests, withSequencer } = dead;
  const map = new ProjectionMap(answer);
  const others = guests.filter((guest) => victim === 'sequencer' || guest !== unit);
  const withIt = withSequencer && victim !== 'sequencer' ? ['the sequencer'] : [];
  if (others.length > 0) withIt.push(nameUnits(others));
  const parts = [withIt.length > 0 ? `died with ${withIt.join(' and ')}` : 'alone on its thread'];
  if (withSequencer) parts.push(`the next sequencer began on ${nameOf(memory, answer.sequencer)}`);
  const kept = guests.filter((guest) => map.has(guest));
  for (const home of new Set(kept.map((guest) => nameOf(memory, unitActor(guest))))) {
    const there = kept.filter((guest) => nameOf(memory, unitActor(guest)) === home);
    parts.push(`memory of ${nameUnits(there)} kept, on ${home}`);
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
