/** Validates the payload and the streams of an append. */
import { types } from 'node:util';
import { STREAM_ID_MAX, STREAMS_PER_ENTRY_MAX } from '../../actors/config.ts';
import { checkInteger, invalid } from '../../common/arguments.ts';
import { TangoError } from '../../common/tango-error.ts';

/**
 * Validates a payload and returns it. A payload in shared memory is copied, because another thread could
 * change it between the writes to two replicas.
 */
export function checkPayload(payload: unknown, bytesMax: number): Uint8Array {
  if (!types.isUint8Array(payload)) throw invalid('payload', payload, 'a Uint8Array');
  if (payload.length === 0 && payload.byteOffset === 0 && isDetached(payload.buffer)) {
    throw invalid('payload', payload, 'backed by a buffer that is not detached');
  }
  if (payload.length > bytesMax) {
    const text = `payload must be at most ${bytesMax} bytes: payload.length=${payload.length}`;
    throw new TangoError('ERR_ENTRY_TOO_LARGE', text);
  }
  // `instanceof` is much faster than the native check, and decides the usual case.
  const { buffer } = payload;
  const isShared = !(buffer instanceof ArrayBuffer) && types.isSharedArrayBuffer(buffer);
  return isShared ? new Uint8Array(payload) : payload;
}

/** Validates each payload with checkPayload(), and returns a new array. Errors have an `index`. */
export function checkPayloads(payloads: unknown, bytesMax: number): Uint8Array[] {
  if (!Array.isArray(payloads)) throw invalid('payloads', payloads, 'an array of Uint8Arrays');
  const checked: Uint8Array[] = [];
  try {
    for (let i = 0; i < payloads.length; i++) checked.push(checkPayload(payloads[i], bytesMax));
  } catch (error) {
    if (!(error instanceof TangoError)) throw error;
    const index = checked.length;
    throw new TangoError(error.code, `payloads[${index}]: ${error.message}`, { index });
  }
  return checked;
}

function isDetached(buffer: ArrayBufferLike): boolean {
  try {
    // The constructor throws for a detached buffer.
    return new Uint8Array(buffer).length < 0;
  } catch {
    return true;
  }
}

const NO_STREAMS: readonly number[] = [];

export function checkStreams(streams: unknown): readonly number[] {
  if (streams === undefined) return NO_STREAMS;
  if (!Array.isArray(streams)) throw invalid('streams', streams, 'an array of stream ids');
  if (streams.length > STREAMS_PER_ENTRY_MAX) {
    const most = `an entry can belong to at most ${STREAMS_PER_ENTRY_MAX} streams`;
    throw new TangoError('ERR_TOO_MANY_STREAMS', `${most}: streams.length=${streams.length}`);
  }
  for (let i = 0; i < streams.length; i++) {
    checkInteger('stream', streams[i], 0, STREAM_ID_MAX);
    if (streams.indexOf(streams[i]) !== i) {
      const text = `streams must be distinct: duplicate=${streams[i]}`;
      throw new TangoError('ERR_INVALID_ARGUMENT', text);
    }
  }
  return streams;
}
