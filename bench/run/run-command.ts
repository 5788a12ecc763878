/** The `tangolog run` command: its options, their validation, and its help. */

import { availableParallelism } from 'node:os';
import { Command, Option } from 'commander';
import { STREAMS_PER_ENTRY_MAX } from '../../actors/config.ts';
import { nominalBytes } from '../../actors/log-memory.ts';
import { actorThreadsFor } from '../../actors/placement.ts';
import { interruptible } from '../../common/interrupts.ts';
import { pathArgument } from '../../common/paths.ts';
import { count, grouped } from '../../common/text/numbers.ts';
import {
  type Bounds,
  bytesOption,
  flagOf,
  integerOption,
  numberOption,
  showBytes,
  UsageError,
  wordOption,
} from '../../common/text/option-values.ts';
import { withProgress } from '../../common/text/progress.ts';
import { ENTRY_BYTES_MIN } from '../../runtime/simulation/payloads.ts';
import { entryFootprint } from '../../shared-memory/entry-layout.ts';
import { UNIT_BYTES_MIN, unitSizes } from '../../shared-memory/unit-memory.ts';
import { runLogWorkload } from './log/log-run.ts';
import { OPENING_BALANCE } from './money/bank.ts';
import { MONEY_ENTRY_BYTES, runMoneyWorkload } from './money/money-run.ts';
import { OtherLoad } from './other-load.ts';
import { formatHeader, summarise } from './run-report.ts';
import { LINKS, type Link, type LinkReport, type RunOptions } from './stress-run.ts';

const LOG_BYTES: Bounds = { min: UNIT_BYTES_MIN, max: 2 ** 30 };
const DEFAULT_LOG_BYTES = 256 * 2 ** 20;
/**
 * A thread writes its entries into chunks that it leases from each storage unit. A unit needs this many
 * chunks per thread, so that no thread has to wait for a chunk.
 */
const CHUNKS_PER_THREAD = 4;
/** The allowance for threads that write to the log but are not load threads. */
const OTHER_THREADS = 2;

const WORKLOADS = ['money', 'log'] as const;
/** The default number of operations in flight per thread. */
const DEFAULT_WINDOW = { money: 4, log: 64 } as const;

/** The options as parsed by commander. */
interface RunFlags extends Omit<RunOptions, 'link'> {
  readonly workload: (typeof WORKLOADS)[number];
  /** If omitted, the run uses each link in turn. */
  readonly link?: Link;
  readonly accounts: number;
  readonly entryBytes: number;
  /** If omitted, the workload's default applies. */
  readonly window?: number;
  readonly streams: number;
}

/** Options that apply to only one workload. */
const OPTIONS_OF = { money: ['accounts', 'directory'], log: ['entryBytes', 'streams'] } as const;

