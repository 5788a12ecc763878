/**
 * The `log` workload: threads append to a log and play it back, and every acknowledged append is verified.
 * A round ends when the time is up, when the log is nearly full, or on a signal.
 */

import { extname } from 'node:path';
import { count, grouped, humanise } from '../../../common/text/numbers.ts';
import { type ProgressStream, RateMeter } from '../../../common/text/progress.ts';
import type { Tango } from '../../../index.ts';
import { checkStream } from '../../../runtime/simulation/log-scan.ts';
import { deadline, waitWhile } from '../../harness/faults.ts';
import {
  type LinkReport,
  openRunLog,
  type ProgressParts,
  type RunOptions,
  StressRun,
} from '../stress-run.ts';
import {
  type Appended,
  COUNTER_NAMES,
  type LogLoadControl,
  type LogWorkload,
  streamsOfRun,
} from './log-load.ts';
import { checkPlayed, checkReplicas, ExpectedEntries, scanLog } from './verify.ts';

type LogRunOptions = RunOptions & LogWorkload;

/** Uses this module's own extension, so that the URL is correct both in the sources and in dist. */
const ENTRY = new URL(`./log-load-worker${extname(import.meta.url)}`, import.meta.url);
/** A round ends when this fraction of a unit is in use. */
const ROUND_FULLNESS_MAX = 0.6;
/** How long the units may take to reclaim trimmed space. */
const RECLAIM_MS_MAX = 5000;

/** Runs until the time is up or `stop` is aborted. Rejects if a check or a thread fails. */
export async function runLogWorkload(
  options: LogRunOptions,
  stream: ProgressStream,
  stop: AbortSignal,
): Promise<LinkReport> {
  await using tango = await openRunLog(options, options.entryBytes);
  const run = new LogRun(tango, options, stop);
  await run.run(stream);
  return run.report();
}

class LogRun extends StressRun<LogLoadControl, LogWorkload, typeof COUNTER_NAMES> {
  readonly #options: LogRunOptions;
  /** The incarnation under which each load thread writes. See scanLog. */
  readonly #incarnations = new Map<number, number>();
  readonly #appendRate = new RateMeter();
  readonly #playRate = new RateMeter();
  /** Each thread's acknowledged appends in this round. */
  #appended: readonly Appended[] = [];
  /** All positions below this one are verified. */
  #verifiedTo = 0;
  #verified = 0;
  /** The number of system entries, which the log wrote itself. */
  #systemEntries = 0;

  constructor(tango: Tango, options: LogRunOptions, stop: AbortSignal) {
    const { threads, entryBytes, window, sharedStreams } = options;
    const workload = { threads, entryBytes, window, sharedStreams };
    super(tango, options, { entry: ENTRY, workload, names: COUNTER_NAMES }, stop);
    this.#options = options;
  }

  report(): LinkReport {
    const { appended, played } = this.threads.counts();
    const { entryBytes, replicas } = this.#options;
    const seconds = this.time.elapsedMs / 1000;
    const streams = streamsOfRun(this.#options).length;
    const junk = this.#verifiedTo - this.#verified - this.#systemEntries;
    return this.linkReport({
      verified: this.#verified,
      rates: [
        humanise(appended / seconds, 'entries/s'),
        humanise(played / seconds, 'entries/s'),
        humanise((appended * entryBytes) / seconds, 'bytes/s'),
      ],
      details: [
        `verified: ${grouped(this.#verified)} entries on ${count(replicas, 'replica')}, ` +
          `and ${count(streams, 'stream')} against a full scan`,
        `also in the log: ${count(junk, 'junk position')}, ` +
          count(this.#systemEntries, 'system entry', 'system entries'),
      ],
    });
  }

  protected progressParts(logSize: string): ProgressParts {
    const { appended, played } = this.threads.counts();
    const rates = [
      `${humanise(this.#appendRate.perSecond(appended), 'appends/s').padStart(9)} appends`,
      `${humanise(this.#playRate.perSecond(played), 'reads/s').padStart(9)} reads`,
    ];
    return { rates, others: [logSize, `${humanise(this.#verified, '')} verified`] };
  }

  protected async loadRound(): Promise<void> {
    this.time.begin();
    const loading = this.threads.callAll((control) => control.load());
    const all = Promise.all(loading);
    // Prevents an unhandled rejection if a thread fails while the other threads are being paused.
    all.catch(() => {});
    // The round ends for all threads as soon as one thread fails or finds the log full.
    let ended = false;
    const onEnd = (): void => {
      ended = true;
    };
    for (const load of loading) load.then(onEnd, onEnd);
    await this.time.waitForEnd(() => {
      this.faults.injectIfDue(this.time.elapsedMs);
      return ended || this.fullness() >= ROUND_FULLNESS_MAX;
    });
    // A thread's failure is reported through `all`.
    await this.threads.pause().catch(() => {});
    this.#appended = await all;
    this.time.end();
  }

  /** Verifies the positions [verifiedTo, tail). */
  protected async verify(): Promise<void> {
    const played = await Promise.all(this.threads.callAll((control) => control.catchUp()));
    const { log } = this.tango;
    const from = this.#verifiedTo;
    const to = log.tailSync();
    const expected = new ExpectedEntries(this.#options, from, to);
    for (const [thread, appended] of this.#appended.entries()) expected.add(thread, appended);
    const streams = await scanLog(log, expected, this.#incarnations);
    this.#systemEntries += await checkReplicas(this.memory, log.projection(), expected);
    for (const stream of streamsOfRun(this.#options)) {
      await checkStream(log, stream, from, streams.get(stream) ?? []);
    }
    for (const [thread, streamsPlayed] of played.entries()) {
      for (const summary of streamsPlayed)
        checkPlayed(summary, streams.get(summary.stream) ?? [], thread);
    }
    this.#verified += expected.count;
    this.#verifiedTo = to;
  }

  protected async discardVerified(): Promise<void> {
    await this.tango.log.trimPrefix(this.#verifiedTo);
    const isReclaimed = (): boolean =>
      this.tango.stats().log.units.every(({ unit, watermark }) => {
        const { slots } = this.memory.unit(unit);
        // addressLimit() - count is the address below which the unit has reclaimed its slots.
        return slots.addressLimit() - slots.count >= watermark;
      });
    const reason = 'the storage units have not reclaimed the trimmed space';
    await waitWhile(() => !isReclaimed() && reason, deadline(RECLAIM_MS_MAX));
  }
}
