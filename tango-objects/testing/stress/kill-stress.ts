/**
 * The kill stress harness. Client threads use a log or its objects while threads are killed and replaced,
 * or stalled. The victims are clients and the hosts of the sequencer, the storage units and the monitor.
 * Each client's operations survive in its journal for the checkers.
 *
 *     await killStress({ ...options, seed: 7 }, async (stress) => {
 *       const { records, digests } = await stress.round('lists', { operations: 5000 });
 *     });
 */
import { Random } from '../../../actors/simulation/random.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { monotonicMs } from '../../../shared-memory/real-time.ts';
import { sleep, within } from '../../../shared-memory/testing/within.ts';
import { attach, open, type Tango } from '../../tango.ts';
import { ClientSlot } from './client-slot.ts';
import { allocateJournal, JournalWriter } from './journal.ts';
import { LOAD_MS_MAX, LOAD_MS_MIN, planKill, VICTIM_KINDS, type VictimKind } from './kill-plan.ts';
import { CLIENTS, type ClientKind } from './object-clients.ts';
import type { ClientRecord } from './object-history.ts';

export interface KillStressOptions {
  readonly seed: number;
  /** The command that reproduces the run. */
  readonly reproCommand: string;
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
export interface BatchSize {
  readonly operations: number;
  readonly kills?: number;
}

export type FaultKind = VictimKind | 'stall';

export interface BatchReport {
  /** The operations of all threads, including killed threads. */
  readonly records: readonly ClientRecord[];
  readonly faults: Readonly<Record<FaultKind, number>>;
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
    throw new Error(`again with: ${options.reproCommand}\n${text}`, { cause });
  } finally {
    await stress.terminateClients();
  }
}

export class KillStress {
  readonly tango: Tango;
  readonly #options: KillStressOptions;
  readonly #random: Random;
  #rounds = 0;
  #spawned = 0;
  readonly #slots: ClientSlot[] = [];
  #death: Error | undefined;

  constructor(tango: Tango, options: KillStressOptions) {
    this.tango = tango;
    this.#options = options;
    this.#random = new Random(options.seed).fork('plan');
  }

  /** Runs one batch with new threads and new objects. */
  async round(kind: ClientKind, amount: BatchSize): Promise<RoundReport> {
    this.#rounds++;
    const report = await this.batch(kind, amount);
    const digests = await Promise.all(this.#slots.map((slot) => slot.digest()));
    digests.push(await this.#digestOfNewClient(kind));
    await this.terminateClients();
    return { ...report, digests };
  }

  /**
   * Starts or resumes the clients, injects faults, then stops the clients. Throws if a client crashes or
   * hangs.
   */
  async batch(kind: ClientKind, { operations, kills = 0 }: BatchSize): Promise<BatchReport> {
    const { clients, hangMs = HANG_MS } = this.#options;
    for (const slot of this.#slots) slot.resume();
    while (this.#slots.length < clients) {
      const slot = new ClientSlot(`client ${this.#slots.length}`, hangMs, (error) => {
        this.#death ??= error;
      });
      this.#slots.push(slot);
      this.#spawn(slot, kind);
    }
    await Promise.all(this.#slots.map((slot) => slot.working()));
    const faults: Record<FaultKind, number> = {
      client: 0,
      units: 0,
      sequencer: 0,
      monitor: 0,
      stall: 0,
    };
    const killed = (): number => VICTIM_KINDS.reduce((sum, victim) => sum + faults[victim], 0);
    const start = monotonicMs();
    for (const victim of VICTIM_KINDS) faults[await this.#injectFault(kind, victim)]++;
    while (this.#ended() < operations || killed() < kills) faults[await this.#injectFault(kind)]++;
    const ms = monotonicMs() - start;
    await this.#stop();
    return { records: this.#slots.flatMap(({ records }) => records.splice(0)), faults, ms };
  }

  /** Terminates all client threads. */
  async terminateClients(): Promise<void> {
    await Promise.all(this.#slots.splice(0).map((slot) => slot.kill()));
  }

  #ended(): number {
    return this.#slots.reduce((sum, { records }) => sum + records.length, 0);
  }

  #spawn(slot: ClientSlot, kind: ClientKind): void {
    const { seed, lanes } = this.#options;
    const client = ++this.#spawned;
    slot.spawn({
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
  async #injectFault(kind: ClientKind, wanted?: VictimKind): Promise<FaultKind> {
    const { killEveryMs } = this.#options;
    const { kind: drawn, choice, loadMs, early } = planKill(this.#random);
    const victim = wanted ?? drawn;
    const stalls = this.#random.chance(STALL_CHANCE) && wanted === undefined;
    await this.#collectFor((loadMs * 2 * killEveryMs) / (LOAD_MS_MIN + LOAD_MS_MAX));
    if (victim === 'client') {
      const slot = this.#slots[choice % this.#slots.length];
      if (!early) await slot.working();
      await slot.kill();
      this.#spawn(slot, kind);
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
      await sleep(COLLECT_MS);
      for (const slot of this.#slots) slot.collect();
      if (this.#death !== undefined) throw this.#death;
      this.#checkHangs();
    } while (monotonicMs() < end);
  }

  #checkHangs(): void {
    for (const slot of this.#slots) {
      const hanging = slot.hanging();
      if (hanging === undefined) continue;
      const what = `an operation of ${slot.name} is open for too long`;
      throw new Error(`${what}: ${JSON.stringify(hanging.input)}\n${this.#describe()}`);
    }
  }

  /** Describes each thread's in-flight operations and the state of the log, for an error message. */
  #describe(): string {
    const seats = this.#slots.map((slot) => {
      const open = slot.open().map(({ call, input }) => {
        return `${JSON.stringify(input)} for ${Math.round(monotonicMs() - call)} ms`;
      });
      return `${slot.describe()}: ${open.join(' · ') || 'nothing in flight'}`;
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
    const stopped = Promise.all(this.#slots.map((slot) => slot.stop()));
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

  async #digestOfNewClient(kind: ClientKind): Promise<string> {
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
