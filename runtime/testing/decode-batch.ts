/** The records of an entry whose payload a test has at hand. */
import { type RecordBatch, readBatch } from '../objects/records/record.ts';
import { RecordReader } from '../objects/records/record-bytes.ts';

/** `payload` may be used again afterwards. Throws ERR_CORRUPT. */
export function decodeBatch(payload: Uint8Array, position: number): RecordBatch {
  return readBatch(RecordReader.over(new Uint8Array(payload), position));
}
