/**
 * Self-checking payloads for stress tests. A payload holds the identity of its append, followed by bytes
 * that are derived from the identity and the length. A truncated or mixed entry is therefore detectable.
 */

/** Identifies an append. */
export interface Identity {
  readonly thread: number;
  readonly sequence: number;
}

/** The smallest payload that holds the identity and one derived word. */
export const ENTRY_BYTES_MIN = 16;

/** Generates payloads of one length in a reusable buffer. */
export class Payloads {
  readonly #words: Uint32Array;
  readonly #bytes: Uint8Array;

  constructor(entryBytes: number) {
    this.#words = new Uint32Array(Math.ceil(entryBytes / 4));
    this.#bytes = new Uint8Array(this.#words.buffer, 0, entryBytes);
  }

  /** Returns the payload of an append. The bytes are valid until the next call. */
  make(thread: number, sequence: number): Uint8Array {
    const words = this.#words;
    words[0] = thread;
    words[1] = sequence;
    words[2] = sequence / 2 ** 32;
    let state = mix(mix(thread, this.#bytes.length), sequence) | 1;
    for (let i = 3; i < words.length; i++) {
      state ^= state << 13;
      state ^= state >>> 17;
      state ^= state << 5;
      words[i] = state;
    }
    return this.#bytes;
  }
}

/** Reads the identity from a payload, without checking the other bytes. */
export function identityOf(payload: Uint8Array): Identity {
  const view = new DataView(payload.buffer, payload.byteOffset, payload.byteLength);
  const sequence = view.getUint32(4, true) + view.getUint32(8, true) * 2 ** 32;
  return { thread: view.getUint32(0, true), sequence };
}

/** Hashes two numbers to a 32-bit integer. */
export function mix(first: number, second: number): number {
  let hash = Math.imul(first + 1, 0x9e37_79b1) ^ Math.imul(second + 1, 0x85eb_ca77);
  hash = Math.imul(hash ^ (hash >>> 15), 0x2c1b_3c6d);
  return hash ^ (hash >>> 13);
}
