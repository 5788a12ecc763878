/** Runs the simulation of an on-disk log. SEED=n repeats one seed, and SEEDS=n sets the number of seeds. */
import { ok } from 'node:assert/strict';
import { suite } from 'uvu';
import { runSeeds } from '../../../../../actors/testing/run-seeds.ts';
import { amount } from '../../../../../shared-memory/testing/amounts.ts';
import { HAND_OVER_EVENTS } from '../../../../simulation/simulated-hand-over.ts';
import { simulateDiskHandOver, simulateDiskLog } from './disk-simulation.ts';

const SEEDS = amount('SEEDS', { short: 15, long: 1500 });
const HAND_OVER_SEEDS = amount('SEEDS', { short: 8, long: 500 });
const SEEDS_FOR_RATES = 100;
const HAPPENED = [
  'power lost',
  'process ended',
  'changes acknowledged',
  'unacknowledged changes lost',
  'all operations ended',
  'log closed',
  'log closed while it was used',
  'journal killed',
  'journal killed while the disk worked',
  'caller killed while the disk worked',
  'failed: ERR_DISK_FAILED',
  'positions evicted',
  'appends paused for the disk',
  'read from the file: data',
  'read from the file: junk',
  'read from the file: trimmed',
];

const simulation = suite('simulation of a log on disk');

simulation(`upholds its guarantees in ${SEEDS} seeds`, () => {
  const run = { name: 'log on disk', count: SEEDS, file: import.meta.url, run: simulateDiskLog };
  const report = runSeeds(run);
  // If appends mostly wait, few runs end with unsynced entries, and the seeds test little.
  const losses = report.marks.get('unacknowledged changes lost') ?? 0;
  if (report.seeds >= SEEDS_FOR_RATES) ok(losses >= report.seeds / 3, `losses=${losses}`);
  report.expectMarks(HAPPENED);
});

simulation(`upholds its guarantees during hand-overs in ${HAND_OVER_SEEDS} seeds`, () => {
  const run = { name: 'hand-over on disk', file: import.meta.url, run: simulateDiskHandOver };
  const expected = [...HAND_OVER_EVENTS, 'closed with a stand-in', 'all operations ended'];
  runSeeds({ ...run, count: HAND_OVER_SEEDS }).expectMarks(expected);
});

simulation.run();
