/**
 * The gateway of a process: the only actor that appends to its log, which follows that of a cluster.
 *
 *   threads ──"append"──▶ batches ──▶ cluster ──▶ batches of all processes, in one order ──▶ log ──▶ threads
 *
 * So every process counts the same positions. There are no tokens to lose, and no holes: whatever happens to
 * this thread, the log is the beginning of the cluster's, and a successor goes on from its tail.
 */

import type { Actor, ActorContext } from '../../actors/actor.ts';
import type { ActorHost } from '../../actors/actor-host.ts';
import { clientActor } from '../../actors/actor-ids.ts';
import type { HostedActors } from '../../actors/actor-thread.ts';
import { Conditions } from '../../actors/conditions.ts';
import type { LogMemory } from '../../actors/log-memory.ts';
import { type Message, MessageType } from '../../actors/message.ts';
import { TangoError } from '../../common/tango-error.ts';
import { UnknownFormatError, unknownFormat } from '../../common/unknown-format.ts';
import type { Flight } from '../../shared-memory/flight.ts';
import { processAfter, type Survivors } from '../../shared-memory/process-table.ts';
import type { ThreadIndex } from '../../shared-memory/thread-table.ts';
import type { ClientTimes } from '../log/client-options.ts';
import type { LogClient } from '../log/log-client.ts';
import type { Position } from '../log/log-entry.ts';
import type { Procedure } from '../log/procedure.ts';
import { clientOn } from '../log/thread-client.ts';
import { repair } from '../recovery/repair.ts';
import { Answers, type Asked, askedBy } from './answers.ts';
import { BatchSender } from './batch-sender.ts';
import type { ClusterListener, ClusterLog, OwnBatch } from './cluster-log.ts';
import type { ClusterMembership } from './clustered-log.ts';
import { EndedThreads } from './ended-threads.ts';
import { openClusterLog } from './etcd/etcd-log.ts';
import { GATEWAY_BEGINS } from './gateway-calls.ts';
import { isInLog, LogFollower } from './log-follower.ts';

/** Below zero, unlike those of the client. */
const TIMER_SEND = -1;
const TIMER_TRIM = -2;
const TIMER_PLAY = -3;
const TIMER_LOOK = -4;
/** Until what threads still need is looked at again, or what did not work is tried again. */
const AGAIN_MS = 20;
/** Of the JSON in which a process lists its living threads. */
export const SURVIVORS_FIELDS: readonly string[] = ['upTo', 'living'];

interface GatewayThread {
  readonly thread: ThreadIndex;
  readonly times: ClientTimes;
  readonly cluster: ClusterMembership;
}

/** The gateway looks as often by itself. */
const SOON_MS = 20;

/** The gateway of a process, for the one thread that loads this. */
export function gatewayOn(
  { thread, times, cluster }: GatewayThread,
  memory: LogMemory,
  flight: Flight,
): HostedActors {
  const client = clientOn({ memory, flight, thread, times, repair });
  let host: Pick<ActorHost, 'flush' | 'untilTimer'> | undefined;
  const wake = (): void => {
    // Answers leave at once. A thread that sleeps has nothing to do until its next timer, which may be new.
    host?.flush();
    if (host === undefined || host.untilTimer() < SOON_MS) memory.threads.ring(thread);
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
    isForIo: true,
    hosted: (one) => {
      host = one;
    },
  };
}

export class Gateway implements Actor, ClusterListener {
  readonly role = 'gateway';
  readonly #client: LogClient;
  readonly #wake: () => void;
  /** See ClusterMembership. */
  readonly #hasOwnLimit: boolean;
  readonly #answers = new Answers();
  readonly #sender: BatchSender;
  readonly #follower: LogFollower;
  readonly #ended: EndedThreads;
  #log: ClusterLog | undefined;
  /** What play() and trim() have begun, by timer. */
  readonly #underWay = new Set<number>();
  #sendsSoon = false;
  /** The latest request for each trim and sync under way: a client that waits for long asks again. */
  readonly #asked = new Map<string, Asked>();
  /** The cluster's log is not the one that the gateway before this one has followed. */
  #isAnother = false;
  #end: Error | undefined;
  /** Calls that wait for the tail to reach a position. */
  readonly #waiting = new Conditions();

