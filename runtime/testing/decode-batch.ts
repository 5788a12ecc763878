/** A test helper that decodes the records in an entry's payload. */
import { type RecordBatch, readBatch } from '../objects/records/record.ts';
import { RecordReader } from '../objects/records/record-bytes.ts';

/** Decodes a copy of `payload`, so the caller may reuse it. Throws ERR_CORRUPT if it is malformed. */
export function decodeBatch(payload: Uint8Array, position: number): RecordBatch {
  return readBatch(RecordReader.over(new Uint8Array(payload), position));
}
