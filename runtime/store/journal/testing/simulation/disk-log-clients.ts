/** The simulated clients of an on-disk log. They run random operations and record the acknowledgements. */

import { clientActor } from '../../../../../actors/actor-ids.ts';
import type { Random } from '../../../../../actors/simulation/random.ts';
import { TangoError } from '../../../../../common/tango-error.ts';
import { assert } from '../../../../../shared-memory/assert.ts';
import type { Completion } from '../../../../log/deferred.ts';
import { DurableResults } from '../../../../log/durable-results.ts';
import type { LogClient } from '../../../../log/log-client.ts';
import type { LogEntry, Position } from '../../../../log/log-entry.ts';
import type { Procedure } from '../../../../log/procedure.ts';
import { decidePosition, readPosition } from '../../../../log/read.ts';
import { trimBelow, trimEntry } from '../../../../log/requested-trim.ts';
import { trimPrefix } from '../../../../log/trims.ts';
import type { SimulatedLog } from '../../../../simulation/simulated-log.ts';
import { describeContent } from '../../../../simulation/test-log.ts';
import { type DurabilityChecker, summaryOf } from './durability-checker.ts';
import type { LogDisk } from './log-disk.ts';

/** Mean delays between operations. Callers get the write lock only while the journal is idle. */
const THINK_MS = [3, 3, 15];
const STREAMS = [1, 2];
const TEXT_MAX = 100;

type Work = 'append' | 'look' | 'read' | 'fill' | 'trim' | 'trim below' | 'compact';
const WORKS: readonly Work[] = [
  ...Array<Work>(7).fill('append'),
  ...Array<Work>(2).fill('look'),
  ...Array<Work>(2).fill('read'),
  'fill',
  'trim',
  'trim below',
  ...Array<Work>(2).fill('compact'),
];

const encoder = new TextEncoder();

export class DiskLogClients {
  /** The number of acknowledged operations. */
  acknowledged = 0;
  /** Set when the run has ended. Later results are ignored. */
  isOver = false;
  /** Set to stop the clients from starting new operations. */
  isStopping = false;
  readonly #log: SimulatedLog;
  readonly #history: DurabilityChecker;
  readonly #random: Random;
  readonly #runNumber: number;
  readonly #durable: readonly DurableResults[];
  /** The number of operations in progress for each client. */
  readonly #busy: number[];
  readonly #thinkMs: number;
  #texts = 0;

