/** The contract tests that every ClusterLog implementation must pass. */

import type { Test } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../../actors/simulation/random.ts';
import { monotonicMs } from '../../../shared-memory/real-time.ts';
import { amount, SEED } from '../../../shared-memory/testing/amounts.ts';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import type { ClusterLog } from '../cluster-log.ts';
import { Recorder } from './recorder.ts';

/** A fixture that provides a separate log for each test. */
export interface Fixture {
  /** Opens the log as a new process. */
  open(): Promise<ClusterLog>;
}

export interface Opened {
  readonly log: ClusterLog;
  readonly seen: Recorder;
}

const WAIT_MS = 20_000;
const ROUNDS = amount('CLUSTER_ROUNDS', { short: 40, long: 200 });

/**
 * Opens the log and follows it with a Recorder.
 *
 * @param from The position up to which the process already has the log.
 * @param first The expected position of the first delivered batch.
 */
export async function opened(fixture: Fixture, from = 0, first = 0): Promise<Opened> {
  const log = await within(WAIT_MS, 'the log is open', fixture.open());
  const seen = new Recorder(first);
  await within(WAIT_MS, 'delivery of the existing batches', log.follow(seen, from));
  return { log, seen };
}

/** Appends `text` as a batch that counts as `entries` entries, by default one per character. */
export function appendText(log: ClusterLog, text: string, entries = text.length): Promise<number> {
  return within(WAIT_MS, `append ${text}`, log.append(entries, Buffer.from(text), { text }));
}

export function testContract(test: Test, makeFixture: () => Fixture): void {
  let fixture: Fixture;
  test.before.each(() => {
    fixture = makeFixture();
  });
  const open: Open = (from, first) => opened(fixture, from, first);
  testBatches(test, open);
  testOthers(test, open);
  testStatusTexts(test, open);
  testTrimAndClose(test, open);
  testMany(test, open);
}

type Open = (from?: number, first?: number) => Promise<Opened>;

function openAll(open: Open, count: number): Promise<Opened[]> {
  return Promise.all(Array.from({ length: count }, () => open()));
}

function testBatches(test: Test, open: Open): void {
  test('a new log is empty, and its first process is alive', async () => {
    const { log, seen } = await open();
    assert.is(await log.sync(), 0);
    assert.equal([...seen.alive], [[log.process, '']]);
    assert.ok(seen.livesUntilMs > monotonicMs());
    assert.equal([seen.batches, seen.passes, seen.violations], [[], 0, []]);
    await log.close();
  });

  test('a listener that has a prefix of the log receives the rest', async () => {
    const { log } = await open();
    for (const text of ['ab', 'cde', 'f']) await appendText(log, text);
    const cases = [
      [1, 0, 'ab cde f'],
      [4, 2, 'cde f'],
      [5, 5, 'f'],
      [6, 6, ''],
    ] as const;
    for (const [from, first, expected] of cases) {
      const other = await open(from, first);
      assert.is(await other.log.sync(), 6);
      const { batches, violations } = other.seen;
      assert.equal([batches.map(({ text }) => text).join(' '), violations], [expected, []]);
      await other.log.close();
    }
    await log.close();
  });

  test('all processes see the same batches, and a writer recognizes its own', async () => {
    const [a, b] = await openAll(open, 2);
    assert.is(await appendText(a.log, 'one'), 0);
    assert.is(await appendText(b.log, 'two!'), 3);
    const own = {};
    assert.is(await a.log.append(1, new Uint8Array(0), own), 7);
    assert.is(a.seen.batches.at(-1)!.own, own);
    assert.is(await b.log.sync(), 8);
    assert.equal(...Recorder.common(a.seen, b.seen));
    const owners = ({ seen }: Opened): boolean[] =>
      seen.batches.map((one) => one.own !== undefined);
    assert.equal(
      [owners(a), owners(b)],
      [
        [true, false, true],
        [false, true, false],
      ],
    );
    await Promise.all([a.log.close(), b.log.close()]);
  });

  test('an append resolves after the listener is notified', async () => {
    const { log, seen } = await open();
    const positions = await Promise.all(
      Array.from({ length: 20 }, async (_, i) => {
        const position = await log.append(2, Buffer.from(`${i}`), {});
        assert.ok(seen.batches.some((one) => one.position === position && one.text === `${i}`));
        return position;
      }),
    );
    const all = Array.from({ length: 20 }, (_, i) => 2 * i);
    assert.equal(
      positions.sort((x, y) => x - y),
      all,
    );
    await log.close();
  });

  test('delivers batches of the maximum size, also to processes that join later', async () => {
    const { log } = await open();
    const bytes = Buffer.alloc(log.batchBytesMax, 'x');
    await Promise.all([1, 2, 3, 4].map(() => log.append(1, bytes, {})));
    const late = await open();
    assert.equal(
      late.seen.batches.map(({ text }) => text.length),
      [1, 2, 3, 4].map(() => bytes.length),
    );
    await Promise.all([log.close(), late.log.close()]);
  });
}

