/**
 * The kill stress harness. Client threads use a log or its objects while threads are killed and replaced,
 * or stalled. The victims are clients and the hosts of the sequencer, the storage units and the monitor.
 * Each client's operations survive in its notes for the checkers.
 *
 *     await killStress({ ...options, seed: 7 }, async (stress) => {
 *       const { records, digests } = await stress.round('lists', { operations: 5000 });
 *     });
 */

import { Random } from '../../../actors/simulation/random.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { monotonicMs } from '../../../shared-memory/real-time.ts';
import { HangWatch } from '../../../shared-memory/testing/load-aware-deadline.ts';
import { sleep, within } from '../../../shared-memory/testing/within.ts';
import { open, type Tango } from '../../tango.ts';
import { moduleUrl, Peer } from '../processes/peer.ts';
import { Notes } from './notes.ts';
import type { ClientRecord, OperationNote, StressClient } from './object-client.ts';
import { type ClientConfig, type ClientKind, openClient } from './object-clients.ts';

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
  /**
   * The faults start once this returns true for the operations that have ended. Those operations are
   * reported, but do not count towards `operations`.
   */
  readonly isWarm?: (records: readonly ClientRecord[]) => boolean;
}

const VICTIM_KINDS = ['client', 'units', 'sequencer', 'housekeeper'] as const;
type VictimKind = (typeof VICTIM_KINDS)[number];
type FaultKind = VictimKind | 'stall';

export interface BatchReport {
  /** The operations of all threads, including killed threads. */
  readonly records: readonly ClientRecord[];
  readonly faults: Readonly<Record<FaultKind, number>>;
  /** Milliseconds from the first operation to the last. */
  readonly ms: number;
}

export interface RoundReport extends BatchReport {
  /** The final digest of each thread's views, and the digest of a new client that replayed the log. */
  readonly digests: readonly unknown[];
}

interface ClientThread {
  readonly number: number;
  readonly peer: Peer;
  /** Resolves once the client has started working, or has failed to start. */
  readonly working: Promise<void>;
}

const COLLECT_MS = 5;
/** The probability that the victim is a client. Otherwise it is any of the other kinds. */
const CLIENT_CHANCE = 0.5;
/** The probability that a client may be killed while it starts. */
const EARLY_CHANCE = 0.1;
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

class KillStress {
  readonly tango: Tango;
  readonly #options: KillStressOptions;
  readonly #random: Random;
  #rounds = 0;
  #spawned = 0;
  readonly #clients: ClientThread[] = [];
  readonly #notes = new Notes<OperationNote>();
  /** The operations in flight, oldest first. */
  readonly #open = new Map<string, ClientRecord>();
  readonly #ended: ClientRecord[] = [];
  readonly #hangs: HangWatch;
  #death: Error | undefined;

  constructor(tango: Tango, options: KillStressOptions) {
    this.tango = tango;
    this.#options = options;
    this.#hangs = new HangWatch(options.hangMs ?? HANG_MS);
    this.#random = new Random(options.seed).fork('plan');
  }

