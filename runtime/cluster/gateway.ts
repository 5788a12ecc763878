/**
 * The gateway connects a process to the cluster. It is the only actor that appends to the process's copy of
 * the log.
 *
 *   threads ──"append"──▶ batches ──▶ cluster ──▶ batches of all processes, in one order ──▶ log ──▶ threads
 *
 * Every process therefore assigns the same positions. Threads do not get positions from the sequencer, so
 * there are no holes. If the gateway's thread dies, the copy is still a prefix of the cluster's log, and
 * the replacement gateway (the successor) continues from the copy's tail.
 */

import type { Actor, ActorContext } from '../../actors/actor.ts';
import type { ActorHost } from '../../actors/actor-host.ts';
import { clientActor } from '../../actors/actor-ids.ts';
import type { HostedActors } from '../../actors/actor-thread.ts';
import { Conditions } from '../../actors/conditions.ts';
import { type Message, MessageType } from '../../actors/message.ts';
import { TangoError } from '../../common/tango-error.ts';
import { UnknownFormatError, unknownFormat } from '../../common/unknown-format.ts';
import { type LivenessReport, processAfter } from '../../shared-memory/process-table.ts';
import { type ActorThread, clientOn, type LogClient } from '../log/log-client.ts';
import type { Position } from '../log/log-entry.ts';
import type { Procedure } from '../log/procedure.ts';
import { repair } from '../recovery/repair.ts';
import { SessionSurvey } from '../recovery/session-survey.ts';
import { BatchSender } from './batch-sender.ts';
import type { ClusterListener, ClusterLog, OwnBatch } from './cluster-log.ts';
import { openClusterLog } from './etcd/etcd-log.ts';
import { GATEWAY_STARTING, type PendingRequest, Replies, requestOf } from './gateway-calls.ts';
import type { ClusterMembership } from './join-log.ts';
import { isInLog, LogFollower } from './log-follower.ts';

/** The gateway's timer ids are negative, to distinguish them from the timers of its log client. */
const TIMER_SEND = -1;
const TIMER_TRIM = -2;
const TIMER_PLACE = -3;
/** Periodically fails overdue appends, and publishes the live threads. */
const TIMER_POLL = -4;
/** The delay before retrying a trim that a thread's hold has blocked, or a procedure that has failed. */
const RETRY_MS = 20;
/** The known fields of the JSON in which a process lists its live threads. */
export const SURVIVORS_FIELDS: readonly string[] = ['upTo', 'living'];

/** A sleeping thread checks its timers at this interval anyway, so only an earlier timer needs a wake-up. */
const SOON_MS = 20;

/** Creates the gateway on the backend thread. The thread is ready once it has caught up with the cluster. */
export function gatewayOn(on: ActorThread, cluster: ClusterMembership): HostedActors {
  const { memory, thread } = on;
  const client = clientOn({ ...on, repair });
  let host: Pick<ActorHost, 'flush' | 'msUntilTimer'> | undefined;
  const wake = (): void => {
    // Flush the replies at once. Wake the thread only if a timer is due soon, since it may have just been
    // set.
    host?.flush();
    if (host === undefined || host.msUntilTimer() < SOON_MS) memory.threads.wake(thread);
  };
  const gateway = new Gateway(client, wake, cluster.hasOwnLimit);
  const opened = openClusterLog(cluster, cluster.process);
  const finish = (): void => {
    opened.then((log) => log.close()).catch(() => {});
  };
  return {
    specs: [{ id: clientActor(thread), actor: gateway }],
    adopt: () => undefined,
    watched: opened.then((log) => gateway.begin(log)),
    finish,
    servesIo: true,
    hosted: (actorHost) => {
      host = actorHost;
    },
  };
}

