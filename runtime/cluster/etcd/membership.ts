/**
 * Maintains this process's membership in the log. The process is alive as long as its `live` key exists,
 * which is tied to an etcd lease. Membership renews the lease. If the lease expires anyway, the process
 * rejoins by creating the key again, under the same process number.
 *
 * A *registration* is the period from one creation of the key to its deletion. It is identified by the key's
 * creation revision, `liveRevision`.
 */
import { randomInt } from 'node:crypto';
import { Conditions } from '../../../actors/conditions.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { monotonicMs } from '../../../shared-memory/real-time.ts';
import type { EtcdClient, RequestOptions } from './etcd-client.ts';
import { EtcdFailure, leaseExpiredFailure, Status } from './etcd-failure.ts';
import { LEASE_GRANT, LEASE_KEEP_ALIVE, LEASE_REVOKE, Target } from './etcd-messages.ts';

/** The number of renewals per lease period. */
const RENEWALS = 3;
const LEAVE_TIMEOUT_MS = 500;
/** The options of a request that does not keep the process alive. */
const BACKGROUND = { keepsAlive: false };

interface MemberListener {
  /** Called with the earliest monotonicMs() time at which the lease can expire, after each renewal. */
  aliveUntil(untilMs: number): void;
  /**
   * Called once the expired registration can make no more changes. Resolves when all its changes have been
   * seen.
   */
  waitForLastChanges(): Promise<void>;
  /** Called after waitForLastChanges(). Everything that follows belongs to the next registration. */
  leaseExpired(): void;
}

export class Membership {
  readonly process: number;
  readonly #client: EtcdClient;
  readonly #leaseMs: number;
  readonly #changes = new Conditions();
  #hasLeft = false;
  /**
   * The lease of the current registration. Between registrations, it is the expired lease until a new lease
   * is granted.
   */
  #lease: Lease;
  /** The revision at which the current or most recent registration began. */
  #liveRevision: number;
  #hasExpired = false;
  /** True between registrations, once the listener has been notified that the last one has ended. */
  #isRejoining = false;
  #listener!: MemberListener;

  private constructor(
    client: EtcdClient,
    leaseMs: number,
    process: number,
    lease: Lease,
    liveRevision: number,
  ) {
    this.#client = client;
    this.#leaseMs = leaseMs;
    this.process = process;
    this.#lease = lease;
    this.#liveRevision = liveRevision;
  }

  /**
   * Takes over the lease of a process number, or starts a new registration if that lease has expired.
   *
   * @param process A number from reserveProcessNumber(), which may have run in another thread.
   */
  static async resume(client: EtcdClient, leaseMs: number, process: number): Promise<Membership> {
    const key = client.keys.live(process);
    const [known] = (await client.transact({ success: [{ range: { key } }] })).found;
    const renewed = known && (await renewLease(client, known.lease));
    if (renewed !== undefined) {
      return new Membership(client, leaseMs, process, renewed, known!.createRevision);
    }
    const lease = await grantLease(client, leaseMs);
    const liveRevision = await register(client, process, lease.id);
    return new Membership(client, leaseMs, process, lease, liveRevision);
  }

