/**
 * Many entries that expire, beside as many that do not: the memory of each, and the longest pause of the
 * event loop while they are set. Then the clock is moved, so that all fall due at once, and they are swept.
 */
import { setImmediate, setTimeout } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { open, type TangoMap, type TangoSortedMap } from '../../../index.ts';
import { MIB } from '../../harness/bench-log.ts';
import type { Experiment, Report } from '../../harness/experiment.ts';
import { latencySpread, rateResult, spreadOf } from '../../harness/measure.ts';
import { timed } from './elements.ts';

const TTL_MS = 3_600_000;
const AT_ONCE = 250;
const LOOK_MS = 10;

const parameters = {
  logMib: { quick: 32, full: 1024 },
  kinds: { quick: ['map'], full: ['map', 'sorted map'] },
  entries: { quick: 10_000, full: 1_000_000 },
} as const;

type Case = { readonly kind: string; readonly entries: number; readonly expires: boolean };
type AnyMap = TangoMap | TangoSortedMap;

export const experiment: Experiment<typeof parameters> = {
  name: 'expiry',
  title: 'Entries that expire',
  description: 'A million entries with deadlines: their memory, and the sweep when all fall due.',
  parameters,
  async run({ logMib, kinds, entries }, report) {
    for (const kind of kinds) {
      for (const expires of [false, true])
        await measure(logMib * MIB, { kind, entries, expires }, report);
    }
  },
};

async function measure(logBytes: number, one: Case, report: Report): Promise<void> {
  await using tango = await open({ logBytes, link: 'direct' });
  const map = await (one.kind === 'map' ? tango.map('m') : tango.sortedMap('m'));
  const before = heapBytes();
  const { pauseMs } = await timed(() => load(map, one));
  report.add(latencySpread('load, pause', [pauseMs], one));
  report.add({ name: 'memory', unit: 'bytes', value: heapBytes() - before, parameters: one });
  if (one.expires) await sweep(map, one, report);
  // Or it might be collected while the next map is weighed.
  await map.clear();
}

async function load(map: AnyMap, { entries, expires }: Case): Promise<void> {
  const options = expires ? { ttlMs: TTL_MS } : undefined;
  for (let from = 0; from < entries; from += AT_ONCE) {
    const length = Math.min(AT_ONCE, entries - from);
    await Promise.all(Array.from({ length }, (_, i) => map.set(`entry-${from + i}`, i, options)));
    await setImmediate();
  }
}

async function sweep(map: AnyMap, one: Case, report: Report): Promise<void> {
  const { now } = Date;
  Date.now = () => now() + TTL_MS;
  try {
    const startMs = performance.now();
    if (!map.keys().next().done) throw new Error('a read has shown an entry that is due');
    report.add(latencySpread('first read of a backlog', [performance.now() - startMs], one));
    const { ms, pauseMs } = await timed(async () => {
      while (map.size > 0) await setTimeout(LOOK_MS);
    });
    const rounds = [(one.entries * 1000) / ms];
    report.add(rateResult('sweep', 'entries/s', { ...spreadOf(rounds), rounds }, one));
    report.add(latencySpread('sweep, pause', [pauseMs], one));
  } finally {
    Date.now = now;
  }
}

function heapBytes(): number {
  setFlagsFromString('--expose-gc');
  (runInNewContext('gc') as () => void)();
  return process.memoryUsage().heapUsed;
}
