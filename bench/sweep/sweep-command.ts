/**
 * `tangolog bench WORKLOAD` sweeps over the knobs of a built-in workload or a module, and `tangolog bench T5`
 * runs a paper's experiment. The first argument determines the available options, so it is extracted first.
 */

import { Command, Option } from 'commander';
import { pathArgument } from '../../common/paths.ts';
import { NO_ESCAPE_FLAG } from '../../common/text/csv.ts';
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
import { textTable } from '../../common/text/table.ts';
import { type KnobRange, optionalKnobs, WARM_UP_KNOB } from '../workloads/knobs.ts';
import type { KnobDefinition, Workload } from '../workloads/workloads.ts';
import { combineKnobs } from './combine-knobs.ts';
import { loadWorkloads, moduleUrlOf } from './load-workloads.ts';
import { addPropertyOptions, readProperties } from './property-options.ts';
import type { SweepContext } from './sweep.ts';
import {
  type CommonFlags,
  DEFAULT_TRIALS,
  type KnobLists,
  type KnobValue,
  type Point,
  QUICK_TRIALS,
} from './trial.ts';

const SECONDS: Bounds = { min: 0.01, max: 3600 };
const REPEATS: Bounds = { min: 1, max: 1000 };
const RATE: Bounds = { min: 1, max: 1e9 };
const SEED: Bounds = { min: 0, max: Number.MAX_SAFE_INTEGER };

/** The experiments of the CORFU papers (C1 to C10) and of the Tango paper (T1 to T14). */
const PAPERS: readonly string[] = [
  ...Array.from({ length: 10 }, (_, i) => `C${i + 1}`),
  ...Array.from({ length: 14 }, (_, i) => `T${i + 1}`),
];

const HELP: ReadonlySet<string> = new Set(['--help', '-h']);
/** The options that have no value. */
const SWITCHES = new Set(['--list', '--quick', '--full', NO_ESCAPE_FLAG[0], ...HELP]);
/**
 * The options of experiments. If a name belongs to both a workload and an experiment, the experiment runs
 * unless an option outside this set is given.
 */
const EXPERIMENT_FLAGS: ReadonlySet<string> = new Set(['--list', '--quick', '--full', '--json']);

type OnExit = (code: number) => void;

/**
 * Builds the `bench` command for a workload or a paper's experiment. `args` are the arguments after
 * `bench`. Resolves to undefined if they select anything else, such as another experiment or `--list`.
 */
export async function sweepCommand(
  args: readonly string[],
  onExit: OnExit,
  context: SweepContext = {},
): Promise<Command | undefined> {
  const { name, flags } = splitArguments(args);
  if (name === undefined || flags.includes('--list')) return undefined;
  const paper = normalizeSweepName(name);
  if (PAPERS.includes(paper)) return paperCommand(paper, args, onExit);
  const url = moduleUrlOf(name);
  if (url !== undefined) {
    const [own] = await loadWorkloads(url.href);
    return workloadCommand(own, args, onExit, { ...context, workloads: url });
  }
  const workloads = await loadWorkloads(context.workloads?.href);
  const workload = workloads.find((one) => one.name === name);
  if (workload === undefined) return undefined;
  const command = workloadCommand(workload, args, onExit, context);
  const hasOnlyExperimentFlags = flags.every((flag) => EXPERIMENT_FLAGS.has(flag));
  const wantsHelp = flags.some((flag) => HELP.has(flag));
  if (!hasOnlyExperimentFlags && !wantsHelp) return command;
  const { findExperiment } = await import('../experiments/experiments.ts');
  if (findExperiment(name) === undefined) return command;
  return hasOnlyExperimentFlags ? undefined : command.addHelpText('after', sharedNameHelp(name));
}

function sharedNameHelp(name: string): string {
  return `
An experiment has the same name. It runs if no option other than --quick, --full and --json is given.
To run the sweep, add any other option, as in \`tangolog bench ${name} --seconds 1\`.`;
}

/** Capitalizes the name of a paper's experiment, so that `t5` becomes `T5`. Other names are unchanged. */
export function normalizeSweepName(name: string): string {
  const upperCase = name.toUpperCase();
  return PAPERS.includes(upperCase) ? upperCase : name;
}

