/**
 * The kill stress harness. Client threads use a log or its objects while threads are killed and replaced,
 * or stalled. The victims are clients and the hosts of the sequencer, the storage units and the monitor.
 * Each client's operations survive in its journal for the checkers.
 *
 *     await killStress({ ...options, seed: 7 }, async (stress) => {
 *       const { records, digests } = await stress.round('lists', { operations: 5000 });
 *     });
 */
import { Random } from '../../../actors/testing/simulation/random.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { monotonicMs } from '../../../shared-memory/real-time.ts';
import { rest, within } from '../../../shared-memory/testing/within.ts';
import { attach, open, type Tango } from '../../tango.ts';
import { allocateJournal, JournalWriter } from './journal.ts';
import { LOAD_MS_MAX, LOAD_MS_MIN, planKill, VICTIM_KINDS, type VictimKind } from './kill-plan.ts';
import { CLIENTS, type ClientKind } from './object-clients.ts';
import type { ClientRecord } from './object-history.ts';
import { StressSeat } from './stress-seat.ts';

export interface KillStressOptions {
  readonly seed: number;
  /** The command that reproduces the run. */
  readonly again: string;
  /** The number of concurrent client threads. */
  readonly clients: number;
  /** The number of concurrent operations per thread. */
  readonly lanes: number;
  /** The mean interval between kills, in milliseconds. */
  readonly killEveryMs: number;
  /** An operation that takes longer than this on an idle machine counts as hung. */
  readonly hangMs?: number;
  readonly log?: OpenOptions;
}

/** The minimum size of a batch. A batch also kills at least one victim of each kind. */
export interface Amount {
  readonly operations: number;
  readonly kills?: number;
}

export type Fate = VictimKind | 'stall';

export interface BatchReport {
  /** The operations of all threads, including killed threads. */
  readonly records: readonly ClientRecord[];
  readonly fates: Readonly<Record<Fate, number>>;
  /** Milliseconds from the first operation to the last. */
  readonly ms: number;
}

export interface RoundReport extends BatchReport {
  /** The final digest of each thread's views, and the digest of a new client that replayed the log. */
  readonly digests: readonly string[];
}

const COLLECT_MS = 5;
const STALL_CHANCE = 0.3;
const STALL_MS_MAX = 60;

/** Even an operation that retries finishes well within this time. */
const HANG_MS = 10_000;
/** New threads alternate between these links. */
const LINKS = ['mailbox', 'direct'] as const;
const LOG: OpenOptions = {
  storageUnits: 2,
  spareUnits: 4,
  actorThreads: 2,
  attachMax: 24,
  holeFillMs: 20,
  logBytes: 8 * 2 ** 20,
  entryBytesMax: 16 * 1024,
};

/** Runs `work` on a new log and then cleans up. Errors include the command that reproduces the run. */
export async function killStress(
  options: KillStressOptions,
  work: (stress: KillStress) => Promise<void>,
): Promise<void> {
  await using tango = await open({ ...LOG, ...options.log });
  const stress = new KillStress(tango, options);
  try {
    await work(stress);
  } catch (cause) {
    const text = cause instanceof Error ? cause.message : String(cause);
    throw new Error(`again with: ${options.again}\n${text}`, { cause });
  } finally {
    await stress.dismiss();
  }
}

export class KillStress {
  readonly tango: Tango;
  readonly #options: KillStressOptions;
  readonly #random: Random;
  #rounds = 0;
  #spawned = 0;
  readonly #seats: StressSeat[] = [];
  #death: Error | undefined;

  constructor(tango: Tango, options: KillStressOptions) {
    this.tango = tango;
    this.#options = options;
    this.#random = new Random(options.seed).fork('plan');
  }

