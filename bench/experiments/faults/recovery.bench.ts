/**
 * Measures how long it takes to rebuild state from the log, by the size of that state:
 *
 *   stream state       a new sequencer scans the log back to the last stream-state checkpoint,
 *                      or the whole log if there is no checkpoint
 *   a map              another thread opens the map from a checkpoint of all objects
 *   a store on disk    the store is closed and reopened, and the map in it is opened
 */
import { tmpdir } from 'node:os';
import { untilDecided } from '../../../cli/run/log-health.ts';
import { type OpenOptions, open } from '../../../index.ts';
import { fillLog, MIB, openBenchLog } from '../../harness/bench-log.ts';
import type { Experiment } from '../../harness/experiment.ts';
import { latencySpread } from '../../harness/measure.ts';
import { RoundThreads } from '../../harness/round-threads.ts';
import { TrialFolder } from '../../workloads/trial-log.ts';
import { load, openObject } from '../objects/elements.ts';
import {
  ELEMENTS_WORKER,
  type OpenerData,
  type OpenerRequest,
} from '../objects/elements-worker.ts';

const PAYLOAD_BYTES = 64;
const STREAMS = 64;
/**
 * Setting the position of the last stream-state checkpoint to this value prevents further checkpoints.
 */
const UNREACHABLE_POSITION = 2 ** 48;

const parameters = {
  logMib: { quick: 32, full: 512 },
  entries: { quick: [1000], full: [10_000, 100_000, 1_000_000] },
  keys: { quick: [1000], full: [1000, 10_000, 100_000] },
  rounds: { quick: 1, full: 5 },
} as const;

export const experiment: Experiment<typeof parameters> = {
  name: 'recovery',
  title: 'Rebuilding state from the log',
  description: 'Time to rebuild a sequencer, and to open a map from a checkpoint and from disk.',
  parameters,
  async run({ logMib, entries, keys, rounds }, report) {
    const logBytes = logMib * MIB;
    for (const count of entries) {
      for (const hasCheckpoints of [false, true]) {
        const times = await timeSequencerReplacements(logBytes, count, hasCheckpoints, rounds);
        const labels = { entries: count, checkpoints: hasCheckpoints ? 'as usual' : 'none' };
        report.add(latencySpread('sequencer', times, labels));
      }
    }
    for (const count of keys) {
      const fromCheckpoint: number[] = [];
      const fromDisk: number[] = [];
      for (let round = 0; round < rounds; round++) {
        fromCheckpoint.push(await timeOpenFromCheckpoint(logBytes, count));
        fromDisk.push(await timeOpenFromDisk(logBytes, count));
      }
      report.add(latencySpread('map from a checkpoint', fromCheckpoint, { keys: count }));
      report.add(latencySpread('store from disk', fromDisk, { keys: count }));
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
): Promise<number[]> {
  await using bench = await openBenchLog({ link: 'direct', logBytes });
  if (!hasCheckpoints) bench.client.memory.sequencer.raiseCheckpointPosition(UNREACHABLE_POSITION);
  const ids = Array.from({ length: STREAMS }, (_, stream) => stream + 1);
  const filled = fillLog(bench, PAYLOAD_BYTES, entries, ids);
  if (filled < entries)
    throw new Error(`the entries do not fit in the log: filled=${filled}, entries=${entries}`);
  await untilDecided(bench.client.memory);
  const times: number[] = [];
  for (let round = 0; round < rounds; round++) {
    times.push(await timeMs(() => bench.tango.log.reconfigure({ sequencer: 'replace' })));
  }
  return times;
}

async function timeOpenFromCheckpoint(logBytes: number, elements: number): Promise<number> {
  await using tango = await open({ logBytes, link: 'direct', compaction: false });
  await load(tango, 'map', elements);
  await tango.checkpoint();
  const data: OpenerData = { handle: tango.handle, kind: 'map', elements };
  await using threads = await RoundThreads.start<OpenerRequest>(ELEMENTS_WORKER, [data]);
  const [ms] = await threads.ask(['open']);
  return ms;
}

async function timeOpenFromDisk(logBytes: number, elements: number): Promise<number> {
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
  return ms;
}

async function timeMs(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}