/** Resolves to the names that `bench` accepts in addition to the names of experiments. */
export async function sweepNames(): Promise<readonly string[]> {
  return [...(await loadWorkloads()).map(({ name }) => name), ...PAPERS];
}

/** Resolves to the part of `bench --list` that shows the sweeps. */
export async function listSweeps(): Promise<string> {
  const workloads = await loadWorkloads();
  const rows = workloads.map(({ name, summary }) => [name, summary]);
  return [
    textTable(['workload', 'description (`bench NAME --help` lists the knobs)'], rows),
    '',
    'C1 to C10 and T1 to T14 are the experiments of the CORFU and Tango papers.',
  ].join('\n');
}

/** Returns the first positional argument and the names of all options. A bare `--` ends the options. */
function splitArguments(args: readonly string[]): { name?: string; flags: readonly string[] } {
  const flags: string[] = [];
  const names: string[] = [];
  for (let at = 0; at < args.length; at++) {
    if (args[at] === '--') {
      names.push(...args.slice(at + 1));
      break;
    }
    if (!args[at].startsWith('-')) {
      names.push(args[at]);
      continue;
    }
    const [flag, value] = args[at].split('=', 2);
    flags.push(flag);
    // A short option may be joined to its value, as in `-Pworkloada`.
    const hasValue = value !== undefined || /^-[^-]./.test(flag);
    if (!hasValue && !SWITCHES.has(flag)) at++;
  }
  return names.length === 0 ? { flags } : { name: names[0], flags };
}

function workloadCommand(
  workload: Workload,
  args: readonly string[],
  onExit: OnExit,
  context: SweepContext,
): Command {
  const { name, summary, knobs } = workload;
  const command = new Command('bench')
    .description(
      `${name}: ${summary}. Every knob accepts a list such as 1,2,4, and every combination is measured.`,
    )
    .usage(`${name} [options]`)
    .argument('<workload>', 'the workload to measure');
  addKnobs(command, knobs);
  if (workload.help) command.addHelpText('after', `\n${workload.help}`);
  if (workload.applyProperties) addPropertyOptions(command);
  addCommonOptions(command)
    .option(
      '--rate <list>',
      'target operations per second of all clients together (default: full speed)',
      (text) => parseList('--rate', text, numberOption('--rate', RATE)),
    )
    .addOption(new Option('--json <file>').argParser(rejectJson).hideHelp());
  return command.action(async (_name: string, flags: CommonFlags) => {
    const { points, remarks } = await selectPoints(workload, command);
    for (const remark of remarks) console.error(remark);
    const { seed, out, escapeFormulas } = flags;
    const defaults = flags.quick ? QUICK_TRIALS : DEFAULT_TRIALS;
    const { ResultsFolder } = await import('./results-folder.ts');
    const folder = out === undefined ? undefined : await ResultsFolder.create(out, escapeFormulas);
    const { runSweep } = await import('./sweep.ts');
    const sweep = {
      points,
      seconds: flags.seconds ?? defaults.seconds,
      repeats: flags.repeat ?? defaults.repeats,
      hasShortWarmUp: flags.quick,
      loadingMs: workload.loadingMs,
      seed,
      folder,
      command: ['bench', ...args],
    };
    onExit((await runSweep(sweep, context)).exitCode);
  });
}

/** Returns the points that the parsed command line selects, and remarks on the parts that are unused. */
export async function selectPoints(
  workload: Workload,
  command: Command,
): Promise<{ points: readonly Point[]; remarks: readonly string[] }> {
  const flags: KnobLists = command.opts();
  const listsOf = (names: string[]) => Object.fromEntries(names.map((name) => [name, flags[name]]));
  const knobs = workload.knobs.map(({ name }) => name);
  const all = [...knobs, ...optionalKnobs(workload.knobs).map(({ name }) => name), 'rate'];
  const explicit = listsOf(all.filter((name) => command.getOptionValueSource(name) === 'cli'));
  const given = workload.applyProperties && (await readProperties(command.opts()));
  const applied = given && workload.applyProperties?.(given, explicit);
  const lists = { ...listsOf(knobs), ...applied?.lists, ...explicit };
  const { points, leftOut } = combineKnobs(workload, lists, applied?.properties);
  const remarks = leftOut.map((reason) => `Left out: ${reason}`);
  const unused = applied?.unused.join(', ');
  if (unused) remarks.unshift(`These properties have no effect: ${unused}`);
  return { points, remarks };
}

