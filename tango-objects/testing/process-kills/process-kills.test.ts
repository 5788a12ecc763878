/**
 * Successive processes work on an on-disk log in the same directory, and each is killed at a random moment.
 * The next process must find everything that was acknowledged. `KILLS=` sets the number of kills. `SEED=`
 * reproduces a run, but not its timing.
 */

import type { ChildProcess } from 'node:child_process';
import * as assert from 'uvu/assert';
import { Random } from '../../../actors/simulation/random.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { amount, IS_LONG, SEED } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { sleep, until } from '../../../shared-memory/testing/within.ts';
import { moduleUrl, Peer } from '../processes/peer.ts';
import { Notes } from '../stress/notes.ts';
import { OpenedLogs } from '../support/opened-logs.ts';
import type { ProcessConfig, runProcess } from './bank-process-worker.ts';
import type { Report } from './report.ts';
import { ReportChecker } from './report-checker.ts';

const KILLS = amount('KILLS', { short: 1, long: 20 });
/** The number of kills in one directory. */
const KILLS_IN_A_ROW = 25;
/** The fractions of processes that are killed while opening the log, and that close it normally. */
const WHILE_OPENING = 0.1;
const CLOSED = 0.05;

const LINKS: readonly ProcessConfig['links'][] = [
  ['direct', 'mailbox'],
  ['mailbox', 'direct'],
  ...(IS_LONG ? [['direct', 'mailbox', 'direct'] as const] : []),
];

const logs = new OpenedLogs();
const kills = logs.suite('process kills');

/** Runs a process until its fate, and passes its reports to `checker`. Resolves to whether it was killed. */
async function runOne(
  checker: ReportChecker,
  options: OpenOptions,
  random: Random,
  isLast = false,
): Promise<boolean> {
  const notes = new Notes<Report>();
  const config: ProcessConfig = {
    options,
    seed: random.word() >>> 0,
    links: random.pick(LINKS),
    tellers: 2 + random.below(5),
    trims: random.chance(0.3),
    journalMs: random.chance(0.3) ? 1 + random.below(50) : 0,
    folder: notes.folder,
  };
  const peer = logs.addPeer(Peer.inProcess()).start(
    async ({ load, saved }, url, config) => {
      const bank = await load<{ runProcess: typeof runProcess }>(url);
      await bank.runProcess(config, () => saved.isOver === true);
    },
    moduleUrl('process-kills/bank-process-worker'),
    config,
  );
  const kinds = new Set<string>();
  const collect = (): Set<string> => {
    for (const report of notes.read()) {
      checker.process(report);
      kinds.add(report.kind);
    }
    return kinds;
  };
  const reported = (kind: Report['kind']) => until(`the report ${kind}`, () => collect().has(kind));
  const fate = random.next();
  if (isLast) await reported('found');
  else if (fate < WHILE_OPENING) {
    await reported('opens');
    await sleep(random.logarithmic(1, 300));
  } else {
    await reported(random.chance(0.8) ? 'transferred' : 'found');
    await sleep(2 + random.below(199));
    if (fate > 1 - CLOSED) {
      await peer.run(({ saved }) => (saved.isOver = true));
      await reported('closed');
    }
  }
  await peer.kill();
  assert.is((peer.host as ChildProcess).signalCode, 'SIGKILL', 'the process has not failed');
  return !collect().has('closed');
}

/** Kills `count` processes that work in one directory, and lets one more process check the result. */
async function runSeries(seed: number, count: number): Promise<ReportChecker> {
  const [checker, random] = [new ReportChecker(), new Random(seed)];
  const replicas = random.pick([1, 2]);
  const options = {
    ...{ directory: temporaryDirectory(), replicas, storageUnits: replicas, spareUnits: 0 },
    entryBytesMax: 4096,
    logBytes: random.pick([128, 256, 512]) * 1024,
  };
  for (let killed = 0; killed < count;) if (await runOne(checker, options, random)) killed++;
  await runOne(checker, options, random, true);
  return checker;
}

kills(
  'killed processes lose no acknowledged change and leave no change that was never made',
  async () => {
    let total = 0;
    // On a busy machine, the first processes may be killed before they have done anything.
    for (
      let killed = 0, seed = SEED;
      killed < KILLS || total === 0;
      killed += KILLS_IN_A_ROW, seed++
    ) {
      const count = Math.min(KILLS_IN_A_ROW, Math.max(1, KILLS - killed));
      const { acknowledged, landed, trimMark } = await runSeries(seed, count).catch((cause) => {
        const again = `repeat: SEED=${seed} KILLS=${KILLS_IN_A_ROW} node ${process.argv[1]}`;
        throw new Error(`${cause.message}\n${again}`, { cause });
      });
      total += acknowledged;
      if (IS_LONG)
        console.log(
          `  seed ${seed}: ${acknowledged} acknowledged, ${landed} landed, trimmed below ${trimMark}`,
        );
    }
  },
);

kills.run();
