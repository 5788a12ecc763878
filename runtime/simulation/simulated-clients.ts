/** Runs random operations on the clients of a simulated log and records their history. */
import { clientActor } from '../../actors/actor-ids.ts';
import { MessageType } from '../../actors/message.ts';
import { rebuildOf } from '../../actors/next-projection.ts';
import { NO_SEQUENCER } from '../../actors/projection.ts';
import type { Random } from '../../actors/simulation/random.ts';
import type { Simulation } from '../../actors/simulation/simulation.ts';
import { assert } from '../../shared-memory/assert.ts';
import { trimPosition } from '../log/chain.ts';
import type { LogClient } from '../log/log-client.ts';
import { type LogEntry, type Position, toPublicEntry } from '../log/log-entry.ts';
import { call, type Procedure } from '../log/procedure.ts';
import { decidePosition, readPosition } from '../log/read.ts';
import { trimPrefix } from '../log/trims.ts';
import { checkpointStreams } from '../recovery/stream-checkpointer.ts';
import type { LoggedOperation, OperationOutcome } from './log-checker.ts';
import type { Invariants } from './simulated-invariants.ts';
import type { Outcome, SimulatedLog } from './simulated-log.ts';
import type { Observer } from './simulated-observer.ts';
import { StreamPlayer } from './stream-player.ts';

export const STREAMS = [1, 2, 3] as const;
/** How many operations a client runs, and the mean delay between one operation and the next. */
const OPERATIONS_MIN = 4;
const OPERATIONS_SPREAD = 7;
const THINK_MS = 4;
/** Positions between two checkpoints of the stream state. */
const CHECKPOINT_EVERY = 3;
const CHANGE_CHANCE = 0.08;
const BATCH_CHANCE = 0.4;

type Step =
  'append' | 'read' | 'fill' | 'trim' | 'trim prefix' | 'tail' | 'play' | 'abandon' | 'checkpoint';

const STEPS: readonly Step[] = [
  ...Array<Step>(9).fill('append'),
  ...Array<Step>(4).fill('read'),
  ...Array<Step>(2).fill('fill'),
  'trim',
  'trim prefix',
  'tail',
  ...Array<Step>(3).fill('play'),
  ...Array<Step>(2).fill('abandon'),
  'checkpoint',
];

const STEPS_WITHOUT_PLAY = STEPS.filter((step) => step !== 'play');

export interface SimulatedClientsOptions {
  /** Whether clients play streams. Playback is unreliable if positions can be granted twice. */
  readonly plays: boolean;
  /** Whether clients append several entries at once. */
  readonly batches: boolean;
  /** Returns a projection change for a client to perform. If undefined, clients never reconfigure. */
  readonly change: (() => (client: LogClient) => Procedure<unknown>) | undefined;
}

export class SimulatedClients {
  readonly players: StreamPlayer[];
  readonly #world: Simulation;
  readonly #random: Random;
  readonly #log: SimulatedLog;
  readonly #observer: Observer;
  readonly #invariants: Invariants;
  readonly #options: SimulatedClientsOptions;
  readonly #ended: LoggedOperation[] = [];
  /** The operations in progress, keyed by call time. */
  readonly #open = new Map<number, LoggedOperation>();
  readonly #remaining: number[];
  /** A logical clock that ticks at every call and return, so that all timestamps are distinct. */
  #moment = 0;
  #appends = 0;
  #wasFull = false;
  #checkpoints = 0;

  /** Drives the clients that the log has now, but not clients added later. */
  constructor(
    log: SimulatedLog,
    observer: Observer,
    invariants: Invariants,
    options: SimulatedClientsOptions,
  ) {
    this.#log = log;
    this.#world = log.world;
    this.#random = log.world.random;
    this.#observer = observer;
    this.#invariants = invariants;
    this.#options = options;
    this.players = log.clients.flatMap((client) =>
      STREAMS.map((stream) => new StreamPlayer(client, stream)),
    );
    this.#remaining = log.clients.map(() => OPERATIONS_MIN + this.#random.below(OPERATIONS_SPREAD));
  }

