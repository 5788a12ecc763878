/**
 * Measures the table of figures.md#incremental-backups, and checks that the backup restores the last state:
 *
 *     BACKUP_KEYS=1000,1000000 node dist/tango-objects/testing/disk/backup-cost.test.js
 */
import { deepEqual } from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { globSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { suite } from 'uvu';
import { onlyIf } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { open } from '../../tango.ts';

const test = suite('backup cost');
const { BACKUP_KEYS = '' } = process.env;
const [BATCH, STEPS, PERIODS, PERIOD_MS] = [1000, 11, 3, 8000];
const COMMAND = fileURLToPath(new URL('../../../bench/tangolog.js', import.meta.url));

const medianOf = (values: number[]): number => values.toSorted((a, b) => a - b)[values.length >> 1];
const bytesOf = (folder: string): number =>
  globSync(join(folder, '*/*.v1')).reduce((sum, path) => sum + statSync(path).size, 0);

/** Resolves to the duration of `action`, and to the CPU time of all threads meanwhile. */
async function timeOf(action: () => unknown): Promise<{ ms: number; cpuMs: number }> {
  const [startMs, before] = [performance.now(), process.cpuUsage()];
  await action();
  const { user, system } = process.cpuUsage(before);
  return { ms: performance.now() - startMs, cpuMs: (user + system) / 1000 };
}

/** Resolves to the median times of `step`. Before each call, `prepare` runs without being timed. */
async function medianTimeOf(step: () => unknown, prepare: () => unknown) {
  const times = [];
  while (times.length < STEPS) {
    await prepare();
    times.push(await timeOf(step));
  }
  return { ms: medianOf(times.map(({ ms }) => ms)), cpuMs: medianOf(times.map((t) => t.cpuMs)) };
}

async function openRecords(directory: string, keys: number) {
  const tango = await open({ directory });
  const map = await tango.map<number, string>('records');
  let sets = 0;
  const set = () => map.set(sets % keys, String(sets++).padEnd(100, 'x'));
  return { tango, map, setBatch: () => Promise.all(Array.from({ length: BATCH }, set)) };
}

/** Resolves to the sets per second of a writer that never pauses, while `step` runs every second. */
async function rateBeside(step: () => Promise<unknown>, setBatch: () => Promise<unknown>) {
  const steps: Promise<unknown>[] = [];
  const [startMs, timer] = [performance.now(), setInterval(() => steps.push(step()), 1000)];
  let sets = 0;
  for (; performance.now() < startMs + PERIOD_MS; sets += BATCH) await setBatch();
  const rate = (1000 * sets) / (performance.now() - startMs);
  clearInterval(timer);
  await Promise.all(steps);
  return rate;
}

async function measureSteps(directory: string, folder: string, keys: number) {
  const { tango, setBatch } = await openRecords(directory, keys);
  const step = () => tango.backup(folder, { incremental: true });
  for (let sets = 0; sets < keys; sets += BATCH) await setBatch();
  await setTimeout(2000);
  const first = { ...(await timeOf(step)), bytes: bytesOf(folder) };
  const idle = await medianTimeOf(step, () => setTimeout(100));
  const before = bytesOf(folder);
  const times = await medianTimeOf(step, () => setBatch().then(() => setTimeout(100)));
  await tango.close();
  return { first, idle, busy: { ...times, bytes: (bytesOf(folder) - before) / STEPS } };
}

async function measureRestart(directory: string, folder: string, keys: number) {
  const { tango, map } = await openRecords(directory, keys);
  const afterOpen = await timeOf(() => tango.backup(folder, { incremental: true }));
  const target = join(folder, '..', 'restored');
  const restore = await timeOf(() =>
    execFileSync(process.execPath, [COMMAND, 'restore', folder, target]),
  );
  const restored = await openRecords(target, keys);
  deepEqual(new Map(restored.map), new Map(map));
  await Promise.all([tango.close(), restored.tango.close()]);
  return { afterOpen, restoreMs: restore.ms };
}

/** Alternates periods with and without steps. The backup catches up before each period with steps. */
async function measureRates(directory: string, folder: string, keys: number) {
  const { tango, setBatch } = await openRecords(directory, keys);
  const step = () => tango.backup(folder, { incremental: true });
  const [alone, beside]: number[][] = [[], []];
  while (beside.length < PERIODS) {
    alone.push(await rateBeside(async () => {}, setBatch));
    await step();
    beside.push(await rateBeside(step, setBatch));
  }
  await tango.close();
  return { alone: medianOf(alone), beside: medianOf(beside) };
}

onlyIf(BACKUP_KEYS !== '', test)('measures the steps of an incremental backup', async () => {
  for (const keys of BACKUP_KEYS.split(',').map(Number)) {
    const parent = temporaryDirectory();
    const [directory, folder] = [join(parent, 'store'), join(parent, 'backup')];
    const results = { keys };
    for (const measure of [measureSteps, measureRestart, measureRates])
      Object.assign(results, await measure(directory, folder, keys));
    console.log(JSON.stringify(results, (_, value) => Number(value.toPrecision?.(3)) || value));
    rmSync(parent, { recursive: true });
  }
});

test.run();
