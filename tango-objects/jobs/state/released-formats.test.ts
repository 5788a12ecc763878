/**
 * The checksums come from running the same operations through the released builds that wrote format 1
 * (51ba2f9) and format 2 (d4e95d9).
 *
 * The operations use numeric codes, so that the test detects a renumbered constant.
 */
import { crc32 } from 'node:zlib';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../../actors/simulation/random.ts';
import { firstSessionOf } from '../../../runtime/objects/sessions/own-session.ts';
import { encodeValue } from '../../../runtime/objects/values/value-codec.ts';
import { applyOperation } from './job-rules.ts';
import { JobTable } from './job-table.ts';

const test = suite('released formats of jobs');

const HOUR = 3_600_000;

function randomFormat1(random: Random, table: JobTable<number>, now: number): unknown[] {
  const pick = <T>(...values: T[]): T => values[random.below(values.length)];
  const key = `${random.below(8)}`;
  const worker = (1 + random.below(3)) * 2 ** 20 + random.below(2);
  const job = table.get(key);
  const run = [key, job?.number ?? 0, (job?.attempt ?? 0) - pick(0, 0, 0, 1)];
  const dueAt = now + pick(0, 0, 50, HOUR);
  const add = [0, key, now, dueAt, random.below(2), random.below(3), pick(0, 10, 2 * HOUR)];
  return pick<unknown[]>(
    add,
    [...add, pick(100, HOUR)],
    [1, worker, now],
    [1, worker, now],
    [2, ...run, now],
    [3, ...run, now, `error ${now}`],
    [4, ...run],
    pick<unknown[]>([5, key], [7, 3, pick(2, 3)]),
    [6, worker, now, Array.from({ length: 8 }, (_, i) => `${i}`)],
  );
}

function randomFormat2(random: Random, table: JobTable<number>, now: number): unknown[] {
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

/** Applies random operations, with a restore now and then, and returns a checksum of all the states. */
function replay(
  seed: number,
  steps: number,
  step: (random: Random, table: JobTable<number>) => unknown[],
): number {
  const random = new Random(seed);
  let table = new JobTable<number>();
  let checksum = 0;
  for (let i = 0; i < steps; i++) {
    applyOperation(table, step(random, table) as never);
    const states = [...table.states()];
    checksum = crc32(encodeValue(states, 'the state'), checksum);
    if (i % 100 !== 0) continue;
    table = new JobTable<number>();
    for (const state of states) table.restore(state);
  }
  return checksum;
}

test('format 1 replays to byte-for-byte the same states as in the released build', () => {
  const checksums = [1, 2, 3].map((seed) => {
    let now = 0;
    return replay(seed, 2000, (random, table) => {
      const operation = randomFormat1(random, table, now);
      now += random.chance(0.02) ? HOUR : 20;
      return operation;
    });
  });
  assert.equal(checksums, [33209111, 2341461755, 476484939]);
});

test('format 2 replays to byte-for-byte the same states as in the released build', () => {
  const checksums = [1, 2, 3].map((seed) => {
    let now = -20;
    return replay(seed, 1500, (random, table) => {
      now += 20;
      if (random.chance(0.04)) now += random.chance(0.6) ? HOUR : -HOUR;
      return randomFormat2(random, table, now);
    });
  });
  assert.equal(checksums, [841331242, 3812644767, 1938464465]);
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