  start(listener: MemberListener): void {
    this.#listener = listener;
    listener.aliveUntil(this.#lease.untilMs);
    void this.#keepAlive();
  }

  /**
   * Returns the revision at which the current registration began. Between registrations, waits for the next
   * one.
   */
  async liveRevision(timeoutMs: number, keepsAlive = true): Promise<number> {
    if (await this.#changes.once(() => !this.#isRejoining, timeoutMs, keepsAlive))
      return this.#liveRevision;
    const text = 'the lease of this process expired, and the process has not rejoined yet';
    throw new EtcdFailure('unsent', text);
  }

  /** Stores `text` in this process's `live` key. Rejects if the process is considered dead. */
  async publish(text: string): Promise<void> {
    const liveRevision = await this.liveRevision(this.#client.timeoutMs, false);
    const key = this.#client.keys.live(this.process);
    const request = {
      compare: [{ target: Target.CREATE, key, createRevision: liveRevision }],
      success: [{ put: { key, value: Buffer.from(text), lease: this.#lease.id } }],
    };
    if ((await this.#client.transact(request, BACKGROUND)).succeeded) return;
    this.reportExpired(liveRevision);
    throw leaseExpiredFailure(false);
  }

  /**
   * Reports the processes that were alive at `revision`. If this process is missing, its lease has expired.
   */
  onProcesses(alive: ReadonlyMap<number, string>, revision: number): void {
    if (revision >= this.#liveRevision && !alive.has(this.process))
      this.reportExpired(this.#liveRevision);
  }

  /** Makes the process rejoin, unless the registration that began at `liveRevision` is already replaced. */
  reportExpired(liveRevision: number): void {
    if (liveRevision !== this.#liveRevision) return;
    this.#hasExpired = true;
    this.#changes.check();
  }

  /**
   * Revokes the lease. Other processes notice at once if etcd responds, and otherwise when the lease
   * expires.
   */
  async leave(error: Error): Promise<void> {
    this.#hasLeft = true;
    this.#changes.fail(error);
    await revokeLease(this.#client, this.#lease.id, { timeoutMs: LEAVE_TIMEOUT_MS }).catch(
      () => {},
    );
  }

  async #keepAlive(): Promise<void> {
    while (!this.#hasLeft) {
      try {
        await this.#changes.once(() => this.#hasExpired, this.#lease.ms / RENEWALS, false);
        if (!this.#hasExpired) await this.#renew();
        if (this.#hasExpired && !this.#hasLeft) await this.#rejoin();
      } catch (error) {
        // The watcher reports a failure of the log itself.
        if (this.#hasLeft || error instanceof TangoError) return;
        if (!(error instanceof EtcdFailure)) throw error;
        // etcd may be unreachable for hours, so retries are unlimited.
        await this.#client.pause(this.#lease.ms / RENEWALS ** 2, false);
      }
    }
  }

  async #renew(): Promise<void> {
    const requestOptions = { timeoutMs: this.#lease.ms / RENEWALS, keepsAlive: false };
    const lease = await renewLease(this.#client, this.#lease.id, requestOptions);
    this.#hasExpired ||= lease === undefined;
    if (lease === undefined || this.#hasExpired) return;
    this.#lease = lease;
    this.#listener.aliveUntil(lease.untilMs);
  }

  async #rejoin(): Promise<void> {
    if (!this.#isRejoining) {
      // The lease may still exist if only the key was deleted.
      await revokeLease(this.#client, this.#lease.id, BACKGROUND);
      await this.#listener.waitForLastChanges();
      this.#isRejoining = true;
      this.#listener.leaseExpired();
    }
    // Reuse the lease across attempts: an earlier attempt whose response was lost may have created the key.
    this.#lease = await renewOrGrantLease(this.#client, this.#lease.id, this.#leaseMs, BACKGROUND);
    if (this.#hasLeft) return;
    const liveRevision = await register(this.#client, this.process, this.#lease.id, BACKGROUND);
    // leave() has revoked the lease in the meantime, which also deletes the key.
    if (this.#hasLeft) return;
    this.#liveRevision = liveRevision;
    this.#hasExpired = this.#isRejoining = false;
    this.#listener.aliveUntil(this.#lease.untilMs);
    this.#changes.check();
  }
}

async function register(
  client: EtcdClient,
  process: number,
  lease: number,
  requestOptions?: RequestOptions,
): Promise<number> {
  const liveRevision = await claimNumber(client, process, lease, requestOptions);
  if (liveRevision === undefined)
    throw new EtcdFailure('refused', `the process number is in use: process=${process}`);
  return liveRevision;
}

/** The highest process number. The numbers fit into the high bits of a thread's incarnation. */
const PROCESS_MAX = 32_767;
/** How much faster than the local clock etcd's clock may run, as a fraction. */
const CLOCK_DRIFT = 0.02;
const RANDOM_MAX = 2 ** 47;

interface Lease {
  readonly id: number;
  /** The TTL that etcd has granted. */
  readonly ms: number;
  /** The earliest time at which the lease can expire, on the monotonicMs() clock. */
  readonly untilMs: number;
}

/** Returns a random id that is a safe integer, unlike the 64-bit ids that etcd would choose. */
export function randomId(): number {
  return randomInt(1, RANDOM_MAX);
}

/**
 * Obtains a new lease. etcd accepts only whole seconds, and enforces a minimum TTL (2 s by default) so that
 * a lease outlasts a leader election.
 */
async function grantLease(
  client: EtcdClient,
  leaseMs: number,
  requestOptions?: RequestOptions,
): Promise<Lease> {
  const sentMs = monotonicMs();
  const id = randomId();
  const request = { ttl: Math.ceil(leaseMs / 1000), id };
  const response = await client
    .call(LEASE_GRANT, request, requestOptions)
    .catch((failure: EtcdFailure) => {
      if (!failure.message.includes('lease already exists')) throw failure;
    });
  if (response !== undefined) return leaseOf(id, sentMs, response.ttl);
  // The id is random, so the lease comes from an earlier attempt whose response was lost.
  return renewOrGrantLease(client, id, leaseMs, requestOptions);
}

/** Renews the lease, or obtains a new one if it has expired. */
async function renewOrGrantLease(
  client: EtcdClient,
  id: number,
  leaseMs: number,
  requestOptions?: RequestOptions,
): Promise<Lease> {
  return (
    (await renewLease(client, id, requestOptions)) ??
    (await grantLease(client, leaseMs, requestOptions))
  );
}

/** Renews the lease. Returns undefined if it has expired. */
async function renewLease(
  client: EtcdClient,
  id: number,
  requestOptions?: RequestOptions,
): Promise<Lease | undefined> {
  const sentMs = monotonicMs();
  const { ttl } = await client.call(LEASE_KEEP_ALIVE, { id }, requestOptions);
  return ttl > 0 ? leaseOf(id, sentMs, ttl) : undefined;
}

/** Revokes the lease, after which its process is considered dead. */
async function revokeLease(
  client: EtcdClient,
  id: number,
  requestOptions: RequestOptions,
): Promise<void> {
  await client.call(LEASE_REVOKE, { id }, requestOptions).catch((failure: EtcdFailure) => {
    if (failure.status !== Status.NOT_FOUND) throw failure;
  });
}

/**
 * Computes the lease's expiry from the time at which the request was sent. This is a lower bound, because
 * etcd starts counting when it receives the request, and restarts all leases when its leader changes. (A
 * leader that had stalled could expire leases too early when it resumed: etcd issue 15247.)
 */
function leaseOf(id: number, sentMs: number, ttl: number): Lease {
  const ms = ttl * 1000;
  return { id, ms, untilMs: sentMs + ms * (1 - CLOCK_DRIFT) };
}

/** Reserves a process number that no other live process has. The reservation lasts for one lease period. */
export async function reserveProcessNumber(client: EtcdClient, leaseMs: number): Promise<number> {
  const { processCounter: key } = client.keys;
  const { id } = await grantLease(client, leaseMs);
  for (;;) {
    // Each put increments the key's version, so every process gets a different count.
    const { found } = await client.transact({ success: [{ put: { key } }, { range: { key } }] });
    const process = ((found[1]!.version - 1) % PROCESS_MAX) + 1;
    if ((await claimNumber(client, process, id)) !== undefined) return process;
  }
}

/**
 * Creates the `live` key of `process` under the lease, and returns the revision of its creation. Returns
 * undefined if another process has the number.
 */
async function claimNumber(
  client: EtcdClient,
  process: number,
  lease: number,
  requestOptions?: RequestOptions,
): Promise<number | undefined> {
  const key = client.keys.live(process);
  const request = {
    compare: [{ target: Target.CREATE, key, createRevision: 0 }],
    success: [{ put: { key, lease } }],
    failure: [{ range: { key } }],
  };
  const { succeeded, revision, found } = await client.transact(request, requestOptions);
  if (succeeded) return revision;
  // If the key has this lease, an earlier attempt succeeded and its response was lost.
  return found[0]!.lease === lease ? found[0]!.createRevision : undefined;
}
