/** `tangolog run`: its options, and how it ends. */
import { availableParallelism } from 'node:os';
import { Command, Option } from 'commander';
import { STREAMS_PER_ENTRY_MAX } from '../../actors/config.ts';
import { nominalBytes } from '../../actors/log-memory.ts';
import { actorThreadsFor } from '../../actors/placement.ts';
import { entryFootprint } from '../../shared-memory/entry-layout.ts';
import { UNIT_BYTES_MIN, unitSizes } from '../../shared-memory/unit-memory.ts';
import { interruptible } from '../interrupts.ts';
import { count, grouped } from '../text/counted-words.ts';
import { withProgress } from '../text/delayed-progress.ts';
import {
  type Bounds,
  bytesOption,
  flagOf,
  integerOption,
  numberOption,
  showBytes,
  UsageError,
  wordOption,
} from '../text/option-values.ts';
import { runLogJob } from './log/log-job.ts';
import { ENTRY_BYTES_MIN } from './log/log-load.ts';
import { OPENING_BALANCE } from './money/bank.ts';
import { MONEY_ENTRY_BYTES, runMoneyJob } from './money/money-job.ts';
import { OtherLoad } from './other-load.ts';
import { LINKS, type Link, type LinkReport, type RunOptions } from './run-job.ts';
import { introduce, summarise } from './run-report.ts';

const LOG_BYTES: Bounds = { min: UNIT_BYTES_MIN, max: 2 ** 30 };
const LOG_BYTES_USUAL = 256 * 2 ** 20;
/** This many chunks for each thread, and for the threads of the log: none has to wait for another's. */
const CHUNKS_PER_THREAD = 4;
const OTHER_THREADS = 2;

const WORKLOADS = ['money', 'log'] as const;
/** Operations that each thread keeps under way. */
const WINDOW_USUAL = { money: 4, log: 64 } as const;

/** The options as commander collects them. */
interface RunFlags extends Omit<RunOptions, 'link'> {
  readonly workload: (typeof WORKLOADS)[number];
  /** If missing: one link after the other. */
  readonly link?: Link;
  readonly accounts: number;
  readonly entryBytes: number;
  /** If missing: the default of the workload. */
  readonly window?: number;
  readonly streams: number;
}

/** Options that apply to only one workload. */
const OPTIONS_OF = { money: ['accounts', 'directory'], log: ['entryBytes', 'streams'] } as const;

