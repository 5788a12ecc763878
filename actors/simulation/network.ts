/**
 * The simulated network. It copies each message into a buffer, and then drops it, or schedules it to arrive
 * once or twice.
 */
import { ceilPowerOfTwo } from '../../shared-memory/words.ts';
import type { ActorId, Message } from '../message.ts';
import { encodeMessage, MESSAGE_WORDS_MAX, messageWords } from '../message-codec.ts';
import { drawMessageDelay, type Faults } from './faults.ts';
import type { Random } from './random.ts';

const DUPLICATE_DELAY_MIN_MS = 0.1;
const DUPLICATE_DELAY_MAX_MS = 100;
const BUFFER_WORDS_MIN = 16;
const SIZE_CLASSES = Math.log2(ceilPowerOfTwo(MESSAGE_WORDS_MAX)) + 1;

/** Buffers for copies of messages, one free list for each power of two. */
class BufferPool {
  readonly #free: Int32Array[][] = Array.from({ length: SIZE_CLASSES }, () => []);

  take(words: number): Int32Array {
    const size = Math.max(BUFFER_WORDS_MIN, ceilPowerOfTwo(words));
    return this.#free[sizeClass(size)].pop() ?? new Int32Array(size);
  }

  release(buffer: Int32Array): void {
    this.#free[sizeClass(buffer.length)].push(buffer);
  }
}

/** The latest arrival scheduled so far for one sender and receiver. */
class Pair {
  arrival = 0;
  tie = 0;
}

export class Network {
  readonly #random: Random;
  readonly #duplicates: Random;
  readonly #pool = new BufferPool();
  readonly #pairs = new Map<number, Pair>();
  /** The arrival time (virtual milliseconds) and tie-breaker of the message that was sent last. */
  arrival = 0;
  tie = 0;
  /** True if that message arrives before an earlier message between the same actors. */
  overtakes = false;

  constructor(random: Random) {
    this.#random = random;
    this.#duplicates = random.fork('duplicates');
  }

  /**
   * Returns a copy of the message and sets `arrival`, `tie` and `overtakes`, or returns undefined if the
   * message is lost. `tie` is the proposed random tie-breaker. Without reordering, messages that arrive at
   * the same time share the first one's tie-breaker, so that the queue preserves their order.
   */
  send(message: Message, now: number, tie: number, faults: Faults): Int32Array | undefined {
    const lost = this.#random.chance(faults.lossRate);
    const delay = drawMessageDelay(faults, this.#random);
    if (lost) return undefined;
    this.#schedule(this.#pair(message.from, message.to), now + delay, tie, faults.reorder);
    return this.#copy(message);
  }

  /**
   * Decides whether to duplicate the message that send() has just accepted. If so, returns another copy and
   * sets `arrival` and `tie` for it. The duplicate may arrive before or after any other message.
   */
  duplicate(message: Message, now: number, faults: Faults): Int32Array | undefined {
    const random = this.#duplicates;
    if (!random.chance(faults.duplicateRate)) return undefined;
    const delay = drawMessageDelay(faults, random);
    // Delay half of the duplicates further, like requests that are retried after a timeout.
    const later = random.chance(0.5)
      ? random.logarithmic(DUPLICATE_DELAY_MIN_MS, DUPLICATE_DELAY_MAX_MS)
      : 0;
    this.arrival = now + delay + later;
    this.tie = random.word() >>> 0 || 1;
    return this.#copy(message);
  }

  /** Recycles the buffer of a message that was decoded or dropped. */
  release(buffer: Int32Array): void {
    this.#pool.release(buffer);
  }

  #copy(message: Message): Int32Array {
    const buffer = this.#pool.take(messageWords(message));
    encodeMessage(message, buffer, 0);
    return buffer;
  }

  #schedule(pair: Pair, wanted: number, tie: number, reorder: boolean): void {
    this.arrival = wanted;
    this.tie = tie;
    this.overtakes = reorder && wanted < pair.arrival;
    if (!reorder && wanted <= pair.arrival) {
      this.arrival = pair.arrival;
      this.tie = pair.tie;
    }
    if (this.arrival < pair.arrival) return;
    pair.arrival = this.arrival;
    pair.tie = this.tie;
  }

  #pair(from: ActorId, to: ActorId): Pair {
    const key = from * 0x1_0000 + to;
    return this.#pairs.getOrInsertComputed(key, () => new Pair());
  }
}

function sizeClass(words: number): number {
  return 31 - Math.clz32(words);
}