export function runCommand(): Command {
  const command = new Command('run')
    .summary('stress-test a log from several threads, and verify the result')
    .description(
      'puts a log under load from several threads, kills threads, verifies the result and reports rates',
    );
  const add = (
    flag: string,
    what: string,
    min: number,
    max: number,
    defaultValue?: number,
  ): void => {
    const text = `${what}, from ${min} to ${max}`;
    command.option(`${flag} <n>`, text, integerOption(flag, { min, max }), defaultValue);
  };
  command.option(
    '--workload <name>',
    'money: transfers between accounts in transactions; log: appends and stream playback',
    wordOption('--workload', WORKLOADS),
    'money',
  );
  add('--threads', 'number of load threads', 1, 64, 2);
  const seconds = numberOption('--seconds', { min: 0.1, max: 86_400 });
  command.option('--seconds <n>', 'seconds of load, from 0.1 to 86400', seconds, 30);
  const defaultValue = `${DEFAULT_WINDOW.money} transfers, ${DEFAULT_WINDOW.log} appends`;
  const window = `transfers or appends in flight per thread (default: ${defaultValue})`;
  add('--window', window, 1, 4096);
  add('--accounts', 'money: number of accounts', 2, 10_000, 1000);
  add('--entry-bytes', 'log: bytes per entry', ENTRY_BYTES_MIN, 2 ** 20, 64);
  add('--streams', 'log: streams that all threads append to', 1, 1024, 4);
  command.option(
    '--link <name>',
    "mailbox: threads message the log's actors; direct: threads use shared memory " +
      '(default: half of the time each)',
    wordOption('--link', LINKS),
  );
  add('--units', 'storage units, a multiple of --replicas', 1, 64, 2);
  add('--replicas', 'copies of each entry', 1, 8, 2);
  const actorThreads = actorThreadsFor(availableParallelism());
  add('--actor-threads', 'threads for the sequencer and the units', 1, 64, actorThreads);
  const sizes = `from ${showBytes(LOG_BYTES.min)} to ${showBytes(LOG_BYTES.max)}`;
  command.addOption(
    new Option(
      '--log-bytes <size>',
      `size limit per chain of replicas, ${sizes}; with --directory, no limit unless given`,
    )
      .argParser(bytesOption('--log-bytes', LOG_BYTES))
      .default(DEFAULT_LOG_BYTES, showBytes(DEFAULT_LOG_BYTES)),
  );
  command.option(
    '--directory <path>',
    'money: store the accounts on disk, and continue with any existing accounts',
    pathArgument,
  );
  command.option('--no-faults', 'do not kill threads during the load');
  command.addHelpText('after', HELP);
  return command.action(async (flags: RunFlags) => {
    const isGiven = (name: string): boolean => command.getOptionValueSource(name) === 'cli';
    checkWorkload(flags.workload, isGiven);
    if (flags.workload === 'log') return await runLog(flags);
    const hasLimit = flags.directory === undefined || isGiven('logBytes');
    await runMoney(hasLimit ? flags : { ...flags, logBytes: Number.POSITIVE_INFINITY });
  });
}

const HELP = `
Without --link, the load runs for half of the time over the direct link and for the other half over
the mailbox link. Each half has its own log, unless both use the store in --directory.

The sequencer's thread is killed after a third of the load, and a storage unit's thread after two
thirds. The log must recover by itself. With --actor-threads=1, each kill stops both.

Money: one load thread is also killed halfway through, and replaced. With --directory, you can kill
the whole process: when restarted, it verifies the store and continues. The sum of all accounts must
be the same in every snapshot, in every thread's final state, and in history. Every acknowledged
transfer must exist exactly once. A transfer that was in flight when its thread was killed may exist
at most once. The balances must match the recorded transfers.

Log: each entry's content is derived from its thread and sequence number. At the end, and whenever a
unit is 60 % full, the threads pause. Each acknowledged entry is read back from every replica. Each
stream is compared with a full scan, both through its backpointers and as it was played live. Only
then is the log trimmed.

An interrupt stops the load early; the completed work is still verified.
Exit: 0 verified, 1 a check or a thread failed, 2 usage error.`;

async function runLog(flags: RunFlags): Promise<void> {
  const { streams, entryBytes, window = DEFAULT_WINDOW.log, link, ...rest } = flags;
  checkSizes(flags, entryBytes);
  const options = { ...rest, entryBytes, window, sharedStreams: streams };
  await runOverLinks(flags, {
    what: [
      `entries of ${entryBytes} bytes`,
      `${window} appends in flight per thread`,
      count(streams, 'shared stream'),
    ],
    run: (part, stop) => runLogWorkload({ ...options, ...part }, process.stdout, stop),
    verdict: (entries) =>
      `${grouped(entries)} entries verified on every replica and in every stream`,
    rates: ['appended/s', 'played/s', 'bytes/s'],
  });
}

