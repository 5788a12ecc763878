/** This process among those that live: renews its lease, and begins a new life when it was taken for dead. */
import { randomInt } from 'node:crypto';
import { Conditions } from '../../../actors/conditions.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { monotonicMs } from '../../../shared-memory/real-time.ts';
import type { EtcdClient, Patience } from './etcd-client.ts';
import { EtcdFailure, lapsedFailure, Status } from './etcd-failure.ts';
import { LEASE_GRANT, LEASE_KEEP_ALIVE, LEASE_REVOKE, Target } from './etcd-messages.ts';

/** In the time that a lease has. */
const RENEWALS = 3;
const LEAVE_MS = 500;
const UNHELD = { isHeld: false };

interface MemberListener {
  livesUntil(untilMs: number): void;
  /** Nothing of the life that has ended takes effect any more. Resolves once what did is known. */
  ending(): Promise<void>;
  /** From here on, everything belongs to the next life. */
  lapsed(): void;
}

export class Membership {
  readonly process: number;
  readonly #client: EtcdClient;
  readonly #leaseMs: number;
  readonly #changes = new Conditions();
  #hasLeft = false;
  /** Of the present life; between two lives, of the next one as soon as there is one. */
  #lease: Lease;
  /** The revision at which the present life began, or the last one. */
  #since: number;
  #hasLapsed = false;
  /** The listener knows that the last life has ended. */
  #isBetween = false;
  #listener!: MemberListener;

  private constructor(
    client: EtcdClient,
    leaseMs: number,
    process: number,
    lease: Lease,
    since: number,
  ) {
    this.#client = client;
    this.#leaseMs = leaseMs;
    this.process = process;
    this.#lease = lease;
    this.#since = since;
  }

  /** `process`: from takeNumber(), in any thread. */
  static async resume(client: EtcdClient, leaseMs: number, process: number): Promise<Membership> {
    const key = client.keys.live(process);
    const [known] = (await client.transact({ success: [{ range: { key } }] })).found;
    const own = known && (await renewLease(client, known.lease));
    if (own !== undefined) {
      return new Membership(client, leaseMs, process, own, known!.createRevision);
    }
    const lease = await grantLease(client, leaseMs);
    const since = await beginLife(client, process, lease.id);
    return new Membership(client, leaseMs, process, lease, since);
  }