function rejectJson(): never {
  throw new UsageError('a sweep does not accept --json: use --out, which writes run.json');
}

function paperCommand(name: string, args: readonly string[], onExit: OnExit): Command {
  const command = new Command('bench')
    .description(
      `${name}: runs an experiment from a paper and shows the paper's results for comparison`,
    )
    .usage(`${name} [options]`)
    .argument('<experiment>', 'the experiment of a paper')
    .option(
      '--warm-up-ms <n>',
      `${WARM_UP_KNOB.description} [${rangeOf(WARM_UP_KNOB)}] (default: short)`,
      integerOption('--warm-up-ms', WARM_UP_KNOB.values),
    );
  return addCommonOptions(command).action(async (_name: string, flags: CommonFlags) => {
    const { runPaper } = await import('../papers/run-paper.ts');
    onExit(await runPaper(name, { ...flags, command: ['bench', ...args] }));
  });
}

function addCommonOptions(command: Command): Command {
  const { seconds, repeats } = DEFAULT_TRIALS;
  return command
    .option(
      '--seconds <n>',
      `duration of each trial, from ${SECONDS.min} to ${SECONDS.max} (default: ${seconds})`,
      numberOption('--seconds', SECONDS),
    )
    .option(
      '--repeat <n>',
      `trials of each point, from ${REPEATS.min} to ${REPEATS.max} (default: ${repeats})`,
      integerOption('--repeat', REPEATS),
    )
    .option(
      '--seed <n>',
      'seed for the order of the trials (default: random)',
      integerOption('--seed', SEED),
    )
    .option(
      '--out <folder>',
      'a new folder for results.csv, run.json, histograms and report.html',
      pathArgument,
    )
    .option(...NO_ESCAPE_FLAG)
    .option('--quick', 'a smoke test with one very short trial per point');
}

/** Adds an option for each knob, which accepts a list: `--clients 1,2,4`, `--entry-bytes 64,4KiB`. */
function addKnobs(command: Command, knobs: readonly KnobDefinition[]): void {
  for (const knob of knobs)
    command.addOption(optionOf(knob).default([knob.defaultValue], show(knob, knob.defaultValue)));
  const usual = ' (default: until the rate stops rising, unless the workload sets its own warm-up)';
  for (const knob of optionalKnobs(knobs))
    command.addOption(
      knob === WARM_UP_KNOB ? optionOf(knob, usual) : optionOf(knob).conflicts('units'),
    );
}

function optionOf(knob: KnobRange, remark = ''): Option {
  const description = `${knob.description} [${rangeOf(knob)}]${remark}`;
  return new Option(`${flagOf(knob.name)} <list>`, description).argParser((text) =>
    parseKnob(knob, text),
  );
}

/** Parses a list of values. Throws a UsageError that states the allowed values. */
export function parseKnob(knob: KnobRange, text: string): readonly KnobValue[] {
  const flag = flagOf(knob.name);
  return parseList(flag, text, parserOf(knob, flag));
}

function parseList<T>(flag: string, text: string, parse: (text: string) => T): T[] {
  const values = text.split(',').map((part) => {
    if (part.trim() === '') {
      throw new UsageError(`${flag} must be a value or a comma-separated list: ${flag}=${text}`);
    }
    return parse(part.trim());
  });
  return [...new Set(values)];
}

function parserOf(knob: KnobRange, flag: string): (text: string) => KnobValue {
  const { values, isBytes, isFraction } = knob;
  if (!('min' in values)) return wordOption(flag, values);
  if (isBytes) return bytesOption(flag, values);
  return isFraction ? numberOption(flag, values) : integerOption(flag, values);
}

function rangeOf(knob: KnobRange): string {
  const { values } = knob;
  if (!('min' in values)) return values.join(' or ');
  return `from ${show(knob, values.min)} to ${show(knob, values.max)}`;
}

function show({ isBytes }: KnobRange, value: KnobValue): string {
  return isBytes && typeof value === 'number' ? showBytes(value) : String(value);
}