async function runMoney(flags: RunFlags): Promise<void> {
  const { window = DEFAULT_WINDOW.money, link, ...rest } = flags;
  checkSizes(flags, MONEY_ENTRY_BYTES);
  if (flags.directory !== undefined) {
    // Imported lazily, because it loads about two hundred modules that would slow down every other command.
    const { checkExistingStore } = await import('./money/existing-store.ts');
    const { directory } = flags;
    await withProgress('checking the store', (report) => checkExistingStore(directory, report));
  }
  const options = { ...rest, window };
  await runOverLinks(flags, {
    what: [
      `${count(flags.accounts, 'account')} with ${OPENING_BALANCE} each`,
      `${count(window, 'transfer')} in flight per thread`,
    ],
    run: (part, stop) => runMoneyWorkload({ ...options, ...part }, process.stdout, stop),
    verdict: (transfers) =>
      `${count(transfers, 'transfer')} verified, each applied exactly once, and the sum never changed`,
    rates: ['transfers/s'],
  });
}

interface Workload {
  /** Phrases that describe the workload in the report's header. */
  readonly what: readonly string[];
  run(part: Pick<RunOptions, 'link' | 'seconds'>, stop: AbortSignal): Promise<LinkReport>;
  /**
   * Returns the sentence that follows `ok:` in the report, given the number of verified entries or transfers.
   */
  verdict(verified: number): string;
  /** The column headings of the workload's rates. */
  readonly rates: readonly string[];
}

/**
 * Runs the workload over each link in turn, for equal shares of the time, and prints the report. After an
 * interrupt, the report covers the completed work.
 */
async function runOverLinks(flags: RunFlags, workload: Workload): Promise<void> {
  const links = flags.link === undefined ? LINKS : [flags.link];
  console.log(formatHeader(flags, links, workload.what));
  const others = new OtherLoad();
  const reports: LinkReport[] = [];
  const seconds = flags.seconds / links.length;
  await interruptible(['SIGINT'], async (stop) => {
    for (const link of links) {
      if (!stop.aborted) reports.push(await workload.run({ link, seconds }, stop));
    }
  });
  const verified = reports.reduce((all, report) => all + report.verified, 0);
  console.log(summarise(reports, workload.verdict(verified), workload.rates, others.describe()));
}

/** Throws UsageError if an option of another workload was given. */
function checkWorkload(workload: RunFlags['workload'], isGiven: (name: string) => boolean): void {
  for (const other of WORKLOADS) {
    if (other === workload) continue;
    const name = OPTIONS_OF[other].find(isGiven);
    if (name === undefined) continue;
    throw new UsageError(
      `${flagOf(name)} needs --workload=${other}, but the workload is ${workload}`,
    );
  }
}

/** Validates the options that depend on each other. Throws UsageError. */
function checkSizes(flags: RunFlags, entryBytes: number): void {
  const { units, replicas, threads, logBytes } = flags;
  if (units % replicas !== 0) {
    const text = `--units must be a multiple of --replicas=${replicas}: --units=${units}`;
    throw new UsageError(text);
  }
  if (fits(nominalBytes(flags), threads, entryBytes)) return;
  let minimum = UNIT_BYTES_MIN;
  while (minimum < LOG_BYTES.max && !fits(minimum, threads, entryBytes)) minimum *= 2;
  const range = `from ${showBytes(minimum)} to ${showBytes(LOG_BYTES.max)}`;
  const entries = flags.workload === 'log' ? ` and --entry-bytes=${entryBytes}` : '';
  const why = `with --threads=${threads}${entries}`;
  throw new UsageError(`--log-bytes must be ${range} ${why}: --log-bytes=${showBytes(logBytes)}`);
}

/** Returns true if a unit of this size has enough chunks for all threads to lease. */
function fits(logBytes: number, threads: number, entryBytes: number): boolean {
  // The size of the largest entry: it has the most streams, with 4 backpointers each.
  const footprint = entryFootprint(entryBytes, STREAMS_PER_ENTRY_MAX, 4);
  // Check this first, because unitSizes() throws unless two chunks fit beside the slots.
  if (logBytes < 4 * footprint) return false;
  const { chunkCount } = unitSizes(logBytes, footprint);
  return chunkCount >= CHUNKS_PER_THREAD * (threads + OTHER_THREADS);
}
