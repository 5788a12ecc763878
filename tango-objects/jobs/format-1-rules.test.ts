/**
 * The checksums come from running the same operations through the released build that wrote format 1
 * (51ba2f9).
 */
import { crc32 } from 'node:zlib';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../actors/simulation/random.ts';
import { encodeValue } from '../../runtime/objects/values/value-codec.ts';
import type { Operation } from './job-operation.ts';
import { applyOperation } from './job-rules.ts';
import { JobTable } from './job-table.ts';

const test = suite('format 1 of jobs');

const RELEASED_CHECKSUMS = [33209111, 2341461755, 476484939];
const HOUR = 3_600_000;

/** Uses numeric codes instead of the constants, so that the test detects a renumbered constant. */
function randomOperation(random: Random, table: JobTable<number>, now: number): Operation<number> {
  const pick = <T>(...values: T[]): T => values[random.below(values.length)];
  const key = `${random.below(8)}`;
  const worker = (1 + random.below(3)) * 2 ** 20 + random.below(2);
  const job = table.get(key);
  const run = [key, job?.number ?? 0, (job?.attempt ?? 0) - pick(0, 0, 0, 1)] as const;
  const dueAt = now + pick(0, 0, 50, HOUR);
  const add = [
    0,
    key,
    now,
    dueAt,
    random.below(2),
    random.below(3),
    pick(0, 10, 2 * HOUR),
  ] as const;
  return pick<Operation<number>>(
    add,
    [...add, pick(100, HOUR)],
    [1, worker, now],
    [1, worker, now],
    [2, ...run, now],
    [3, ...run, now, `error ${now}`],
    [4, ...run],
    pick<Operation<number>>([5, key], [7, 3, pick(2, 3)]),
    [6, worker, now, Array.from({ length: 8 }, (_, i) => `${i}`)],
  );
}

test('operations replay to byte-for-byte the same states as in the released build', () => {
  const checksums = RELEASED_CHECKSUMS.map((_, seed) => {
    const random = new Random(seed + 1);
    let table = new JobTable<number>();
    let checksum = 0;
    for (let step = 0, now = 0; step < 2000; step++, now += random.chance(0.02) ? HOUR : 20) {
      applyOperation(table, randomOperation(random, table, now));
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

test.run();