  /** Runs one batch with new threads and new objects. */
  async round(kind: ClientKind, amount: Amount): Promise<RoundReport> {
    this.#rounds++;
    const report = await this.batch(kind, amount);
    const digests = await Promise.all(this.#seats.map((seat) => seat.digest()));
    digests.push(await this.#digestAnew(kind));
    await this.dismiss();
    return { ...report, digests };
  }

  /**
   * Starts or resumes the clients, injects faults, then stops the clients. Throws if a client crashes or
   * hangs.
   */
  async batch(kind: ClientKind, { operations, kills = 0 }: Amount): Promise<BatchReport> {
    const { clients, hangMs = HANG_MS } = this.#options;
    for (const seat of this.#seats) seat.resume();
    while (this.#seats.length < clients) {
      const seat = new StressSeat(`client ${this.#seats.length}`, hangMs, (error) => {
        this.#death ??= error;
      });
      this.#seats.push(seat);
      this.#spawn(seat, kind);
    }
    await Promise.all(this.#seats.map((seat) => seat.working()));
    const fates: Record<Fate, number> = { client: 0, units: 0, sequencer: 0, monitor: 0, stall: 0 };
    const killed = (): number => VICTIM_KINDS.reduce((sum, victim) => sum + fates[victim], 0);
    const start = monotonicMs();
    for (const victim of VICTIM_KINDS) fates[await this.#disturb(kind, victim)]++;
    while (this.#ended() < operations || killed() < kills) fates[await this.#disturb(kind)]++;
    const ms = monotonicMs() - start;
    await this.#stop();
    return { records: this.#seats.flatMap(({ records }) => records.splice(0)), fates, ms };
  }

  /** Terminates all client threads. */
  async dismiss(): Promise<void> {
    await Promise.all(this.#seats.splice(0).map((seat) => seat.kill()));
  }

  #ended(): number {
    return this.#seats.reduce((sum, { records }) => sum + records.length, 0);
  }

  #spawn(seat: StressSeat, kind: ClientKind): void {
    const { seed, lanes } = this.#options;
    const client = ++this.#spawned;
    seat.spawn({
      handle: this.tango.handle,
      link: LINKS[client % LINKS.length],
      kind,
      seed: seed + client,
      client,
      round: this.#rounds,
      lanes,
    });
  }

  /** Lets the workload run for a while, then kills or stalls a thread. */
  async #disturb(kind: ClientKind, wanted?: VictimKind): Promise<Fate> {
    const { killEveryMs } = this.#options;
    const { kind: drawn, choice, loadMs, early } = planKill(this.#random);
    const victim = wanted ?? drawn;
    const stalls = this.#random.chance(STALL_CHANCE) && wanted === undefined;
    await this.#collectFor((loadMs * 2 * killEveryMs) / (LOAD_MS_MIN + LOAD_MS_MAX));
    if (victim === 'client') {
      const seat = this.#seats[choice % this.#seats.length];
      if (!early) await seat.working();
      await seat.kill();
      this.#spawn(seat, kind);
      return victim;
    }
    const what = victim === 'units' ? this.#unitOf(choice) : servedBy(victim);
    if (stalls) await this.tango.stall(what, 1 + (choice % STALL_MS_MAX));
    else await this.tango.kill(what);
    return stalls ? 'stall' : victim;
  }

  #unitOf(choice: number): number {
    const { ranges } = this.tango.log.projection();
    const units = ranges[ranges.length - 1].extents.flatMap(({ chain }) => chain);
    return units[choice % units.length];
  }

  async #collectFor(ms: number): Promise<void> {
    const end = monotonicMs() + ms;
    do {
      await rest(COLLECT_MS);
      for (const seat of this.#seats) seat.collect();
      if (this.#death !== undefined) throw this.#death;
      this.#checkHangs();
    } while (monotonicMs() < end);
  }

  #checkHangs(): void {
    for (const seat of this.#seats) {
      const hanging = seat.hanging();
      if (hanging === undefined) continue;
      const what = `an operation of ${seat.name} is open for too long`;
      throw new Error(`${what}: ${JSON.stringify(hanging.input)}\n${this.#describe()}`);
    }
  }

  /** Describes each thread's in-flight operations and the state of the log, for an error message. */
  #describe(): string {
    const seats = this.#seats.map((seat) => {
      const open = seat.open().map(({ call, input }) => {
        return `${JSON.stringify(input)} for ${Math.round(monotonicMs() - call)} ms`;
      });
      return `${seat.describe()}: ${open.join(' · ') || 'nothing under way'}`;
    });
    const { log, busy, attached } = this.tango.stats();
    const { tail, decidedMark, epoch } = log;
    return [
      ...seats,
      `driver: round=${this.#rounds}, busy=${busy}, attached=${attached}, spawned=${this.#spawned}`,
      `log: tail=${tail}, decided=${decidedMark}, epoch=${epoch}`,
    ].join('\n');
  }

  async #stop(): Promise<void> {
    const stopped = Promise.all(this.#seats.map((seat) => seat.stop()));
    let isOver = false;
    const over = (): void => {
      isOver = true;
    };
    stopped.then(over, over);
    // Keep collecting, because a client needs journal space to record the end of an operation.
    while (!isOver) await this.#collectFor(0);
    await stopped;
    await this.#collectFor(0);
  }

  async #digestAnew(kind: ClientKind): Promise<string> {
    const { seed } = this.#options;
    await using tango = await attach(this.tango.handle);
    const client = await (await CLIENTS[kind]()).open({
      tango,
      journal: new JournalWriter(allocateJournal(), monotonicMs),
      random: new Random(seed),
      client: 0,
      round: this.#rounds,
      lanes: 0,
    });
    return await within(HANG_MS, 'the digest of new views', client.digest());
  }
}

function servedBy(victim: 'sequencer' | 'monitor'): 'sequencer' | 'housekeeper' {
  return victim === 'monitor' ? 'housekeeper' : victim;
}
