/** Runs the simulation of a shared store. SEED=n repeats one seed, and SEEDS=n sets the number of seeds. */
import { suite } from 'uvu';
import { runSeeds } from '../../../../../actors/testing/run-seeds.ts';
import { amount, IS_LONG } from '../../../../../shared-memory/testing/amounts.ts';
import { simulateSharedHandOver, simulateSharedStore } from './shared-simulation.ts';
import { LEASE_FAULTS } from './simulated-leases.ts';

const SEEDS = amount('SEEDS', { short: 20, long: 300 });
const HAND_OVER_SEEDS = amount('SEEDS', { short: 6, long: 150 });
const HAPPENED = [
  'process joined',
  'process left',
  'power failed',
  'all processes exited',
  'store recovered with processes',
  'store recovered without processes',
  'unsynced entries lost',
  'damage detected',
  'batch reserved',
  'locked under an exemption',
  'position trimmed',
  'lease expired',
  ...LEASE_FAULTS,
  'interrupted at read',
  'interrupted at the rest of a write',
  'interrupted at a new segment',
  "thread died with the sequencer's lock",
];
/** The situations that only the long run has enough seeds for. */
const RARELY_HAPPENED = [
  'died at the rest of a write',
  'died at a new segment',
  'died at truncate',
  'lock taken from a dead writer',
  'waited for the exemption of another page',
  'file shrunk',
  'sync failed',
  'opened on a full disk, first',
  'opened on a full disk, later',
  'failed: ERR_DISK_FULL',
  'failed: ERR_DISK_FAILED',
  'stream read where another process has trimmed',
];

const simulation = suite('simulation of a shared store');

simulation(`upholds its guarantees in ${SEEDS} seeds`, () => {
  const run = {
    name: 'shared store',
    count: SEEDS,
    file: import.meta.url,
    run: simulateSharedStore,
  };
  runSeeds(run).expectMarks(IS_LONG ? [...HAPPENED, ...RARELY_HAPPENED] : HAPPENED);
});

simulation(`upholds its guarantees during hand-overs in ${HAND_OVER_SEEDS} seeds`, () => {
  const run = { name: 'shared hand-over', file: import.meta.url, run: simulateSharedHandOver };
  const rare = IS_LONG ? ['stand-in was running', 'thread died after the hand-over'] : [];
  runSeeds({ ...run, count: HAND_OVER_SEEDS }).expectMarks(['thread took over', ...rare]);
});

simulation.run();