  /** Runs one batch with new threads and new objects. */
  async round(kind: ClientKind, amount: BatchSize): Promise<RoundReport> {
    this.#rounds++;
    const report = await this.batch(kind, amount);
    const digests = await this.#callAll('digest');
    const late = await openClient(this.#configOf(kind, 0));
    await using _ = late.options.tango;
    digests.push(await within(HANG_MS, 'the digest of new views', late.digest()));
    await this.terminateClients();
    return { ...report, digests };
  }

  /**
   * Starts or resumes the clients, injects faults, then stops the clients. Throws if a client crashes or
   * hangs.
   */
  async batch(kind: ClientKind, size: BatchSize): Promise<BatchReport> {
    const { operations, kills = 0, isWarm = () => true } = size;
    await this.#callAll('start');
    while (this.#clients.length < this.#options.clients) this.#clients.push(this.#spawn(kind));
    await Promise.all(this.#clients.map(({ working }) => working));
    const faults = { client: 0, units: 0, sequencer: 0, housekeeper: 0, stall: 0 };
    const killed = (): number => VICTIM_KINDS.reduce((sum, victim) => sum + faults[victim], 0);
    const start = monotonicMs();
    while (!isWarm(this.#ended)) await this.#collectFor(this.#options.killEveryMs);
    const recordsMin = this.#ended.length + operations;
    for (const victim of VICTIM_KINDS) faults[await this.#injectFault(kind, victim)]++;
    while (this.#ended.length < recordsMin || killed() < kills)
      faults[await this.#injectFault(kind)]++;
    const ms = monotonicMs() - start;
    await Promise.all(this.#clients.map(({ working }) => working));
    const stopped = this.#callAll('stop').catch((error) => (this.#death ??= error));
    let isStopped = false;
    void stopped.then(() => (isStopped = true));
    while (!isStopped) await this.#collectFor(0);
    await this.#collectFor(0);
    return { records: this.#ended.splice(0), faults, ms };
  }

  async terminateClients(): Promise<void> {
    await Promise.all(this.#clients.splice(0).map(({ peer }) => peer.kill()));
  }

  #configOf(kind: ClientKind, client: number): ClientConfig {
    const { seed, lanes } = this.#options;
    const { handle } = this.tango;
    const [link, round, folder] = [LINKS[client % LINKS.length], this.#rounds, this.#notes.folder];
    return { kind, handle, link, seed: seed + client, folder, client, round, lanes };
  }

  #spawn(kind: ClientKind): ClientThread {
    const [number, peer] = [++this.#spawned, Peer.inThread()];
    const fail = (cause: NodeJS.ErrnoException): void => {
      if (cause.code !== 'EXITED')
        this.#death ??= new Error(`client ${number} has failed: ${cause}`, { cause });
    };
    peer.host.on('error', fail);
    const started = peer.run(
      async ({ load, saved }, url, config) => {
        const client = await (await load<{ openClient: typeof openClient }>(url)).openClient(
          config,
        );
        saved.client = client;
        client.start();
      },
      moduleUrl('stress/object-clients'),
      this.#configOf(kind, number),
    );
    return { number, peer, working: started.catch(fail) };
  }

  #callAll(method: 'start' | 'stop' | 'digest'): Promise<unknown[]> {
    const calls = this.#clients.map(({ peer }) =>
      peer.run(({ saved }, method) => (saved.client as StressClient)[method](), method),
    );
    return Promise.all(calls);
  }

  /** Lets the workload run briefly, then kills or stalls a thread. The choices depend only on the seed. */
  async #injectFault(kind: ClientKind, wanted?: VictimKind): Promise<FaultKind> {
    const random = this.#random;
    const victim =
      wanted ?? (random.chance(CLIENT_CHANCE) ? 'client' : random.pick(VICTIM_KINDS.slice(1)));
    const choice = random.below(2 ** 16);
    await this.#collectFor(2 * this.#options.killEveryMs * random.next());
    if (victim === 'client') {
      const index = choice % this.#clients.length;
      if (!random.chance(EARLY_CHANCE)) await this.#clients[index].working;
      await this.#killClient(this.#clients[index]);
      this.#clients[index] = this.#spawn(kind);
      return victim;
    }
    const what = victim === 'units' ? this.#unitOf(choice) : victim;
    const stalls = wanted === undefined && random.chance(STALL_CHANCE);
    if (stalls) await this.tango.stall(what, 1 + (choice % STALL_MS_MAX));
    else await this.tango.kill(what);
    return stalls ? 'stall' : victim;
  }

  /** Terminates a client. The outcomes of its operations in flight stay unknown. */
  async #killClient({ number, peer }: ClientThread): Promise<void> {
    await peer.kill();
    this.#collect();
    for (const [key, record] of this.#open) {
      if (record.client === number && this.#open.delete(key)) this.#ended.push(record);
    }
  }

  #unitOf(choice: number): number {
    const { ranges } = this.tango.log.projection();
    const units = ranges[ranges.length - 1].extents.flatMap(({ chain }) => chain);
    return units[choice % units.length];
  }

  #collect(): void {
    for (const { number, ...record } of this.#notes.read()) {
      const key = `${record.client}.${number}`;
      if (this.#open.delete(key)) this.#ended.push(record);
      else this.#open.set(key, record);
    }
  }

  async #collectFor(ms: number): Promise<void> {
    const end = monotonicMs() + ms;
    do {
      await sleep(COLLECT_MS);
      this.#collect();
      if (this.#death !== undefined) throw this.#death;
      const [oldest] = this.#open.values();
      if (this.#hangs.hangs(oldest))
        throw new Error(`an operation is open for too long:\n${this.#describe()}`);
    } while (monotonicMs() < end);
  }

  /** Describes the operations in flight and the state of the log, for an error message. */
  #describe(): string {
    const open = [...this.#open.values()].map(({ client, call, input }) => {
      return `client ${client}: ${JSON.stringify(input)} for ${Math.round(monotonicMs() - call)} ms`;
    });
    const { log, busy, attached } = this.tango.stats();
    return [
      ...open,
      `driver: round=${this.#rounds}, busy=${busy}, attached=${attached}, spawned=${this.#spawned}`,
      `log: tail=${log.tail}, decided=${log.decidedMark}, epoch=${log.epoch}`,
    ].join('\n');
  }
}