export class Gateway implements Actor, ClusterListener {
  readonly role = 'gateway';
  readonly #client: LogClient;
  readonly #wake: () => void;
  /** True if this process applies its own `logBytes`, because the shared log has no limit. */
  readonly #hasOwnLimit: boolean;
  readonly #replies = new Replies();
  readonly #sender: BatchSender;
  readonly #follower: LogFollower;
  readonly #survivors: SurvivorPublisher;
  #log: ClusterLog | undefined;
  /** The timer ids of the procedures that #place() and #trim() have started, and that are still running. */
  readonly #running = new Set<number>();
  #isSendScheduled = false;
  /**
   * The latest request for each trim and sync in progress. A client repeats its request if the reply takes
   * long.
   */
  readonly #requests = new Map<string, PendingRequest>();
  /** True if the cluster's log has diverged from the log that the previous gateway followed. */
  #hasDiverged = false;
  #endError: Error | undefined;
  /** Calls that wait for the tail to reach a position. */
  readonly #waiting = new Conditions();

  /**
   * @param wake Wakes the thread and flushes its messages. Code that runs outside receive() and onTimer(),
   *   such as a promise callback, must call it.
   */
  constructor(client: LogClient, wake: () => void, hasOwnLimit = false) {
    this.#client = client;
    this.#hasOwnLimit = hasOwnLimit;
    this.#wake = wake;
    this.#sender = new BatchSender(client, this.#replies, wake);
    this.#follower = new LogFollower(client, (position, own) => {
      if (own !== undefined) this.#sender.onPlaced(own, position);
      this.#waiting.check();
    });
    this.#survivors = new SurvivorPublisher(client, () => this.#sender.oldestPendingMs());
  }

  /** Starts following the cluster's log. Resolves once this process has caught up. */
  async begin(log: ClusterLog): Promise<void> {
    await this.#run(this.#follower.begin());
    this.#log = log;
    // If the process was without a gateway for so long that its lease may have expired, end its sessions
    // BEFORE other processes see it alive again.
    if (this.#client.memory.processes?.isCutOff()) this.leaseExpired();
    // Start with the copy's last entry. If it is a trim entry (see trimEntryOf()), the previous gateway may
    // have died before it applied the trim.
    const tail = this.#client.tail();
    const end = await log.follow(this, Math.max(0, tail - 1)).catch((error: unknown) => {
      throw this.#endError ?? error;
    });
    if (end < tail || this.#hasDiverged) {
      const text = 'etcd no longer has data that this process has read; open the log again';
      this.ended(new TangoError('ERR_CLUSTER', text));
      return log.close();
    }
    await this.#waitForTail(end);
    this.#sender.begin(log);
  }

  start(context: ActorContext): void {
    this.#client.start(context);
    this.#replies.start(context);
    context.after(this.#survivors.pollMs, TIMER_POLL);
  }

  receive(message: Message, context: ActorContext): void {
    const { type, extra, extraCount } = message;
    const isRequest = type >= MessageType.GATEWAY_APPEND;
    // Ignore a request that was meant for a previous gateway. See sendRequest() in gateway-calls.ts.
    if (isRequest && extra[extraCount - 1] !== this.#client.incarnation) return;
    switch (type) {
      case MessageType.GATEWAY_APPEND:
        this.#sender.enqueue(message);
        if (this.#sender.isIdle) return this.#sender.send();
        // Send after the messages that are already waiting, so that they share a batch.
        if (!this.#isSendScheduled) context.after(0, TIMER_SEND);
        this.#isSendScheduled = true;
        return;
      case MessageType.GATEWAY_TRIM:
        return this.#replyAsync(message, (log, { position }) => this.#trimFor(log, position));
      case MessageType.GATEWAY_SYNC:
        return this.#replyAsync(message, async (log) => this.#waitForTail(await log.sync()));
      default:
        return this.#client.receive(message);
    }
  }

  onTimer(timer: number): void {
    if (timer >= 0) return this.#client.onTimer(timer);
    if (timer === TIMER_TRIM) return this.#trim();
    if (timer === TIMER_PLACE) return this.#place();
    if (timer === TIMER_POLL) return this.#poll();
    this.#isSendScheduled = false;
    this.#sender.send();
  }

  onMembership(): void {
    this.#client.onMembership();
  }

  batch(position: Position, _entries: number, bytes: Uint8Array, own: OwnBatch | undefined): void {
    // Only a successor receives batches that the copy already has. Compare them, in case etcd was restored.
    if (position < this.#client.tail())
      this.#hasDiverged ||= !isInLog(this.#client, position, bytes);
    if (this.#hasDiverged) return;
    // Send the next batch FIRST, so that etcd works on it while this process places the current one.
    if (own !== undefined) this.#sender.onCommitted(own);
    this.#follower.enqueue({ position, bytes, own });
    this.#place();
  }

  ready(): Promise<void> {
    return this.#follower.ready();
  }

  skippedTo(position: Position): void {
    this.#follower.enqueue({ position, bytes: undefined });
    this.#place();
    this.#trim();
  }

  trimmed(position: Position): void {
    this.#follower.trimmed(position);
    this.#trim();
  }

  processes(alive: ReadonlyMap<number, string>): void {
    const log = this.#log;
    if (log === undefined) return;
    const { processesBefore = 0 } = log.shape;
    const living = new Map<number, LivenessReport | undefined>();
    for (const [process, published] of alive) {
      const survivors: LivenessReport | undefined =
        published === '' ? undefined : JSON.parse(published);
      const field = Object.keys(survivors ?? {}).find((name) => !SURVIVORS_FIELDS.includes(name));
      if (field !== undefined) {
        return this.#endAtUnknownFormat(
          unknownFormat('value in etcd', `type=live, field=${field}`),
        );
      }
      living.set(processAfter(processesBefore, process), survivors);
    }
    this.#client.memory.processes?.setLiveProcesses(living);
    this.#survivors.onPublished(alive.get(log.process) ?? '');
  }

  limitRaised(logBytes: number): void {
    if (!this.#hasOwnLimit) this.#client.memory.usage.setLimit(logBytes);
  }

  aliveUntil(untilMs: number): void {
    this.#client.memory.processes?.setSafeUntil(untilMs);
  }

  /** Ends the session of every thread, because other processes may have released what they held. */
  leaseExpired(): void {
    this.#survivors.survey.endAllSessions();
  }

  ended(error: Error): void {
    this.#endError = error;
    this.#sender.end(error);
  }

  /**
   * Stops following the log and fails all changes, because the cluster has data that this version cannot
   * interpret.
   */
  #endAtUnknownFormat(error: UnknownFormatError): void {
    this.ended(error);
    this.#waiting.fail(error);
    void this.#log?.close();
    this.#wake();
  }

  #poll(): void {
    this.#sender.expireOverdue();
    if (this.#log !== undefined && this.#endError === undefined) this.#survivors.poll(this.#log);
    this.#client.context.after(this.#survivors.pollMs, TIMER_POLL);
  }

  /**
   * Runs `perform` for a trim or sync request, and replies with its result. A retry of a request that is in
   * progress only replaces the request to which the reply is addressed.
   */
  #replyAsync(
    message: Message,
    perform: (log: ClusterLog, request: PendingRequest) => Promise<Position>,
  ): void {
    const log = this.#log;
    const pendingRequest = requestOf(message);
    if (log === undefined) return this.#replies.rejected(pendingRequest, GATEWAY_STARTING);
    const key = `${pendingRequest.tenant}:${pendingRequest.sequence}`;
    const isKnown = this.#requests.has(key);
    this.#requests.set(key, pendingRequest);
    if (isKnown) return;
    const takeLatestRequest = (): PendingRequest => {
      const latest = this.#requests.get(key) ?? pendingRequest;
      this.#requests.delete(key);
      return latest;
    };
    perform(log, pendingRequest)
      .then(
        (position) => this.#replies.done(takeLatestRequest(), position),
        (error) => this.#replies.failed(takeLatestRequest(), this.#endError ?? error),
      )
      .then(this.#wake);
  }

  /** Trims the cluster's log, and then this process's copy as far as its holds and pins allow. */
  async #trimFor(log: ClusterLog, position: Position): Promise<Position> {
    await log.trim(position);
    await this.#run(this.#follower.trim());
    return position;
  }

  async #waitForTail(position: Position): Promise<Position> {
    await this.#waiting.once(() => this.#client.tail() >= position);
    return position;
  }

  #place(): void {
    this.#runWithRetry(TIMER_PLACE, () => this.#follower.placeBacklog());
  }

  #trim(): void {
    this.#runWithRetry(TIMER_TRIM, () => this.#follower.trim());
  }

  /**
   * Runs the procedure unless it is already running. If it fails or returns false, sets `timer` to retry
   * it.
   */
  #runWithRetry(timer: number, procedure: () => Procedure<unknown>): void {
    if (this.#running.has(timer)) return;
    this.#running.add(timer);
    const ended = (isDone: boolean): void => {
      this.#running.delete(timer);
      if (!isDone) this.#client.context.after(RETRY_MS, timer);
    };
    this.#client.run(procedure(), {
      done: (isDone) => ended(isDone !== false),
      failed: (error) => {
        if (!(error instanceof TangoError)) throw error;
        // After an entry of an unknown format, the procedure stays marked as running, so that no later entry
        // is ever placed.
        if (error instanceof UnknownFormatError) return this.#endAtUnknownFormat(error);
        ended(false);
      },
    });
    this.#wake();
  }

  #run(procedure: Procedure<unknown>): Promise<unknown> {
    const ended = new Promise((done, failed) => this.#client.run(procedure, { done, failed }));
    this.#wake();
    return ended;
  }
}

