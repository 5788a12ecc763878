import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { clientOfLog } from '../testing/client-of-log.ts';
import { BATCH_HEADER_BYTES } from './format/batch.ts';
import type { SegmentWriter } from './format/segment-writer.ts';
import { LogBatches } from './log-batches.ts';

const SEGMENT_BYTES = 4096;
const logBatches = suite('log batches');

logBatches('continue in the next segment, even for junk', () => {
  // The current segment has space only for an empty batch.
  const capacityFor = (wanted: number): number =>
    wanted === 0 ? BATCH_HEADER_BYTES : SEGMENT_BYTES;
  const writer = { mark: 0, capacityFor } as SegmentWriter;
  const batches = new LogBatches(clientOfLog(10, { entryBytesMax: 1024 }), SEGMENT_BYTES);
  batches.collect(writer, 10, true);
  assert.is(batches.batch.positions, 10);
  batches.collect(writer, 10);
  assert.is(batches.batch.positions, 0, 'undecided positions are not collected');
});

logBatches.run();