  /** `wake` wakes the thread, and flushes the messages that were sent between its turns. */
  constructor(client: LogClient, wake: () => void, hasOwnLimit = false) {
    this.#client = client;
    this.#hasOwnLimit = hasOwnLimit;
    this.#wake = wake;
    this.#sender = new BatchSender(client, this.#answers, wake);
    this.#follower = new LogFollower(client, (position, own) => {
      if (own !== undefined) this.#sender.arrived(own, position);
      this.#waiting.look();
    });
    this.#ended = new EndedThreads(client, () => this.#sender.openSinceMs());
  }

  /** Follows the cluster from here on; settles once this process has all that there was. */
  async begin(log: ClusterLog): Promise<void> {
    await this.#run(this.#follower.begin());
    this.#log = log;
    // BEFORE the others see that the process lives: the gateway before this one may have been dead for long.
    if (this.#client.memory.processes?.isCutOff()) this.lapsed();
    // The gateway before this one may have died before it did what the last entry says.
    const tail = this.#client.tail();
    const end = await log.follow(this, Math.max(0, tail - 1)).catch((error: unknown) => {
      throw this.#end ?? error;
    });
    if (end < tail || this.#isAnother) {
      const text = 'etcd does not have what this process has read from it: open the log again';
      this.ended(new TangoError('ERR_CLUSTER', text));
      return log.close();
    }
    await this.#reached(end);
    this.#sender.begin(log);
  }

  start(context: ActorContext): void {
    this.#client.start(context);
    this.#answers.start(context);
    context.after(this.#ended.lookMs, TIMER_LOOK);
  }

  receive(message: Message, context: ActorContext): void {
    const { type, extra, extraCount } = message;
    const isRequest = type >= MessageType.GATEWAY_APPEND;
    // Meant for a gateway that has died: see ask() in gateway-calls.ts.
    if (isRequest && extra[extraCount - 1] !== this.#client.incarnation) return;
    switch (type) {
      case MessageType.GATEWAY_APPEND:
        this.#sender.take(message);
        if (this.#sender.isIdle) return this.#sender.send();
        // At the end of this turn, with what else comes in it.
        if (!this.#sendsSoon) context.after(0, TIMER_SEND);
        this.#sendsSoon = true;
        return;
      case MessageType.GATEWAY_TRIM:
        return this.#answerLater(message, (log, { position }) => this.#trimFor(log, position));
      case MessageType.GATEWAY_SYNC:
        return this.#answerLater(message, async (log) => this.#reached(await log.sync()));
      default:
        return this.#client.receive(message);
    }
  }

  onTimer(timer: number): void {
    if (timer >= 0) return this.#client.onTimer(timer);
    if (timer === TIMER_TRIM) return this.#trim();
    if (timer === TIMER_PLAY) return this.#play();
    if (timer === TIMER_LOOK) return this.#look();
    this.#sendsSoon = false;
    this.#sender.send();
  }

  onMembership(): void {
    this.#client.onMembership();
  }

  batch(position: Position, _entries: number, bytes: Uint8Array, own: OwnBatch | undefined): void {
    // Only a successor is told what this log has already. Since then, etcd may have been restored.
    if (position < this.#client.tail()) this.#isAnother ||= !isInLog(this.#client, position, bytes);
    if (this.#isAnother) return;
    // FIRST: etcd has something to do while this process puts the batch into its log.
    if (own !== undefined) this.#sender.landed(own);
    this.#follower.take({ position, bytes, own });
    this.#play();
  }

  ready(): Promise<void> {
    return this.#follower.ready();
  }

  passed(position: Position): void {
    this.#follower.take({ position, bytes: undefined });
    this.#play();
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
    const living = new Map<number, Survivors | undefined>();
    for (const [process, said] of alive) {
      const survivors: Survivors | undefined = said === '' ? undefined : JSON.parse(said);
      const field = Object.keys(survivors ?? {}).find((one) => !SURVIVORS_FIELDS.includes(one));
      if (field !== undefined) {
        return this.#refuse(unknownFormat('value in etcd', `type=live, field=${field}`));
      }
      living.set(processAfter(processesBefore, process), survivors);
    }
    this.#client.memory.processes?.setLiving(living);
    this.#ended.heard(alive.get(log.process) ?? '');
  }

  limitRaised(logBytes: number): void {
    if (!this.#hasOwnLimit) this.#client.memory.usage.setLimit(logBytes);
  }

  livesUntil(untilMs: number): void {
    this.#client.memory.processes?.livesUntil(untilMs);
  }

  lapsed(): void {
    const { threads, views } = this.#client.memory;
    for (let thread = 0; thread < threads.count; thread++) {
      // It may beat just now.
      while (!views.endSession(thread, views.beats(thread)));
    }
  }

  ended(error: Error): void {
    this.#end = error;
    this.#sender.end(error);
  }

  /** The cluster has something that this version cannot interpret: the log ends in this process. */
  #refuse(error: UnknownFormatError): void {
    this.ended(error);
    this.#waiting.fail(error);
    void this.#log?.close();
    this.#wake();
  }

  #look(): void {
    this.#sender.giveUp();
    if (this.#log !== undefined && this.#end === undefined) this.#ended.look(this.#log);
    this.#client.context.after(this.#ended.lookMs, TIMER_LOOK);
  }

  #answerLater(message: Message, ask: (log: ClusterLog, one: Asked) => Promise<Position>): void {
    const log = this.#log;
    const asked = askedBy(message);
    if (log === undefined) return this.#answers.refused(asked, GATEWAY_BEGINS);
    const key = `${asked.tenant}:${asked.sequence}`;
    const isKnown = this.#asked.has(key);
    this.#asked.set(key, asked);
    if (isKnown) return;
    const take = (): Asked => {
      const latest = this.#asked.get(key) ?? asked;
      this.#asked.delete(key);
      return latest;
    };
    ask(log, asked)
      .then(
        (position) => this.#answers.done(take(), position),
        (error) => this.#answers.failed(take(), this.#end ?? error),
      )
      .then(this.#wake);
  }

  /** Resolves once this process has trimmed it, too, as far as its threads allow. */
  async #trimFor(log: ClusterLog, position: Position): Promise<Position> {
    await log.trim(position);
    await this.#run(this.#follower.trim());
    return position;
  }

  async #reached(position: Position): Promise<Position> {
    await this.#waiting.once(() => this.#client.tail() >= position);
    return position;
  }

  #play(): void {
    this.#goOn(TIMER_PLAY, () => this.#follower.play());
  }

  #trim(): void {
    this.#goOn(TIMER_TRIM, () => this.#follower.trim());
  }

  /** Runs the procedure of `timer` unless it is under way; again in a while if something is left to do. */
  #goOn(timer: number, procedure: () => Procedure<unknown>): void {
    if (this.#underWay.has(timer)) return;
    this.#underWay.add(timer);
    const ended = (isDone: boolean): void => {
      this.#underWay.delete(timer);
      if (!isDone) this.#client.context.after(AGAIN_MS, timer);
    };
    this.#client.run(procedure(), {
      done: (isDone) => ended(isDone !== false),
      failed: (error) => {
        if (!(error instanceof TangoError)) throw error;
        // It stays under way, so nothing after the unknown entry is ever placed.
        if (error instanceof UnknownFormatError) return this.#refuse(error);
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