/** The delay before a retry after the cluster has rejected an update. */
const PUBLISH_RETRY_MS = 1000;

/**
 * Publishes the live threads of this process (the survivors) and their current sessions. Other processes
 * learn from this report that a thread has exited, or has lost its session because it stalled. They release
 * the thread's locks and ephemeral nodes only then.
 *
 *   the thread exits or its session ends ──▶ the thread's last entries reach the log ──▶ publish
 */
class SurvivorPublisher {
  readonly survey: SessionSurvey;
  readonly #client: LogClient;
  readonly #oldestPendingMs: () => number;
  #published = '';
  /** A report that waits to be published, and the time at which it was made. */
  #unpublished: { readonly text: string; readonly ms: number } | undefined;
  #isPublishing = false;
  #retryAtMs = 0;

  /**
   * @param oldestPendingMs Returns the arrival time of the oldest entry that is not in the log yet, or
   *   Infinity if there is no such entry.
   */
  constructor(client: LogClient, oldestPendingMs: () => number) {
    this.#client = client;
    this.#oldestPendingMs = oldestPendingMs;
    this.survey = new SessionSurvey(client);
  }

  get pollMs(): number {
    return this.survey.pollMs;
  }

  /** Records that `text` is the value that all processes currently see for this process. */
  onPublished(text: string): void {
    this.#published = text;
    if (this.#unpublished?.text === text) this.#unpublished = undefined;
  }

  /** Ends the sessions of stalled threads, and publishes the report if it has changed. */
  poll(log: ClusterLog): void {
    const { memory, context } = this.#client;
    // If no thread has ever had a session, there is nothing to release.
    if (memory.views.users() === 0) return;
    this.survey.endStalledSessions();
    if (this.#isPublishing || context.now() < this.#retryAtMs) return;
    const report = this.#unpublished;
    if (report === undefined) {
      const text = JSON.stringify(this.survey.report());
      if (text !== this.#published) this.#unpublished = { text, ms: context.now() };
      return;
    }
    // The last entries of a thread that the report declares ended reach the gateway within one polling
    // interval after the report was made. Wait until these entries have reached the cluster.
    if (this.#oldestPendingMs() <= report.ms + this.pollMs) return;
    this.#unpublished = undefined;
    void this.#publish(log, report.text);
  }

  async #publish(log: ClusterLog, text: string): Promise<void> {
    this.#isPublishing = true;
    try {
      await log.publish(text);
    } catch (error) {
      if (!(error instanceof TangoError)) throw error;
      this.#retryAtMs = this.#client.context.now() + PUBLISH_RETRY_MS;
    }
    this.#isPublishing = false;
  }
}
