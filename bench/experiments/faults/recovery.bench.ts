/**
 * Measures how long it takes to rebuild state from the log, by the size of that state:
 *
 *   stream state       a new sequencer scans the log back to the last stream-state checkpoint,
 *                      or the whole log if there is no checkpoint
 *   a map              another thread opens the map from a checkpoint of all objects
 *   a store on disk    the store is closed and reopened, and the map in it is opened
 */
import { tmpdir } from 'node:os';
import { type OpenOptions, open } from '../../../index.ts';
import { fillLog, MIB, openBenchLog } from '../../harness/bench-log.ts';
import { sumOfWork, type Work, watchLog } from '../../harness/evidence.ts';
import type { Experiment, Result } from '../../harness/experiment.ts';
import { waitWhile } from '../../harness/faults.ts';
import { latencySpread, timeMs } from '../../harness/measure.ts';
import { TrialFolder } from '../../workloads/trial-log.ts';
import { load, openInNewThread, openObject } from '../objects/elements.ts';

const PAYLOAD_BYTES = 64;
const STREAMS = 64;
/**
 * Setting the position of the last stream-state checkpoint to this value prevents further checkpoints.
 */
const UNREACHABLE_POSITION = 2 ** 48;

const parameters = {
  logMib: { quick: 32, full: 512 },
  entries: { quick: [1000], default: [10_000, 100_000], full: [10_000, 100_000, 1_000_000] },
  keys: { quick: [1000], full: [1000, 10_000, 100_000] },
  rounds: { quick: 1, default: 3, full: 5 },
} as const;

/** One recovery and its duration. */
type Sample = Work & { readonly ms: number };

export const experiment: Experiment<typeof parameters> = {
  name: 'recovery',
  title: 'Rebuilding state from the log',
  description: 'Time to rebuild a sequencer, and to open a map from a checkpoint and from disk.',
  parameters,
  async run({ logMib, entries, keys, rounds }, report) {
    const logBytes = logMib * MIB;
    const add = (name: string, samples: Sample[], labels: Result['parameters']): void =>
      report.add(
        latencySpread(
          name,
          samples.map(({ ms }) => ms),
          labels,
        ),
        sumOfWork(samples),
      );
    for (const count of entries) {
      for (const hasCheckpoints of [false, true]) {
        const samples = await timeSequencerReplacements(logBytes, count, hasCheckpoints, rounds);
        add('sequencer', samples, {
          entries: count,
          checkpoints: hasCheckpoints ? 'as usual' : 'none',
        });
      }
    }
    const ways = {
      'map from a checkpoint': timeOpenFromCheckpoint,
      'store from disk': timeOpenFromDisk,
    };
    for (const count of keys) {
      for (const [name, time] of Object.entries(ways)) {
        const samples: Sample[] = [];
        while (samples.length < rounds) samples.push(await time(logBytes, count));
        add(name, samples, { keys: count });
      }
    }
    report.note(`The stores on disk were created in ${tmpdir()}.`);
  },
};

/**
 * Replaces the sequencer `rounds` times, and resolves to the milliseconds until each new sequencer was
 * ready. No thread dies, so rebuilding the stream state dominates the time.
 */
async function timeSequencerReplacements(
  logBytes: number,
  entries: number,
  hasCheckpoints: boolean,
  rounds: number,
): Promise<Sample[]> {
  await using bench = await openBenchLog({ link: 'direct', logBytes });
  if (!hasCheckpoints) bench.client.memory.sequencer.raiseCheckpointPosition(UNREACHABLE_POSITION);
  const ids = Array.from({ length: STREAMS }, (_, stream) => stream + 1);
  const filled = fillLog(bench, PAYLOAD_BYTES, entries, ids);
  if (filled < entries)
    throw new Error(`the entries do not fit in the log: filled=${filled}, entries=${entries}`);
  // The hole filler, which advances the decided mark, lags behind a fast load.
  const { sequencer } = bench.client.memory;
  const tail = sequencer.tail();
  await waitWhile(
    () => sequencer.decidedMark() < tail && `the decided mark is below the tail: tail=${tail}`,
  );
  const samples: Sample[] = [];
  while (samples.length < rounds) {
    const workOf = watchLog(bench.tango, 1);
    const ms = await timeMs(() => bench.tango.log.reconfigure({ sequencer: 'replace' }));
    samples.push({ ms, ...workOf(1) });
  }
  return samples;
}

async function timeOpenFromCheckpoint(logBytes: number, elements: number): Promise<Sample> {
  await using tango = await open({ logBytes, link: 'direct', compaction: false });
  await load(tango, 'map', elements);
  await tango.checkpoint();
  const workOf = watchLog(tango, 1);
  const { ms } = await openInNewThread({ handle: tango.handle, kind: 'map', elements });
  return { ms, ...workOf(1) };
}

async function timeOpenFromDisk(logBytes: number, elements: number): Promise<Sample> {
  using folder = new TrialFolder(tmpdir());
  const options: OpenOptions = { directory: folder.path, logBytes, durability: 'later' };
  const before = await open(options);
  await load(before, 'map', elements);
  await before.close();
  const startMs = performance.now();
  await using tango = await open(options);
  const found = await openObject(tango, 'map');
  const ms = performance.now() - startMs;
  if (found !== elements)
    throw new Error(`keys are missing after reopening: found=${found}, expected=${elements}`);
  return { ms, succeeded: 1, messages: tango.stats().all.received, threads: 1 };
}
