/** Tests an erasure beside another process. shrinking.test.ts tests crashes and damage. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { STILL_IN_USE } from '../../actors/message.ts';
import { Erasure } from './file-vacuum.ts';
import { SegmentWriter } from './format/segment-writer.ts';
import { SimulatedDisk } from './testing/simulated-disk.ts';
import { entryWith, smallShape } from './testing/store-entries.ts';
import { StoreModel } from './testing/store-model.ts';
import { StoreRun } from './testing/store-run.ts';

const test = suite('file vacuum');

test('does not report a gap between trimmed segments as damage', () => {
  const run = new StoreRun(new SimulatedDisk(), new StoreModel(), smallShape(2048));
  run.open();
  // Each entry needs its own segment.
  for (const trimMark of [0, 0, 0, 2])
    run.write([entryWith(run.writer.mark, new Uint8Array(1200))], { trimMark });
  // A process that has not seen the trim applied lists segment 0, but not segment 1, which is erased.
  const { file, shape, end, segments } = run.writer;
  const listed = [{ index: 0, first: 0 }, ...segments.used];
  const writer = new SegmentWriter(file, shape, { ...end, trimMark: 0, segments: listed }, 4);
  const erasure = new Erasure();
  const calls = { writeEmpty: () => assert.unreachable(), blocking: (call: () => void) => call() };
  let outcome: number | undefined;
  while (outcome === undefined) outcome = erasure.step(writer, calls);
  assert.is(outcome, STILL_IN_USE);
});

test.run();
