/** A ClusterListener that records its notifications and detects those that violate the contract. */
import type { Position } from '../../log/log-entry.ts';
import type { ClusterListener, OwnBatch } from '../cluster-log.ts';

export interface RecordedBatch {
  readonly position: Position;
  readonly entries: number;
  readonly text: string;
  readonly own: OwnBatch | undefined;
}

export class Recorder implements ClusterListener {
  readonly batches: RecordedBatch[] = [];
  alive: ReadonlyMap<number, string> = new Map();
  livesUntilMs = 0;
  lapses = 0;
  raisedLimit: number | undefined;
  /** The most recently reported start of the log. */
  base: Position = 0;
  end: Error | undefined;
  /** The contract violations detected. A correct log leaves this empty. */
  readonly violations: string[] = [];
  readonly #passed: [Position, Position][] = [];
  #next: Position;

  /** @param next The expected position of the first batch. */
  constructor(next: Position = 0) {
    this.#next = next;
  }

  get passes(): number {
    return this.#passed.length;
  }

  batch(position: Position, entries: number, bytes: Uint8Array, own: OwnBatch | undefined): void {
    this.#check(position === this.#next, `a batch at ${position} in place of ${this.#next}`);
    this.#check(this.alive.size > 0, 'a batch before the processes');
    this.#next = position + entries;
    const text = Buffer.from(bytes).toString('latin1');
    this.batches.push({ position, entries, text, own });
  }

  trimmed(position: Position): void {
    this.#check(position <= this.#next, `trimmed up to ${position}, seen up to ${this.#next}`);
    this.#check(position > this.base, `trimmed up to ${position} after ${this.base}`);
    this.base = position;
  }

  skippedTo(position: Position): void {
    this.#check(position > this.#next, `passed up to ${position}, seen up to ${this.#next}`);
    this.#passed.push([this.#next, position]);
    this.#next = this.base = position;
  }

  processes(alive: ReadonlyMap<number, string>): void {
    this.#check(this.end === undefined, 'processes after the end');
    this.alive = alive;
  }

  limitRaised(logBytes: number): void {
    this.raisedLimit = logBytes;
  }

  aliveUntil(untilMs: number): void {
    this.#check(untilMs >= this.livesUntilMs, 'a session deadline that moves backwards');
    this.livesUntilMs = untilMs;
  }

  leaseExpired(): void {
    this.lapses++;
  }

  ended(error: Error): void {
    this.#check(this.end === undefined, 'a second end');
    this.end = error;
  }

  /** Returns each recorder's batches in the range that both have covered. The two lists must be equal. */
  static common(one: Recorder, other: Recorder): [readonly string[], readonly string[]] {
    const end = Math.min(one.#next, other.#next);
    const isCommon = ({ position }: RecordedBatch): boolean =>
      position < end && !one.#hasPassed(position) && !other.#hasPassed(position);
    const linesOf = ({ batches }: Recorder): string[] =>
      batches
        .filter(isCommon)
        .map(({ position, entries, text }) => `${position}+${entries} ${text.slice(0, 40)}`);
    return [linesOf(one), linesOf(other)];
  }

  #hasPassed(position: Position): boolean {
    return this.#passed.some(([from, to]) => position >= from && position < to);
  }

  #check(isRight: boolean, violation: string): void {
    if (!isRight || this.end !== undefined) this.violations.push(violation);
  }
}
