/** What the functions of a round see of each other's changes, and what their reads cost in the log. */

import * as fc from 'fast-check';
import * as assert from 'uvu/assert';
import { TimeSlice } from '../../../runtime/log/time-slices.ts';
import { TangoObject } from '../../../runtime/objects/base/tango-object.ts';
import { amount, SEED } from '../../../shared-memory/testing/amounts.ts';
import type { Tango } from '../../tango.ts';
import { atLocation, LOCATIONS, LogLocations } from '../contract/places.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const logs = new OpenedLogs({ compaction: false });
const locations = new LogLocations();
const test = logs.suite('reads in rounds');
// The length of a round must not depend on the speed of the machine.
const { isOver } = TimeSlice.prototype;
test.before(() => {
  TimeSlice.prototype.isOver = () => false;
});
test.after(() => {
  TimeSlice.prototype.isOver = isOver;
  return locations.close();
});

/** An application's class that supports only one undo scope at a time. */
class Words extends TangoObject<string> {
  #words: string[] = [];
  #committed = 0;
  add(word: string): void {
    this.updateSync(word, [word]);
  }
  get text(): string {
    return this.query(() => this.#words.join(' '));
  }
  protected apply(word: string): void {
    this.#words.push(word);
  }
  protected checkpoint(): unknown {
    return this.#words;
  }
  protected restore(state: unknown): void {
    this.#words = state as string[];
  }
  protected override tryOut(): () => void {
    this.#committed = this.#words.length;
    return () => void this.#words.splice(this.#committed);
  }
}

function fail(): never {
  throw new Error('thrown');
}

/** Starts the functions while a change is pending, so that they form a round. */
async function inFlight(tango: Tango, bodies: readonly (() => unknown)[]): Promise<void> {
  const counter = await tango.counter('pending');
  const pending = [counter.add(1), counter.add(1)];
  await Promise.allSettled([...pending, ...bodies.map((body) => tango.transact(body))]);
}

type Pair = [change: () => unknown, read: () => unknown, expected: unknown];

async function pairsOn(tango: Tango): Promise<Pair[]> {
  const [jobs, nodes] = [await tango.jobs('jobs'), await tango.namespace('nodes')];
  const [ledgers, words] = [await tango.ledgers('ledgers'), await tango.object(Words, 'words')];
  const readAroundRollback = (): string[] => {
    words.add('b');
    const before = words.text;
    assert.throws(() => tango.transactSync(() => [words.add('c'), fail()]), /thrown/);
    return [before, words.text];
  };
  return [
    [() => jobs.addSync(1, { key: 'a' }), () => jobs.get('a')?.state, 'waiting'],
    [() => jobs.pauseSync(), () => jobs.isPaused, true],
    [() => jobs.addSync(1, { key: 'b' }), () => jobs.deleteSync('b'), true],
    [() => nodes.createSync('/a', 1), () => nodes.get('/a').data, 1],
    [() => nodes.createSync('/a/b'), () => nodes.children('/a'), ['b']],
    [() => nodes.createSync('/a/c'), () => nodes.exists('/a')?.numChildren, 2],
    [() => nodes.createSync('/d'), () => nodes.createSync('/d/e'), '/d/e'],
    [
      () => nodes.createSync('/a/f'),
      () => [nodes.setSync('/a', 2).numChildren, nodes.setSync('/d', 1).version],
      [3, 1],
    ],
    [() => ledgers.createSync(), () => ledgers.last(0), -1],
    [() => ledgers.appendSync(0, Buffer.of(7)), () => ledgers.read(0)[0][0], 7],
    [() => ledgers.createSync(), () => ledgers.appendSync(1, Buffer.of(7)), 0],
    [() => ledgers.createSync(), () => ledgers.sealSync(2), -1],
    [() => ledgers.createSync(), () => ledgers.deleteSync(3), true],
    [() => words.add('a'), readAroundRollback, ['a b', 'a b']],
    [() => words.add('d'), () => words.text, 'a b d'],
  ];
}

for (const place of LOCATIONS) {
  atLocation(place, test)(`every attempt sees whole transactions ${place}`, async () => {
    const tango = await logs.openWithThreads(await locations.newLog(place));
    const last = await tango.register('last');
    for (const [i, [change, read, expected]] of (await pairsOn(tango)).entries()) {
      const seen: unknown[][] = [];
      const observe = (): void => {
        const values = [last.get()];
        seen.push(values);
        values.push(read());
      };
      await inFlight(tango, [() => [last.setSync(i), change()], observe]);
      assert.ok(seen.length > 0);
      for (const values of seen) assert.equal(values, [i, expected], String(read));
    }
  });
}

type Call = (n: number) => unknown;

/** Returns calls on new objects whose changes a round must commit before it can use them. */
async function callsOn(tango: Tango, round: number): Promise<Call[]> {
  const name = `round ${round}`;
  if (round % 4 === 0) {
    const [ledgers, words] = [await tango.ledgers(name), await tango.object(Words, `${name}w`)];
    return [
      () => ledgers.createSync(),
      (n) => ledgers.appendSync(n, Buffer.of(n)),
      (n) => ledgers.read(n).join(),
      (n) => ledgers.deleteSync(n + 1),
      (n) => words.add(`${n}`),
      () => words.text,
    ];
  }
  const nodes = await tango.namespace(name);
  const countsOf = (stat: unknown) => [Object(stat).version, Object(stat).numChildren];
  return [
    (n) => nodes.createSync(`/${n}`),
    (n) => nodes.createSync(`/${n}/a`),
    (n) => nodes.createSync(`/${n}/s`, 0, { sequential: true }),
    (n) => nodes.deleteSync(`/${n}/a`),
    (n) => nodes.children(`/${n}`),
    (n) => countsOf(nodes.exists(`/${n}`)),
    (n) => countsOf(nodes.setSync(`/${n}`, n)),
    (n) =>
      nodes
        .multiSync([
          { set: '/', data: n },
          { set: `/${n}`, data: n },
        ])
        .map(countsOf),
    (n) => nodes.moveSync(`/${n}`, nodes, `/${1 - n}`),
  ];
}

test(`every attempt in a shared store sees what a serial call sees, SEED=${SEED}`, async () => {
  const shared = await logs.open(await locations.newLog('in a shared directory'));
  const serial = await logs.open();
  const steps = fc.array(fc.tuple(fc.nat(17), fc.nat(1), fc.nat(5)), { maxLength: 3 });
  const numRuns = amount('RUNS', { short: 24, long: 1000 });
  const rounds = await fc.sample(fc.array(steps, { minLength: 16, maxLength: 16 }), {
    seed: SEED,
    numRuns,
  });
  for (const [round, plans] of rounds.entries()) {
    const seenIn = async (tango: Tango): Promise<string[][]> => {
      const calls = await callsOn(tango, round);
      const perform = ([call, n, retains]: number[]): unknown => {
        const results: unknown[] = [];
        const run = () => results.push(calls[call % calls.length](n));
        try {
          if (retains) run();
          else tango.transactSync(() => [run(), fail()]);
        } catch (error) {
          results.push(Object(error).code);
        }
        return results;
      };
      const seen = plans.map(() => new Set<string>());
      const bodies = plans.map((plan, i) => () => seen[i].add(JSON.stringify(plan.map(perform))));
      // A group that has discarded an attempt commits later changes one by one, so start several groups.
      for (let i = 0; i < bodies.length; i += 4) await inFlight(tango, bodies.slice(i, i + 4));
      return seen.map((results) => [...results]);
    };
    assert.equal(await seenIn(shared), await seenIn(serial));
  }
});

test('transactions without changes append at most 128 bytes for each one with changes', async () => {
  const tango = await logs.openWithThreads({ link: 'mailbox' });
  const map = await tango.map<string, number>('map');
  const keys = Array.from({ length: 40 }, (_, i) => `key number ${i}`);
  const write = () => map.setSync('n', (map.get('n') ?? 0) + 1);
  const bytesOf = async (bodies: (() => unknown)[]): Promise<number> => {
    const from = await tango.sync();
    await inFlight(tango, bodies);
    let bytes = 0;
    for (let at = from, to = await tango.sync(); at < to; at++) {
      // The log's own entries and filled holes can appear at any time, and read as junk.
      const entry = await tango.log.read(at);
      assert.is.not(entry.kind, 'trimmed');
      if (entry.kind === 'data') bytes += entry.payload.length;
    }
    return bytes;
  };
  await bytesOf([write]);
  const [one, five] = [await bytesOf([write]), await bytesOf(Array(5).fill(write))];
  for (const read of [
    () => map.getMany(keys),
    () => map.get(keys[0]),
    () => map.deleteSync(keys[0]),
    () => [map.getMany(keys), fail()],
    () => {},
  ]) {
    assert.is(await bytesOf([read, write, read]), one, String(read));
    for (const count of [1, 3, 30]) {
      const bodies = Array(5).fill([write, ...Array(count).fill(read)]);
      assert.ok((await bytesOf(bodies.flat())) <= five + 4 * 128, `${count} of ${read}`);
    }
  }
  assert.is(map.get('n'), 7 + 5 * 16);
});

test.run();
