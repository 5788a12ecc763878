/**
 * Records a simulation in two forms: a running hash of all events, for checking that two runs were
 * identical, and the most recent events, for failure messages. Events are stored as numbers, and formatted
 * only on request.
 */
import { highWord, lowWord } from '../../shared-memory/words.ts';
import { type ActorId, type Message, MessageType } from '../message.ts';

export const TraceEvent = {
  STARTED: 0,
  SENT: 1,
  LOST: 2,
  DELIVERED: 3,
  /** A message arrived at a dead or unknown actor. */
  VANISHED: 4,
  TIMER: 5,
  ACTED: 6,
  STALLED: 7,
  WOKEN: 8,
  KILLED: 9,
  REMOVED: 10,
  /** An actor caught its KillSignal. */
  SWALLOWED: 11,
  /** The onKilled listeners were notified of a death. */
  TOLD: 12,
  /** The network duplicated a message. */
  REPEATED: 13,
} as const;
export type TraceEvent = (typeof TraceEvent)[keyof typeof TraceEvent];

const EVENT_NAMES = invert(TraceEvent);
const MESSAGE_TYPE_NAMES = invert(MessageType);

/** Columns of a record: time, event, from, to, then the fields of the message. */
const COLUMNS = 10;
const INITIAL_HASH = [0x9e3779b9 | 0, 0x243f6a88];

export class Trace {
  readonly #records: Float64Array | number[];
  readonly #capacity: number;
  readonly #roles = new Map<ActorId, string>();
  readonly #time = new Float64Array(1);
  readonly #timeWords = new Uint32Array(this.#time.buffer);
  #count = 0;
  #hash1 = INITIAL_HASH[0];
  #hash2 = INITIAL_HASH[1];

  /** Retains the last `retained` records. Infinity retains all. */
  constructor(retained: number) {
    this.#capacity = retained;
    this.#records = Number.isFinite(retained) ? new Float64Array(retained * COLUMNS) : [];
  }

  /** The hash of all records so far, as 16 hexadecimal digits. */
  get hash(): string {
    return hex(this.#hash1) + hex(this.#hash2);
  }

  /** Sets the role that the formatted lines show for an actor. */
  nameActor(id: ActorId, role: string): void {
    this.#roles.set(id, role);
  }

  /** Records an event of a message. */
  message(time: number, event: TraceEvent, message: Message): void {
    this.#mixHead(time, event, message.from, message.to);
    this.#mix(message.type);
    this.#mix(message.operation);
    this.#mix(lowWord(message.position));
    this.#mix(highWord(message.position));
    this.#mix(message.outcome);
    this.#mix(message.value);
    this.#mix(message.epoch);
    for (let i = 0; i < message.extraCount; i++) this.#mix(message.extra[i]);
    const at = this.#storeHead(time, event, message.from, message.to);
    if (at < 0) return;
    const records = this.#records;
    records[at + 4] = message.type;
    records[at + 5] = message.operation;
    records[at + 6] = message.position;
    records[at + 7] = message.outcome;
    records[at + 8] = message.value;
    records[at + 9] = message.epoch;
  }

  /**
   * Records an event of an actor. `value` is a timer id, a stall's duration in milliseconds or, for WOKEN,
   * the number of queued events.
   */
  actor(time: number, event: TraceEvent, id: ActorId, value = 0): void {
    this.#mixHead(time, event, id, 0);
    this.#mix(lowWord(value));
    const at = this.#storeHead(time, event, id, 0);
    if (at < 0) return;
    this.#records.fill(0, at + 4, at + COLUMNS);
    this.#records[at + 8] = value;
  }

  /** Formats the retained records, one line each, oldest first. */
  lines(): string[] {
    const retained = Math.min(this.#count, this.#capacity);
    const lines: string[] = [];
    for (let i = this.#count - retained; i < this.#count; i++) lines.push(this.#line(i));
    return lines;
  }

  #line(index: number): string {
    const at = this.#offsetOf(index);
    const [time, event, from, to, type, operation, position, outcome, value, epoch] =
      this.#records.slice(at, at + COLUMNS);
    const what = EVENT_NAMES.get(event)?.toLowerCase() ?? '?';
    const head = `${time.toFixed(3).padStart(12)} ms  ${what.padEnd(9)} `;
    if (!isMessageEvent(event)) return `${head} ${this.#named(from)} ${value}`;
    const name = MESSAGE_TYPE_NAMES.get(type) ?? `type ${type}`;
    const fields = { operation, epoch, position, outcome, value };
    const text = Object.entries(fields).map(([field, number]) => `${field}=${number}`);
    return `${head} ${this.#named(from)} -> ${this.#named(to)}  ${name} ${text.join(' ')}`;
  }

  #named(id: ActorId): string {
    return `${this.#roles.get(id) ?? 'actor'}#${id}`;
  }

  #offsetOf(index: number): number {
    return (Number.isFinite(this.#capacity) ? index % this.#capacity : index) * COLUMNS;
  }

  /** Stores the common fields of a record and returns its index, or -1 if no records are retained. */
  #storeHead(time: number, event: TraceEvent, from: ActorId, to: ActorId): number {
    if (this.#capacity === 0) return -1;
    const at = this.#offsetOf(this.#count);
    this.#count += 1;
    const records = this.#records;
    if (Array.isArray(records) && at === records.length) {
      for (let i = 0; i < COLUMNS; i++) records.push(0);
    }
    records[at] = time;
    records[at + 1] = event;
    records[at + 2] = from;
    records[at + 3] = to;
    return at;
  }

  #mixHead(time: number, event: TraceEvent, from: ActorId, to: ActorId): void {
    this.#time[0] = time;
    this.#mix(this.#timeWords[0]);
    this.#mix(this.#timeWords[1]);
    this.#mix(event);
    this.#mix(from | (to << 16));
  }

  #mix(word: number): void {
    const hash = Math.imul(this.#hash1 ^ word, 0x9e3779b1);
    this.#hash1 = hash ^ (hash >>> 15);
    this.#hash2 = Math.imul((this.#hash2 ^ (this.#hash2 >>> 13)) + word, 0x85ebca77);
  }
}

function isMessageEvent(event: number): boolean {
  const isInRange = event >= TraceEvent.SENT && event <= TraceEvent.VANISHED;
  return isInRange || event === TraceEvent.REPEATED;
}

function invert(names: Readonly<Record<string, number>>): ReadonlyMap<number, string> {
  return new Map(Object.entries(names).map(([name, value]) => [value, name]));
}

function hex(word: number): string {
  return (word >>> 0).toString(16).padStart(8, '0');
}