  constructor(
    log: SimulatedLog,
    disk: LogDisk,
    history: DurabilityChecker,
    random: Random,
    runNumber: number,
  ) {
    this.#log = log;
    this.#history = history;
    this.#random = random;
    this.#runNumber = runNumber;
    this.#thinkMs = random.pick(THINK_MS);
    this.#durable = log.clients.map((client, index) => {
      const actor = clientActor(index);
      const inlineSync = random.chance(0.7) ? disk.ownStep(client, actor) : undefined;
      const schedule = (task: () => void): void =>
        log.world.actAfter(actor, 0, () => log.hosted(actor)?.within(task));
      return new DurableResults(client, { kick: () => {}, inlineSync, schedule });
    });
    this.#busy = log.clients.map(() => 0);
  }

  begin(): void {
    for (const client of this.#durable.keys()) {
      for (let lanes = 1 + this.#random.below(3); lanes > 0; lanes--) this.#later(client);
    }
  }

  /** The live clients that have operations in progress. */
  get busy(): readonly number[] {
    const isAlive = (client: number): boolean => this.#log.world.isAlive(clientActor(client));
    return [...this.#busy.keys()].filter((client) => this.#busy[client] > 0 && isAlive(client));
  }

  #later(client: number): void {
    const { world } = this.#log;
    world.actAfter(clientActor(client), this.#random.exponential(this.#thinkMs), () => {
      this.#log.hosted(clientActor(client))?.within(() => this.#next(client));
    });
  }

  #next(client: number): void {
    if (this.isStopping || this.isOver) return;
    // Sometimes write the file directly, as a blocking call does.
    if (this.#random.chance(0.3)) this.#durable[client].trySyncInline();
    if (this.isOver) return;
    const work = this.#random.pick(WORKS);
    const { tail } = this.#log;
    const position = this.#random.below(tail + 1);
    if (work === 'append' || tail === 0) return this.#append(client);
    if (work === 'look') return this.#peek(client, Math.max(0, tail - 1 - this.#random.below(3)));
    if (work === 'read') return this.#read(client, this.#oldPosition(), readPosition);
    if (work === 'fill') return this.#read(client, this.#oldPosition(), decidePosition);
    if (work === 'trim') return this.#trim(client, this.#oldPosition());
    this.#trimBelow(client, position, work === 'compact');
  }

  /** Returns a random position below the tail, usually at or above the trim mark. */
  #oldPosition(): Position {
    const { tail, memory } = this.#log;
    const from = this.#random.chance(0.8) ? Math.min(memory.sequencer.trimMark(), tail - 1) : 0;
    return from + this.#random.below(tail - from);
  }

  /** Creates a completion that calls `done` once everything the operation depends on is durable. */
  #completion<T>(client: number, done: (value: T) => void): Completion<T> {
    this.#busy[client]++;
    const end = (then: () => void): void => {
      if (this.isOver) return;
      this.#busy[client]--;
      then();
      this.#later(client);
    };
    return this.#durable[client].wrap<T>({
      done: (value) =>
        end(() => {
          this.acknowledged++;
          done(value);
        }),
      failed: (error) =>
        end(() => {
          if (!(error instanceof TangoError) || error.code === 'ERR_CORRUPT') throw error;
          this.#log.world.mark(`failed: ${error.code}`);
        }),
    });
  }

  #append(client: number): void {
    const acknowledged = this.#completion<Position>(client, (position) =>
      this.#acknowledge(position),
    );
    const rest = '.'.repeat(this.#random.below(TEXT_MAX));
    this.#appendText(client, `v${this.#runNumber}.${++this.#texts}${rest}`, acknowledged);
  }

  #appendText(client: number, text: string, { done, failed }: Completion<Position>): void {
    const streams = STREAMS.filter(() => this.#random.chance(0.5));
    const completion = { done, failed };
    this.#log.clients[client].append(encoder.encode(text), streams, false, completion);
  }

  #acknowledge(position: Position): void {
    const [content] = this.#log.at(position).slice(-1);
    // Another client may have trimmed it meanwhile.
    if (content.includes(':')) this.#history.acknowledge(position, content);
  }

  /** Reads a position from memory now, and records the result once it is durable. */
  #peek(client: number, position: Position): void {
    const [content] = this.#log.at(position).slice(-1);
    const acknowledged = this.#completion<string>(client, () => {
      if (content.includes(':')) this.#history.acknowledge(position, content);
    });
    acknowledged.done(content);
  }

  #read(client: number, position: Position, read: typeof readPosition): void {
    const { world, memory } = this.#log;
    const wasTrimmed = this.#history.isTrimmed(position);
    const wasEvicted = position < memory.sequencer.windowMark();
    const acknowledged = this.#completion<string>(client, (content) => {
      if (content.includes(':')) this.#history.acknowledge(position, content);
    });
    const done = (entry: LogEntry): void => {
      if (this.isOver) return;
      const content = describeContent(entry.kind === 'data' ? entry : entry.kind);
      const trimMark = memory.sequencer.trimMark();
      this.#history.checkRead(position, content, trimMark);
      assert(
        !wasTrimmed || content === 'trimmed',
        `a trimmed entry is not read: position=${position}`,
      );
      if (wasEvicted && position >= trimMark) world.mark(`read from the file: ${entry.kind}`);
      acknowledged.done(content);
    };
    this.#run(client, (one) => read(one, position), { done, failed: acknowledged.failed });
  }

  #trim(client: number, position: Position): void {
    this.#history.trims(position);
    const acknowledged = this.#completion<void>(client, () =>
      this.#history.acknowledgeTrim(position),
    );
    this.#run(client, (one) => trimEntry(one, position), acknowledged);
  }

  /** Appends a summary entry and then trims the prefix, without waiting for the summary to be durable. */
  #trimBelow(client: number, position: Position, isCompaction: boolean): void {
    const acknowledged = this.#completion<void>(client, () => {
      if (!isCompaction) this.#history.acknowledgePrefixTrim(position);
    });
    const trim = isCompaction ? trimPrefix : trimBelow;
    const summary = `${summaryOf(position)} of ${this.#runNumber}.${++this.#texts}`;
    this.#appendText(client, summary, {
      done: (at) => {
        this.#history.summarizes(at, summary);
        this.#run(client, (one) => trim(one, position), acknowledged);
      },
      failed: acknowledged.failed,
    });
  }

  #run<T>(
    client: number,
    work: (one: LogClient) => Procedure<T>,
    acknowledged: Completion<T>,
  ): void {
    const one = this.#log.clients[client];
    one.run(work(one), acknowledged);
  }
}
