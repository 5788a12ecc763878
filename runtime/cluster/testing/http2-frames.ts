/** Splits one direction of an HTTP/2 connection into frames (RFC 9113, section 4.1), for the proxies. */

export const FrameType = { DATA: 0, WINDOW_UPDATE: 8 } as const;

export interface Frame {
  /** The whole frame, including its header. */
  readonly bytes: Buffer;
  readonly type: number;
  /** The stream of the request. It is 0 for frames that concern the whole connection. */
  readonly stream: number;
  /** Whether this is the last DATA frame of the request or reply. */
  readonly endsData: boolean;
}

export const HEADER_BYTES = 9;
const END_STREAM = 1;
/** The first bytes that a client sends. They are returned as a frame of type -1. */
const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');

export class FrameReader {
  #rest = Buffer.alloc(0);

  /** Returns the frames that `chunk` completes. */
  read(chunk: Buffer): Frame[] {
    this.#rest = Buffer.concat([this.#rest, chunk]);
    const frames: Frame[] = [];
    while (this.#rest.length >= HEADER_BYTES) {
      const rest = this.#rest;
      const isPreface = rest.compare(PREFACE, 0, HEADER_BYTES, 0, HEADER_BYTES) === 0;
      const length = isPreface ? PREFACE.length : HEADER_BYTES + rest.readUIntBE(0, 3);
      if (rest.length < length) break;
      const [type, stream] = isPreface ? [-1, 0] : [rest[3], rest.readUInt32BE(5)];
      const endsData = type === FrameType.DATA && (rest[4] & END_STREAM) !== 0;
      frames.push({ bytes: rest.subarray(0, length), type, stream, endsData });
      this.#rest = rest.subarray(length);
    }
    return frames;
  }
}
