/**
 * Successive processes work on an on-disk log in the same directory, and each is killed at a random moment.
 * The next process must find everything that was acknowledged. `KILLS=` sets the number of kills. `SEED=`
 * reproduces a run, but not its timing.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { extname, join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../../actors/simulation/random.ts';
import { amount, IS_LONG, SEED } from '../../../shared-memory/testing/amounts.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import type { ProcessConfig } from './bank-process-worker.ts';
import type { RecoveredState, Report } from './report.ts';
import { ReportChecker } from './report-checker.ts';

const KILLS = amount('KILLS', { short: 1, long: 20 });
/** The number of kills in one directory. */
const KILLS_IN_A_ROW = 25;
const DEADLINE_MS = 30_000;
const ENTRY = new URL(`./bank-process-worker${extname(import.meta.url)}`, import.meta.url);
const REPORTS = 4;
/** The fractions of processes that are killed while opening the log, and that close it normally. */
const WHILE_OPENING = 0.1;
const CLOSED = 0.05;

const LINKS: readonly ProcessConfig['links'][] = [
  ['direct', 'mailbox'],
  ['mailbox', 'direct'],
  ...(IS_LONG ? [['direct', 'mailbox', 'direct'] as const] : []),
];

const kills = suite('process kills');

interface ProcessRun {
  readonly child: ChildProcess;
  /** Resolves to true once a report of this kind has arrived, or to false if the process exits first. */
  readonly waitForReport: (kind: Report['kind']) => Promise<boolean>;
  readonly ended: Promise<void>;
}

const running = new Set<ChildProcess>();
const openings: RecoveredState[] = [];

kills.after(() => {
  for (const child of running) child.kill('SIGKILL');
});

class History {
  readonly changes = new ReportChecker();
  readonly #random: Random;
  readonly #options: ProcessConfig['options'];

  constructor(seed: number, directory: string) {
    this.#random = new Random(seed);
    const replicas = this.#random.pick([1, 2]);
    this.#options = {
      ...{ directory, replicas, storageUnits: replicas, spareUnits: 0, entryBytesMax: 4096 },
      logBytes: this.#random.pick([128, 256, 512]) * 1024,
    };
  }

  async run(count: number): Promise<void> {
    for (let killed = 0; killed < count; ) {
      const random = this.#random;
      const run = this.#begin();
      const fate = random.next();
      if (fate < WHILE_OPENING) {
        await run.waitForReport('opens');
        await sleep(random.logarithmic(1, 300));
      } else {
        const isOpen = await run.waitForReport(random.chance(0.8) ? 'transferred' : 'found');
        await sleep(2 + random.below(199));
        if (isOpen && fate > 1 - CLOSED) {
          run.child.send('close');
          assert.ok(await run.waitForReport('closed'));
          await run.ended;
          continue;
        }
      }
      run.child.kill('SIGKILL');
      await run.ended;
      killed++;
    }
    const last = this.#begin();
    assert.ok(await last.waitForReport('found'), 'the last process opens the log');
    last.child.kill('SIGKILL');
    await last.ended;
  }

  #begin(): ProcessRun {
    const random = this.#random;
    const order: ProcessConfig = {
      options: this.#options,
      seed: random.word() >>> 0,
      links: random.pick(LINKS),
      tellers: 2 + random.below(5),
      trims: random.chance(0.3),
      journalMs: random.chance(0.3) ? 1 + random.below(50) : 0,
    };
    return begin(order, (report) => {
      if (report.kind === 'found') openings.push(report.found);
      this.changes.process(report);
    });
  }
}

function begin(order: ProcessConfig, take: (report: Report) => void): ProcessRun {
  const child = fork(ENTRY, [JSON.stringify(order)], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc', 'pipe'],
  });
  running.add(child);
  const waiting = new Map<string, (wasReported: boolean) => void>();
  const reportedKinds = new Set<string>();
  let failure: unknown;
  const lines = createInterface({ input: child.stdio[REPORTS] as Readable });
  lines.on('line', (line) => {
    if (failure !== undefined) return;
    try {
      const report = JSON.parse(line) as Report;
      take(report);
      reportedKinds.add(report.kind);
      waiting.get(report.kind)?.(true);
    } catch (error) {
      failure = error;
      child.kill('SIGKILL');
    }
  });
  const ended = Promise.all([once(child, 'exit'), once(lines, 'close')]).then(([[code]]) => {
    running.delete(child);
    for (const end of waiting.values()) end(false);
    if (failure !== undefined) throw failure;
    if (code !== null && code !== 0) throw new Error(`a process has failed: code=${code}`);
  });
  ended.catch(() => {});
  return {
    child,
    waitForReport: (kind) => {
      const telling = new Promise<boolean>((resolve) => {
        if (reportedKinds.has(kind) || !running.has(child)) resolve(reportedKinds.has(kind));
        else waiting.set(kind, resolve);
      });
      return within(DEADLINE_MS, `a process that reports ${kind}`, telling);
    },
    ended: within(DEADLINE_MS, 'the exit of a process', ended),
  };
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

kills(
  'killed processes lose no acknowledged change and leave no change that was never made',
  async () => {
    let acknowledged = 0;
    // On a busy machine, the first processes may be killed before they have done anything.
    const isOver = (killed: number): boolean => killed >= KILLS && acknowledged > 0;
    for (let killed = 0, seed = SEED; !isOver(killed); killed += KILLS_IN_A_ROW, seed++) {
      const directory = mkdtempSync(join(tmpdir(), 'tangolog-kills-'));
      const history = new History(seed, directory);
      try {
        await history.run(Math.min(KILLS_IN_A_ROW, Math.max(1, KILLS - killed)));
        acknowledged += history.changes.acknowledged;
      } catch (error) {
        const again = `repeat: SEED=${seed} KILLS=${KILLS_IN_A_ROW} node ${process.argv[1]}`;
        throw new Error(`${(error as Error).message}\n${again}`, { cause: error });
      }
      rmSync(directory, { recursive: true });
      const { landed, trimMark } = history.changes;
      const text = `${history.changes.acknowledged} acknowledged, ${landed} landed`;
      if (IS_LONG) console.log(`  seed ${seed}: ${text}, trimmed below ${trimMark}`);
    }
    if (IS_LONG)
      console.log(`  opened in ${timesOf('openMs')}, the store read in ${timesOf('readMs')}`);
  },
);

function timesOf(what: 'openMs' | 'readMs'): string {
  const times = openings.map((found) => found[what]).sort((a, b) => a - b);
  return `${times[times.length >> 1].toFixed()} ms (at most ${times[times.length - 1].toFixed()})`;
}

kills.run();