export function runCommand(): Command {
  const command = new Command('run')
    .summary('move money, or load a log, from several threads, and verify everything')
    .description(
      'the main job: moves money, or loads a log, from several threads, verifies it all and reports rates',
    );
  const add = (flag: string, what: string, min: number, max: number, usual?: number): void => {
    const text = `${what}, from ${min} to ${max}`;
    command.option(`${flag} <n>`, text, integerOption(flag, { min, max }), usual);
  };
  command.option(
    '--workload <name>',
    'money: transfers between accounts in transactions; log: appends, and streams played back',
    wordOption('--workload', WORKLOADS),
    'money',
  );
  add('--threads', 'threads that load the log', 1, 64, 2);
  const seconds = numberOption('--seconds', { min: 0.1, max: 86_400 });
  command.option('--seconds <n>', 'seconds of load, from 0.1 to 86400', seconds, 30);
  const usual = `${WINDOW_USUAL.money} transfers, ${WINDOW_USUAL.log} appends`;
  const window = `transfers or appends that each thread keeps under way (default: ${usual})`;
  add('--window', window, 1, 4096);
  add('--accounts', 'money: number of accounts', 2, 10_000, 1000);
  add('--entry-bytes', 'log: bytes per entry', ENTRY_BYTES_MIN, 2 ** 20, 64);
  add('--streams', 'log: streams that all threads append to', 1, 1024, 4);
  command.option(
    '--link <name>',
    'mailbox: threads ask the actors of the log; direct: they take the steps themselves ' +
      '(default: half of the time each)',
    wordOption('--link', LINKS),
  );
  add('--units', 'storage units, a multiple of --replicas', 1, 64, 2);
  add('--replicas', 'units that keep a copy of each entry', 1, 8, 2);
  const actorThreads = actorThreadsFor(availableParallelism());
  add('--actor-threads', 'threads for the sequencer and the units', 1, 64, actorThreads);
  const sizes = `from ${showBytes(LOG_BYTES.min)} to ${showBytes(LOG_BYTES.max)}`;
  command.addOption(
    new Option(
      '--log-bytes <size>',
      `limit of each chain, ${sizes}; with --directory, none by default`,
    )
      .argParser(bytesOption('--log-bytes', LOG_BYTES))
      .default(LOG_BYTES_USUAL, showBytes(LOG_BYTES_USUAL)),
  );
  command.option(
    '--directory <path>',
    'money: keeps the accounts on disk, and goes on with those that are there',
  );
  command.option('--no-faults', 'do not kill threads in the middle of the load');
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
Without --link, half of the load goes over the direct link and the other half over the mailbox link,
each in a log of its own.

After a third of the load, the thread of the sequencer is killed, and after two thirds that of a
storage unit: the log has to recover by itself. If there is only one actor thread, both live there and
die together.

Money: half-way through, one of the threads that move money is killed, too, and another one takes
its place. With --directory the whole process may be killed as well: started again, it checks what
is there, and goes on. The sum of all accounts must be the same in every snapshot that any thread
reads meanwhile, in all threads at the end, and in history. Every acknowledged transfer must exist
exactly once, and one whose thread was killed at most once. The balances must be what these
transfers make.

Log: the content of every entry follows from its thread and number. At the end, and whenever the log is
60 % full, the threads pause. Each acknowledged entry is read back from every replica. Each stream is
compared with a full scan, both played by its backpointers and as it was played live. Only then is the
log trimmed.

An interrupt ends the load early; what was done until then is still verified.
Exit: 0 verified, 1 a check or a thread failed, 2 wrong usage.`;

async function runLog(flags: RunFlags): Promise<void> {
  const { streams, entryBytes, window = WINDOW_USUAL.log, link, ...rest } = flags;
  checkSizes(flags, entryBytes);
  const options = { ...rest, entryBytes, window, sharedStreams: streams };
  await runOverLinks(flags, {
    what: [
      `entries of ${entryBytes} bytes`,
      `${window} appends under way per thread`,
      count(streams, 'shared stream'),
    ],
    run: (one, stop) => runLogJob({ ...options, ...one }, process.stdout, stop),
    verdict: (entries) =>
      `${grouped(entries)} entries verified on every replica and in every stream`,
    rates: ['appended/s', 'played/s', 'bytes/s'],
  });
}

async function runMoney(flags: RunFlags): Promise<void> {
  const { window = WINDOW_USUAL.money, link, ...rest } = flags;
  checkSizes(flags, MONEY_ENTRY_BYTES);
  if (flags.directory !== undefined) {
    // It brings two hundred modules, which every other command would wait for.
    const { checkFoundStore } = await import('./money/found-store.ts');
    const { directory } = flags;
    await withProgress('checking the store', (report) => checkFoundStore(directory, report));
  }
  const options = { ...rest, window };
  await runOverLinks(flags, {
    what: [
      `${count(flags.accounts, 'account')} with ${OPENING_BALANCE} each`,
      `${count(window, 'transfer')} under way per thread`,
    ],
    run: (one, stop) => runMoneyJob({ ...options, ...one }, process.stdout, stop),
    verdict: (transfers) =>
      `${count(transfers, 'transfer')} verified, each there exactly once, and the sum never changed`,
    rates: ['transfers/s'],
  });
}

interface Workload {
  /** How it describes itself. */
  readonly what: readonly string[];
  run(one: Pick<RunOptions, 'link' | 'seconds'>, stop: AbortSignal): Promise<LinkReport>;
  verdict(verified: number): string;
  /** The names of its rates. */
  readonly rates: readonly string[];
}

/** One link after the other, in equal parts of the time. After an interrupt, what was done is reported. */
async function runOverLinks(flags: RunFlags, workload: Workload): Promise<void> {
  const links = flags.link === undefined ? LINKS : [flags.link];
  console.log(introduce(flags, links, workload.what));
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

/** Throws UsageError for an option of another workload. */
function checkWorkload(workload: RunFlags['workload'], isGiven: (name: string) => boolean): void {
  for (const other of WORKLOADS) {
    if (other === workload) continue;
    const name = OPTIONS_OF[other].find(isGiven);
    if (name === undefined) continue;
    throw new UsageError(`${flagOf(name)} is for --workload=${other}: --workload=${workload}`);
  }
}

/** Checks what concerns several options at once. Throws UsageError. */
function checkSizes(flags: RunFlags, entryBytes: number): void {
  const { units, replicas, threads, logBytes } = flags;
  if (units % replicas !== 0) {
    const text = `--units must be a multiple of --replicas=${replicas}: --units=${units}`;
    throw new UsageError(text);
  }
  if (fits(nominalBytes(flags), threads, entryBytes)) return;
  let least = UNIT_BYTES_MIN;
  while (least < LOG_BYTES.max && !fits(least, threads, entryBytes)) least *= 2;
  const range = `from ${showBytes(least)} to ${showBytes(LOG_BYTES.max)}`;
  const entries = flags.workload === 'log' ? ` and --entry-bytes=${entryBytes}` : '';
  const why = `with --threads=${threads}${entries}`;
  throw new UsageError(`--log-bytes must be ${range} ${why}: --log-bytes=${showBytes(logBytes)}`);
}

/** Whether a unit has enough chunks for all threads that lease some. */
function fits(logBytes: number, threads: number, entryBytes: number): boolean {
  const footprint = entryFootprint(entryBytes, STREAMS_PER_ENTRY_MAX, 4);
  // Fewer than two chunks do not make a unit.
  if (logBytes < 4 * footprint) return false;
  const { chunkCount } = unitSizes(logBytes, footprint);
  return chunkCount >= CHUNKS_PER_THREAD * (threads + OTHER_THREADS);
}
