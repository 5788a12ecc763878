/**
 * How many functions a call runs. A thread that has just begun runs all of them for the first time, which
 * takes about 0.2 µs each: that is most of its first second. More than here needs a reason; less is progress.
 */
import { Session } from 'node:inspector/promises';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import type { Tango } from '../../tango.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const functions = suite('called functions');
const logs = new OpenedLogs({ link: 'direct' });
functions.after.each(() => logs.close());

/** The first calls make what later ones use again. */
const WARM_UP = 200;
/** Counted several times: now and then a call does something that others do not. */
const CALLS = 5;

type Calls = Readonly<Record<string, readonly [most: number, call: () => unknown]>>;

async function callsOf(tango: Tango, other: Tango): Promise<Calls> {
  const map = await tango.map<string, number>('m');
  const [written, read] = [await other.map('n'), await tango.map('n')];
  const payload = new Uint8Array(8);
  const add = (): void => map.setSync('a', (map.get('a') ?? 0) + 1);
  return {
    'map.get': [14, () => map.get('a')],
    'log.appendSync': [41, () => tango.log.appendSync(payload)],
    'map.setSync': [50, () => map.setSync('a', 1)],
    'map.set': [100, () => map.set('a', 1)],
    'transactSync that reads a key and writes it': [82, () => tango.transactSync(add)],
    'transact that reads a key and writes it': [114, () => tango.transact(add)],
    'map.setSync, and the get of another client that plays it': [
      110,
      () => [written.setSync('a', 1), read.get('a')],
    ],
  };
}

async function countOf(session: Session, call: () => unknown): Promise<number> {
  await call();
  await session.post('Profiler.takePreciseCoverage');
  await call();
  const { result } = await session.post('Profiler.takePreciseCoverage');
  const own = result.filter(
    ({ url }) => /tangolog|dist/.test(url) && !url.includes('node_modules'),
  );
  return own
    .flatMap((script) => script.functions)
    .filter(({ ranges: [{ count }], functionName }) => count > 0 && functionName !== 'countOf')
    .length;
}

functions('are few', async () => {
  const tango = await logs.openWithThreads();
  const calls = await callsOf(tango, await logs.attach(tango));
  for (let i = 0; i < WARM_UP; i++) for (const [, call] of Object.values(calls)) await call();
  const session = new Session();
  session.connect();
  await session.post('Profiler.enable');
  await session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: false });
  for (const [name, [most, call]] of Object.entries(calls)) {
    const counts: number[] = [];
    for (let i = 0; i < CALLS; i++) counts.push(await countOf(session, call));
    const least = Math.min(...counts);
    assert.ok(least <= most, `${name} runs ${least} functions, at most ${most}`);
    if (process.env.VERBOSE) console.log(name, counts.join());
  }
  session.disconnect();
});

functions.run();
