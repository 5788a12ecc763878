import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { GAP_MS_MIN, processMs, ServiceMarks } from './service-gaps.ts';

const gaps = suite('service gaps');

/** Returns the marks of two threads whose clock offsets are 1000 and 2000. */
function marked(one: readonly number[], other: readonly number[] = []): ServiceMarks {
  const marks = new ServiceMarks(undefined, 1000);
  for (const ms of one) marks.mark(ms);
  const others = new ServiceMarks(marks.buffer, 2000);
  for (const ms of other) others.mark(ms - 1000);
  return marks;
}

gaps('a gap has no mark of any thread, and counts in full if it started earlier', () => {
  assert.equal(marked([1, 9], [3, 7]).findGap(1005, 1020), { lastMs: 1009, gapMs: 4 });
  assert.equal(marked([1, 9]).findGap(1005, 1020), { lastMs: 1009, gapMs: 8 });
  assert.equal(marked([1, 9, 11]).findGap(1010, 1020), { lastMs: 1011, gapMs: 2 });
});

gaps('ignores gaps that are unfinished or too short', () => {
  assert.equal(marked([1, 5]).findGap(1005, 1020), { lastMs: 1005, gapMs: 0 });
  const busy = Array.from({ length: 100 }, (_, i) => i / 10);
  assert.is(marked([0, 9.9], busy).findGap(1001, 1020).gapMs, 0);
});

gaps('ignores marks from an earlier lap', () => {
  const roundMs = 2 ** 18 / 8;
  const marks = marked([1, 3, 5, roundMs + 1]);
  assert.equal(marks.findGap(1002 + roundMs, 1010 + roundMs), { lastMs: 1001 + roundMs, gapMs: 0 });
});

gaps('uses the process clock by default', () => {
  const beforeMs = processMs();
  const marks = new ServiceMarks();
  marks.mark(performance.now());
  const afterMs = processMs();
  const { lastMs } = marks.findGap(beforeMs - 1);
  // The time of a mark is rounded down to its slot.
  assert.ok(beforeMs - GAP_MS_MIN < lastMs && lastMs <= afterMs, `${lastMs - beforeMs}`);
});

gaps.run();