function testOthers(test: Test, open: Open): void {
  test("sync waits for other processes' earlier appends", async () => {
    const [a, b] = await openAll(open, 2);
    for (let i = 0; i < 10; i++) {
      const position = await appendText(a.log, 'x');
      const seen = await Promise.all([b.log.sync(), b.log.sync()]);
      assert.ok(seen.every((end) => end > position));
      assert.ok(b.seen.batches.some((one) => one.position === position));
    }
    await Promise.all([a.log.close(), b.log.close()]);
  });

  test('reports a process as alive from open until close', async () => {
    const [a, b] = await openAll(open, 2);
    const both = [a.log.process, b.log.process].sort();
    assert.is(new Set(both).size, 2);
    await until('each sees the other', () =>
      [a, b].every(({ seen }) => both.every((process) => seen.alive.has(process))),
    );
    await b.log.close();
    await until('one is left', () => a.seen.alive.size === 1 && a.seen.alive.has(a.log.process));
    await a.log.close();
  });
}

function testStatusTexts(test: Test, open: Open): void {
  test("publishes a process's latest status text until it closes", async () => {
    const [a, b] = await openAll(open, 2);
    const { process } = a.log;
    for (let i = 0; i < 10; i++) {
      await within(WAIT_MS, 'the status is published', a.log.publish(`${i}: äöü`));
      await until('the other process receives it', () => b.seen.alive.get(process) === `${i}: äöü`);
    }
    const late = await open();
    assert.equal([...late.seen.alive.values()].sort(), ['', '', '9: äöü']);
    await a.log.close();
    await until('it is gone', () => !b.seen.alive.has(process));
    assert.is(await codeOf(a.log.publish('more')), 'ERR_CLOSED');
    assert.equal(
      [a, b, late].flatMap(({ seen }) => seen.violations),
      [],
    );
    await Promise.all([b.log.close(), late.log.close()]);
  });
}

function testTrimAndClose(test: Test, open: Open): void {
  test('trims whole batches, notifies all processes, and starts new ones there', async () => {
    const [a, b] = await openAll(open, 2);
    for (const text of ['one', 'two', 'three']) await appendText(a.log, text);
    await b.log.sync();
    await b.log.trim(5);
    await until('both know', () => a.seen.base === 3 && b.seen.base === 3);
    const late = await open();
    assert.equal([late.seen.passes, late.seen.base], [1, 3]);
    assert.equal(
      late.seen.batches.map(({ text }) => text),
      ['two', 'three'],
    );
    await late.log.trim(1000);
    assert.is(late.seen.base, 11);
    assert.is(await appendText(a.log, 'four'), 11);
    assert.equal(
      [a, b, late].flatMap(({ seen }) => seen.violations),
      [],
    );
    await Promise.all([a, b, late].map(({ log }) => log.close()));
  });

  test('rejects every call after close, and retains its appends', async () => {
    const { log, seen } = await open();
    const appends = ['a', 'b', 'c'].map((text) => appendText(log, text));
    await log.close();
    await Promise.all(appends);
    await log.close();
    const calls = [() => log.append(1, Buffer.from('x'), {}), () => log.sync(), () => log.trim(1)];
    for (const call of calls) assert.is(await codeOf(call()), 'ERR_CLOSED');
    assert.is(seen.end, undefined);
    const next = await open();
    assert.is(next.seen.batches.length, 3);
    await next.log.close();
  });
}

function testMany(test: Test, open: Open): void {
  test(`processes that write, trim, join and leave see one log (SEED=${SEED})`, async () => {
    const random = new Random(SEED);
    const all = await openAll(open, 3);
    const there = new Set(all);
    let appended = 0;
    for (let round = 0; round < ROUNDS; round++) {
      const one = random.pick([...there]);
      if (random.below(10) === 0) {
        await one.log.trim(Math.max(0, (await one.log.sync()) - random.below(30)));
      } else if (random.below(12) === 0 && there.size > 2) {
        there.delete(one);
        await one.log.close();
        const next = await open();
        there.add(next);
        all.push(next);
      }
      const writers = [...there].flatMap((writer) => Array(random.below(4)).fill(writer));
      await Promise.all(
        writers.map(({ log }: Opened) => appendText(log, `${appended++}`, 1 + random.below(5))),
      );
    }
    const ends = await Promise.all([...there].map(({ log }) => log.sync()));
    assert.is(new Set(ends).size, 1);
    for (const { seen } of all) {
      assert.equal(seen.violations, []);
      assert.equal(...Recorder.common(all[0].seen, seen));
      const texts = seen.batches.map(({ text }) => text);
      assert.is(new Set(texts).size, texts.length, 'no batch twice');
    }
    const first = [...there][0].seen;
    if (first === all[0].seen) assert.is(first.batches.length, appended);
    await Promise.all([...there].map(({ log }) => log.close()));
  });
}