  begin(): void {
    for (const index of this.#remaining.keys()) {
      this.#scheduleNext(index);
      // Some clients run two operations concurrently.
      if (this.#random.chance(0.4)) this.#scheduleNext(index);
    }
  }

  /** The number of checkpoints in progress, including checkpoints that dead clients started. */
  get checkpoints(): number {
    return this.#checkpoints;
  }

  allEnded(): boolean {
    return this.#remaining.every((left, i) => left === 0 || !this.#isAlive(i));
  }

  /** Returns true if no live client has an operation in progress. */
  areQuiet(): boolean {
    return this.#log.clients.every((client, i) => client.busy === 0 || !this.#isAlive(i));
  }

  /** Checks that every operation of a live client has completed. Call this after the faults have ended. */
  checkAllEnded(): void {
    this.#log.clients.forEach((client, i) => {
      if (!this.#isAlive(i)) return;
      assert(client.busy === 0, `every operation ends: client=${i}, busy=${client.busy}`);
      assert((this.#remaining[i] ?? 0) === 0, 'every operation was begun');
    });
    for (const { client, kind } of this.#open.values()) {
      assert(!this.#isAlive(client), `an operation of a living client has ended: ${kind}`);
    }
  }

  /** Returns all operations that were started. */
  history(): LoggedOperation[] {
    // If the client died, the operation's outcome is unknown.
    const open = [...this.#open.values()].map((one) => ({
      ...one,
      return: Number.POSITIVE_INFINITY,
    }));
    return [...this.#ended, ...open];
  }

  #isAlive(client: number): boolean {
    return this.#world.isAlive(clientActor(client));
  }

  /** Schedules the client's next operation after a random delay. */
  #scheduleNext(client: number): void {
    const delay = this.#random.exponential(THINK_MS);
    this.#world.actAfter(clientActor(client), delay, () => {
      this.#log.hosted(clientActor(client))?.within(() => this.#next(client));
    });
  }

  #next(client: number): void {
    if (this.#remaining[client] === 0) return;
    this.#remaining[client]--;
    const random = this.#random;
    const { change } = this.#options;
    if (change !== undefined && random.chance(CHANGE_CHANCE)) {
      this.#log.run(client, change(), (outcome) => this.#finished(client, outcome));
      return;
    }
    const step = random.pick(this.#options.plays ? STEPS : STEPS_WITHOUT_PLAY);
    const { tail } = this.#log;
    const position = random.below(tail + 1);
    switch (step) {
      case 'append':
        return this.#append(client);
      case 'tail':
        return this.#tail(client);
      case 'play':
        return this.#play(client, random.below(STREAMS.length), random.chance(0.5));
      case 'abandon':
        return this.#abandon(client, random.pick(STREAMS), 1 + random.below(5));
      case 'checkpoint':
        return this.#checkpoint(client);
      case 'read':
        return this.#read(client, position, readPosition);
      default:
        if (tail === 0) return this.#append(client);
    }
    const below = random.below(tail);
    if (step === 'fill') this.#read(client, below, decidePosition);
    else if (step === 'trim') this.#trim(step, client, below, trimPosition);
    else this.#trim(step, client, random.below(1 + Math.ceil(tail / 2)), trimPrefix);
  }

  /** Checks a completed operation's error, if any, and schedules the next operation. */
  #finished(client: number, outcome: Outcome<unknown>): void {
    if (outcome.kind === 'failed' && outcome.code === 'ERR_CORRUPT') {
      assert(outcome.position !== undefined, 'the error says what is lost');
      this.#world.mark('lost positions reported');
    }
    this.#scheduleNext(client);
  }

  #append(client: number): void {
    const streams = STREAMS.filter(() => this.#random.chance(0.4));
    if (!this.#options.batches || !this.#random.chance(BATCH_CHANCE)) {
      return this.#appendSeparately(client, streams, 1);
    }
    const count = 2 + this.#random.below(3);
    if (this.#random.chance(0.5)) this.#appendSeparately(client, streams, count);
    else this.#appendMany(client, streams, count);
  }

  /** Starts `count` appends at once. On the mailbox link, all but the first append share their messages. */
  #appendSeparately(client: number, streams: readonly number[], count: number): void {
    let pending = count;
    for (let i = 0; i < count; i++) {
      const { value, end } = this.#beginAppend(client);
      this.#log.append(client, value, streams, (outcome) => {
        if (--pending === 0) this.#finished(client, outcome);
        end(outcome);
      });
    }
  }

  #appendMany(client: number, streams: readonly number[], count: number): void {
    const appends = Array.from({ length: count }, () => this.#beginAppend(client));
    const values = appends.map(({ value }) => value);
    this.#log.appendMany(client, values, streams, (outcome, positions) => {
      this.#finished(client, outcome);
      for (const [i, { end }] of appends.entries()) {
        assert(!(positions[i] <= positions[i - 1]), 'the positions of a batch ascend');
        if (i < positions.length) end({ kind: 'done', value: positions[i] });
        else if (outcome.kind === 'failed') end(outcome);
        else assert(false, 'every payload of a batch has a position');
      }
    });
  }

  /** Records the start of an append, and returns its value and a function that records its outcome. */
  #beginAppend(client: number): { value: string; end(outcome: Outcome<Position>): void } {
    const value = `v${++this.#appends}`;
    const logged = this.#begin('append', client, -1, value, 'unknown');
    const end = (outcome: Outcome<Position>): void => {
      if (outcome.kind === 'done') {
        if (this.#wasFull) this.#world.mark('append after a full log');
        this.#invariants.acknowledged(outcome.value, value);
        this.#observer.acknowledged(this.#log.clients[client], outcome.value);
        return logged.end('ok', outcome.value);
      }
      // If the error names a position, the entry may have been written there.
      const unknown = outcome.position !== undefined;
      assert(!unknown || outcome.mayBeApplied === true, 'the error has an unknown outcome');
      if (unknown) this.#world.mark('unknown outcome');
      else if (outcome.code === 'ERR_LOG_FULL') this.#foundFull();
      logged.end(unknown ? 'unknown' : 'failed', -1);
    };
    return { value, end };
  }

  /**
   * Records an append that failed with ERR_LOG_FULL. The checker verifies that its value is not in the log.
   */
  #foundFull(): void {
    this.#wasFull = true;
    this.#world.mark('append found the log full');
  }

  #tail(client: number): void {
    const logged = this.#begin('tail', client, 0, '');
    const one = this.#log.clients[client];
    one.enter();
    const tail = one.tail();
    one.exit();
    logged.end('ok', tail);
    this.#scheduleNext(client);
  }

  #read(
    client: number,
    position: Position,
    procedure: (client: LogClient, position: Position) => Procedure<LogEntry>,
  ): void {
    const logged = this.#begin('read', client, position, '');
    const isHole = this.#log.isHole(position);
    this.#log.run(
      client,
      (one) => procedure(one, position),
      (outcome) => {
        this.#finished(client, outcome);
        if (isHole && outcome.kind === 'done') this.#world.mark('read hit a hole');
        if (outcome.kind === 'done') return logged.endWith(toPublicEntry(outcome.value));
        logged.end(outcome.code === 'ERR_UNWRITTEN' ? 'unwritten' : 'failed', position);
      },
    );
  }

  #trim(
    kind: 'trim' | 'trim prefix',
    client: number,
    position: Position,
    procedure: (client: LogClient, position: Position) => Procedure<void>,
  ): void {
    const logged = this.#begin(kind, client, position, '');
    const playing = this.players.some((player) => player.playing);
    const rebuilding = rebuildOf(this.#log.projection) !== undefined;
    this.#log.run(
      client,
      (one) => procedure(one, position),
      (outcome) => {
        this.#finished(client, outcome);
        const isDone = outcome.kind === 'done';
        if (playing && isDone) this.#world.mark('trim during playback');
        if (rebuilding && isDone) this.#world.mark('trim during rebuild');
        logged.end(isDone ? 'ok' : 'failed', position);
      },
    );
  }

  #play(client: number, stream: number, byNext: boolean): void {
    const player = this.players[client * STREAMS.length + stream];
    if (player.playing) return this.#scheduleNext(client);
    const called = ++this.#moment;
    player.playing = true;
    player.onEntry = (position, value) => {
      const one = { kind: 'play', client, position, value, outcome: 'value' } as const;
      this.#ended.push({ ...one, call: called, return: ++this.#moment });
    };
    this.#log.run(
      client,
      () => player.play(byNext),
      (outcome) => {
        player.playing = false;
        this.#finished(client, outcome);
      },
    );
  }

  #checkpoint(client: number): void {
    const base = this.#log.tail;
    this.#checkpoints += 1;
    this.#log.run(
      client,
      (one) => checkpointStreams(one, CHECKPOINT_EVERY),
      (outcome) => {
        this.#checkpoints -= 1;
        const isWritten = this.#log.memory.sequencer.checkpointPosition() >= base;
        if (outcome.kind === 'done' && isWritten) {
          this.#observer.checkpoint = { base, last: this.#log.tail };
        }
        this.#finished(client, outcome);
      },
    );
  }

  /** Acquires tokens and writes nothing, like a client that dies right after the sequencer's reply. */
  #abandon(client: number, stream: number, tokens: number): void {
    this.#log.run(
      client,
      function* (one): Procedure<void> {
        for (let i = 0; i < tokens; i++) {
          const { epoch, sequencer } = one.map;
          if (sequencer === NO_SEQUENCER) return;
          const type = MessageType.SEQUENCER_NEXT;
          yield* call({ to: sequencer, type, epoch, extra: [stream] });
        }
      },
      (outcome) => this.#finished(client, outcome),
    );
  }

  /**
   * Records the start of an operation. Call end() or endWith() on the result when the operation completes.
   */
  #begin(
    kind: LoggedOperation['kind'],
    client: number,
    position: Position,
    value: string,
    pendingOutcome: OperationOutcome = 'failed',
  ): { end(outcome: OperationOutcome, at: Position): void; endWith(entry: LogEntry): void } {
    const called = ++this.#moment;
    const base = {
      kind,
      client,
      position,
      value,
      call: called,
      return: 0,
      outcome: pendingOutcome,
    };
    this.#open.set(called, base);
    const log = (outcome: OperationOutcome, at: Position, text = value): void => {
      this.#open.delete(called);
      const returned = ++this.#moment;
      this.#ended.push({ ...base, outcome, position: at, value: text, return: returned });
    };
    return {
      end: log,
      endWith: (entry) => {
        if (entry.kind === 'data') log('value', entry.position, textOf(entry.payload));
        else log(entry.kind, entry.position);
      },
    };
  }
}

const decoder = new TextDecoder();

function textOf(payload: Uint8Array): string {
  return decoder.decode(payload);
}
