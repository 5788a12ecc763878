/** A map that has been opened with a codec cannot be opened without one (protocol.md#names). */

import { TangoError } from '../../../common/tango-error.ts';
import { DIRECTORY_ID } from '../base/checkpoint-index.ts';
import { detachedObject } from '../base/detached-binding.ts';
import type { ObjectType } from '../base/object-type.ts';

/** @internal */
export const CODEC = Symbol();

/** What a map reports about its codec. Any other object reports nothing. */
export interface CodecUse {
  readonly hasCodec: boolean;
  /** Whether the codec can read the map's first values, if there are any. */
  decodesValues(): boolean;
  /** Makes reads and writes of values throw. The view still plays the log, because checkpoints need it. */
  rejectValues(error: () => TangoError): void;
}

export function codecUseOf(object: unknown): CodecUse | undefined {
  return (object as { [CODEC]?(): CodecUse })[CODEC]?.();
}

export function lacksCodec(object: unknown): boolean {
  return codecUseOf(object)?.hasCodec === false;
}

/** Throws ERR_TYPE_MISMATCH if the options give the map no codec. A subclass may supply one itself. */
export function checkHasCodec(type: ObjectType<unknown>, name: string, options: unknown): void {
  if (lacksCodec(detachedObject(type, DIRECTORY_ID, name, options).object))
    throw missingCodecError(name);
}

export function missingCodecError(name: string): TangoError {
  const text = `the map has a codec, but was opened without one: name=${name}`;
  const identity = 'codec: { encode: (bytes) => bytes, decode: (bytes) => bytes }';
  const remedy = `pass its codec, or ${identity} for the raw bytes`;
  return new TangoError('ERR_TYPE_MISMATCH', `${text}; ${remedy}`, { object: name });
}
