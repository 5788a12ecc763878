import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { allocateUsage, LogUsage } from './log-usage.ts';

const LIMIT = 64 * 1024;
const ENTRY_BYTES = 100;

/** A meter that has counted an entry at each position below `tail`. */
function usageOf(tail: number, samples?: number): LogUsage {
  const usage = new LogUsage(allocateUsage(LIMIT, 0, samples));
  for (let position = 0; position < tail; position++) usage.add(ENTRY_BYTES, position);
  return usage;
}

const logUsage = suite('log usage');

logUsage('counts the bytes since a position, less at most one step', () => {
  const usage = usageOf(500);
  assert.is(usage.total(), 500 * ENTRY_BYTES);
  for (let position = 0; position <= 500; position++) {
    const missing = (500 - position) * ENTRY_BYTES - usage.bytesSince(position);
    assert.ok(missing >= 0 && missing <= usage.step, `position=${position}, missing=${missing}`);
  }
});

logUsage('finds the position from which on the log holds a number of bytes', () => {
  const usage = usageOf(500);
  for (const bytes of [0, 1000, 12_345, 49_000]) {
    const excess = (500 - usage.positionBefore(bytes)) * ENTRY_BYTES - bytes;
    assert.ok(excess >= 0 && excess <= usage.step + ENTRY_BYTES, `bytes=${bytes}`);
  }
  assert.is(usage.positionBefore(60_000), 0);
  assert.is(usage.positionBefore(Number.POSITIVE_INFINITY), 0);
});

logUsage('counts at most what its ring covers, also for an entry larger than the ring', () => {
  const usage = usageOf(500, 8);
  const isCovered = (bytes: number): boolean => bytes >= 7 * usage.step && bytes < 8 * usage.step;
  assert.ok(isCovered(usage.bytesSince(0)));
  usage.add(100 * usage.step, 500);
  assert.ok(isCovered(usage.bytesSince(500)));
  assert.is(usage.bytesSince(501), 0);
});

logUsage('shares the limit and the start of the state', () => {
  const buffer = allocateUsage(Number.POSITIVE_INFINITY);
  const [usage, other] = [new LogUsage(buffer), new LogUsage(buffer)];
  assert.equal([other.limit(), other.stateStart()], [Infinity, 0]);
  usage.setLimit(2 ** 40);
  usage.raiseStateStart(9);
  usage.raiseStateStart(5);
  assert.equal([other.limit(), other.stateStart()], [2 ** 40, 9]);
  usage.setLimit(Infinity);
  assert.is(other.limit(), Infinity);
});

logUsage('adds to a measurement what has changed since it began', () => {
  const usage = usageOf(10);
  usage.noteBulkRemoval();
  assert.ok(usage.data().hasBulkRemovals);
  const moment = usage.snapshot();
  usage.add(300, 10);
  usage.track(40, 100);
  usage.setMeasured(5000, moment);
  const expected = { bytes: 5040, untrackedBytes: 200, bytesSinceMeasured: 300 };
  assert.equal(usage.data(), { ...expected, hasBulkRemovals: false });
});

logUsage('counts growth since a measurement if it exceeds the appended bytes', () => {
  const usage = usageOf(10);
  usage.track(900, 0);
  usage.setMeasured(5000, usage.snapshot());
  usage.add(100, 10);
  usage.track(700, 100);
  assert.is(usage.data().bytesSinceMeasured, 700);
});

logUsage.run();
