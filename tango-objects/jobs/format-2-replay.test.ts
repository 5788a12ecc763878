/**
 * The checksums come from running the same operations through the released build that wrote format 2
 * (d4e95d9). The operations use numeric codes, so that the test detects a renumbered constant.
 */
import { crc32 } from 'node:zlib';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../actors/simulation/random.ts';
import { firstSessionOf } from '../../runtime/objects/sessions/own-session.ts';
import { encodeValue } from '../../runtime/objects/values/value-codec.ts';
import { applyOperation } from './job-rules.ts';
import { JobTable } from './job-table.ts';

const test = suite('format 2 of jobs');

const RELEASED_CHECKSUMS = [841331242, 3812644767, 1938464465];
const HOUR = 3_600_000;

function randomOperation(random: Random, table: JobTable<number>, now: number): unknown[] {
  const pick = <T>(...values: T[]): T => values[random.below(values.length)];
  const [key, thread] = [`${random.below(8)}`, 1 + random.below(3)];
  const running = [...table.list('running')];
  const job = running.at(random.below(running.length + 1));
  const run = [job?.key ?? key, job?.number ?? 0, job?.attempt ?? 0, job?.worker ?? 0];
  const cron = pick(undefined, undefined, undefined, '@hourly', '@daily');
  const everyMs = cron === undefined ? pick(undefined, undefined, 100, HOUR) : undefined;
  const delayMs = cron === undefined ? pick(undefined, undefined, 0, 50, HOUR) : pick(30, HOUR);
  const retrying = [random.below(3), pick(0, 10, 2 * HOUR)];
  const more = [pick(undefined, 'a', 'b'), pick(undefined, 100), undefined, undefined, 0.5, cron];
  const submit = [8, key, now, now, delayMs, random.below(3), ...retrying, everyMs, ...more];
  const nextAt = now + pick(40, HOUR);
  const keys = table.keysOf(thread);
  return pick<unknown[]>(
    submit,
    submit,
    [1, firstSessionOf(thread), now],
    [1, firstSessionOf(thread), now],
    [1, firstSessionOf(thread), now],
    [9, firstSessionOf(thread), now, random.chance(0.5)],
    [10, ...run, now, job?.terms.cron && nextAt, now, random.chance(0.2)],
    [11, ...run, now, 'error', job?.terms.cron && nextAt, 0.25],
    [17, thread, now, keys, keys.map((one) => [table.get(one)?.terms.cron && nextAt, 0.5])],
    [22, key, now],
    pick<unknown[]>([12, ...run, now], [19, ...run, now, 'no', nextAt], [20, ...run, now, 60]),
    pick<unknown[]>([5, key], [13, key, 0, 1, now, 'late'], [21, ...run, now], [16, thread, now]),
    pick<unknown[]>([25, now], [23, 3, 4, 50], [23]),
  );
}

test('operations replay to byte-for-byte the same states as in the released build', () => {
  const checksums = RELEASED_CHECKSUMS.map((_, seed) => {
    const random = new Random(seed + 1);
    let table = new JobTable<number>();
    let checksum = 0;
    for (let step = 0, now = 0; step < 1500; step++, now += 20) {
      if (random.chance(0.04)) now += random.chance(0.6) ? HOUR : -HOUR;
      applyOperation(table, randomOperation(random, table, now) as never);
      const states = [...table.states()];
      checksum = crc32(encodeValue(states, 'the state'), checksum);
      if (step % 100 !== 0) continue;
      table = new JobTable<number>();
      for (const state of states) table.restore(state);
    }
    return checksum;
  });
  assert.equal(checksums, RELEASED_CHECKSUMS);
});

test('keepMs does not exempt a job from the limit on failed jobs', () => {
  const table = new JobTable<number>();
  const worker = firstSessionOf(1);
  for (let number = 1; number <= 1001; number++) {
    const submit = [8, `${number}`, 0, 0, undefined, 0, 0, 0, undefined, undefined, HOUR];
    for (const operation of [submit, [1, worker, 0], [11, `${number}`, number, 1, worker, 0, 'no']])
      applyOperation(table, operation as never);
  }
  assert.equal([table.failed, table.has('1')], [1000, false]);
});

test.run();