  start(listener: MemberListener): void {
    this.#listener = listener;
    listener.livesUntil(this.#lease.untilMs);
    void this.#live();
  }

  /** The revision at which the present life began; if there is none, waits for the next one. */
  async since(timeoutMs: number, isHeld = true): Promise<number> {
    if (await this.#changes.once(() => !this.#isBetween, timeoutMs, isHeld)) return this.#since;
    const text = 'this process was taken for dead, and etcd has not taken it back yet';
    throw new EtcdFailure('unsent', text);
  }

  /** Puts `text` where the others see that this process lives. Rejects if they have taken it for dead. */
  async say(text: string): Promise<void> {
    const since = await this.since(this.#client.timeoutMs, false);
    const key = this.#client.keys.live(this.process);
    const request = {
      compare: [{ target: Target.CREATE, key, createRevision: since }],
      success: [{ put: { key, value: Buffer.from(text), lease: this.#lease.id } }],
    };
    if ((await this.#client.transact(request, UNHELD)).succeeded) return;
    this.ended(since);
    throw lapsedFailure(false);
  }

  /** `alive`: at `revision`. If this process is not among them, the others take it for dead. */
  saw(alive: ReadonlyMap<number, string>, revision: number): void {
    if (revision >= this.#since && !alive.has(this.process)) this.ended(this.#since);
  }

  ended(since: number): void {
    if (since !== this.#since) return;
    this.#hasLapsed = true;
    this.#changes.look();
  }

  /** The others see it at once, if etcd answers; else when the lease ends. */
  async leave(error: Error): Promise<void> {
    this.#hasLeft = true;
    this.#changes.fail(error);
    await endLease(this.#client, this.#lease.id, { timeoutMs: LEAVE_MS }).catch(() => {});
  }

  async #live(): Promise<void> {
    while (!this.#hasLeft) {
      try {
        await this.#changes.once(() => this.#hasLapsed, this.#lease.ms / RENEWALS, false);
        if (!this.#hasLapsed) await this.#renew();
        if (this.#hasLapsed && !this.#hasLeft) await this.#liveAgain();
      } catch (error) {
        // The follower reports a failure of the log itself.
        if (this.#hasLeft || error instanceof TangoError) return;
        if (!(error instanceof EtcdFailure)) throw error;
        // Etcd may be out of reach for hours: it is tried again and again.
        await this.#client.pause(this.#lease.ms / RENEWALS ** 2, false);
      }
    }
  }

  async #renew(): Promise<void> {
    const patience = { timeoutMs: this.#lease.ms / RENEWALS, isHeld: false };
    const lease = await renewLease(this.#client, this.#lease.id, patience);
    this.#hasLapsed ||= lease === undefined;
    if (lease === undefined || this.#hasLapsed) return;
    this.#lease = lease;
    this.#listener.livesUntil(lease.untilMs);
  }

  async #liveAgain(): Promise<void> {
    if (!this.#isBetween) {
      // It may still be there, if only the key was deleted.
      await endLease(this.#client, this.#lease.id, UNHELD);
      await this.#listener.ending();
      this.#isBetween = true;
      this.#listener.lapsed();
    }
    // Kept until the life has begun: an earlier attempt may have begun it, although its answer was lost.
    this.#lease = await keepLease(this.#client, this.#lease.id, this.#leaseMs, UNHELD);
    if (this.#hasLeft) return;
    const since = await beginLife(this.#client, this.process, this.#lease.id, UNHELD);
    // Then leave() has ended the lease, and with it the life.
    if (this.#hasLeft) return;
    this.#since = since;
    this.#hasLapsed = this.#isBetween = false;
    this.#listener.livesUntil(this.#lease.untilMs);
    this.#changes.look();
  }
}

async function beginLife(
  client: EtcdClient,
  process: number,
  lease: number,
  patience?: Patience,
): Promise<number> {
  const since = await claimNumber(client, process, lease, patience);
  if (since === undefined) throw new EtcdFailure('refused', `another process=${process} lives`);
  return since;
}

const PROCESS_MAX = 32_767;
/** How much faster another clock may run. */
const DRIFT = 0.02;
const RANDOM_MAX = 2 ** 47;

interface Lease {
  readonly id: number;
  readonly ms: number;
  /** By monotonicMs(); it does not end before. */
  readonly untilMs: number;
}

/** Unique, and exact in JavaScript, unlike the numbers that etcd would choose. */
export function randomNumber(): number {
  return randomInt(1, RANDOM_MAX);
}

/** Etcd takes whole seconds, and raises what is less than it needs for a new leader: 2 s by default. */
async function grantLease(
  client: EtcdClient,
  leaseMs: number,
  patience?: Patience,
): Promise<Lease> {
  const sentMs = monotonicMs();
  const id = randomNumber();
  const request = { ttl: Math.ceil(leaseMs / 1000), id };
  const answer = await client.call(LEASE_GRANT, request, patience).catch((failure: EtcdFailure) => {
    if (!failure.message.includes('lease already exists')) throw failure;
  });
  if (answer !== undefined) return leaseOf(id, sentMs, answer.ttl);
  // The number is random: an earlier attempt has succeeded, whose answer was lost.
  return keepLease(client, id, leaseMs, patience);
}

/** The same lease if it has not ended, else another. */
async function keepLease(
  client: EtcdClient,
  id: number,
  leaseMs: number,
  patience?: Patience,
): Promise<Lease> {
  return (await renewLease(client, id, patience)) ?? (await grantLease(client, leaseMs, patience));
}

async function renewLease(
  client: EtcdClient,
  id: number,
  patience?: Patience,
): Promise<Lease | undefined> {
  const sentMs = monotonicMs();
  const { ttl } = await client.call(LEASE_KEEP_ALIVE, { id }, patience);
  return ttl > 0 ? leaseOf(id, sentMs, ttl) : undefined;
}

/** Revokes the lease: its process counts as dead. */
async function endLease(client: EtcdClient, id: number, patience: Patience): Promise<void> {
  await client.call(LEASE_REVOKE, { id }, patience).catch((failure: EtcdFailure) => {
    if (failure.status !== Status.NOT_FOUND) throw failure;
  });
}

/**
 * Etcd counts a lease from the moment it hears of the process, and counts all of them anew when its leader
 * changes. So as seen from when a renewal was sent, none ends before its time. (A leader that stood still
 * could end leases too early when it went on: etcd's issue 15247.)
 */
function leaseOf(id: number, sentMs: number, ttl: number): Lease {
  const ms = ttl * 1000;
  return { id, ms, untilMs: sentMs + ms * (1 - DRIFT) };
}

/** A number that no other living process has, for as long as a lease from now on. */
export async function takeNumber(client: EtcdClient, leaseMs: number): Promise<number> {
  const { lives: key } = client.keys;
  const { id } = await grantLease(client, leaseMs);
  for (;;) {
    // Each put raises the key's version, so every process counts another one.
    const { found } = await client.transact({ success: [{ put: { key } }, { range: { key } }] });
    const process = ((found[1]!.version - 1) % PROCESS_MAX) + 1;
    if ((await claimNumber(client, process, id)) !== undefined) return process;
  }
}

/** The revision since when `process` lives by this lease; undefined if another process has the number. */
async function claimNumber(
  client: EtcdClient,
  process: number,
  lease: number,
  patience?: Patience,
): Promise<number | undefined> {
  const key = client.keys.live(process);
  const request = {
    compare: [{ target: Target.CREATE, key, createRevision: 0 }],
    success: [{ put: { key, lease } }],
    failure: [{ range: { key } }],
  };
  const { succeeded, revision, found } = await client.transact(request, patience);
  if (succeeded) return revision;
  // An earlier attempt may have claimed it, although its answer was lost.
  return found[0]!.lease === lease ? found[0]!.createRevision : undefined;
}
