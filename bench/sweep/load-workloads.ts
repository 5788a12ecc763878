/** Loads the built-in workloads or a user's module, and reports the mistakes in such a module. */
import { spawnSync } from 'node:child_process';
import { statSync } from 'node:fs';
import { basename, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { hint } from '../../common/arguments.ts';
import { flagOf, UsageError } from '../../common/text/option-values.ts';
import type { WorkloadDefinition } from '../define-workload.ts';
import { checkValue } from '../workloads/knobs.ts';
import { explain } from '../workloads/module-calls.ts';
import type { Workload } from '../workloads/workload.ts';

/** The allowed types of each field. */
type Fields = Readonly<Record<string, readonly string[]>>;

const [TEXT, FLAG, CODE] = [['string'], ['boolean'], ['function']];
const DEFINITION: Fields = {
  ...{ name: TEXT, summary: TEXT, knobs: ['object'], standardKnobs: FLAG },
  ...{ check: CODE, settings: CODE, setUp: CODE, client: ['function', 'URL'], verify: CODE },
};
const KNOB: Fields = {
  ...{ defaultValue: ['number', 'string'], description: TEXT, values: ['object', 'array'] },
  ...{ isBytes: FLAG, isFraction: FLAG },
};
/** The options of a sweep, and the columns of results.csv that every sweep has. */
const RESERVED = new RegExp(
  '^(seconds|repeat|seed|out|quick|rate|json|list|help|version|no[A-Z].*|' +
    'workload|point|count|cores|succeeded|failed|retried)$',
);

/** Returns the URL of the module that an argument of `bench` names, or undefined if it is not a path. */
export function moduleUrlOf(name: string): URL | undefined {
  if (name.startsWith('file:')) return new URL(name);
  return /[/\\]|\.[cm]?[jt]s$/.test(name) ? pathToFileURL(resolve(name)) : undefined;
}

/**
 * Loads the workload of the module at `url`, or the built-in workloads if `url` is undefined. They are
 * loaded lazily, because they import everything that they measure. A test's module may export `workloads`.
 */
export async function loadWorkloads(url?: string): Promise<readonly Workload[]> {
  if (url === undefined) return (await import('../workloads/workloads.ts')).workloads;
  const path = fileURLToPath(url);
  const { workloadOf } = await import('../workloads/workload.ts');
  try {
    const { default: definition, workloads } = await importModule(url, path);
    if (definition === undefined && workloads?.[0]?.run) return workloads;
    checkDefinition(definition);
    const workload = workloadOf({ ...definition, name: definition.name ?? basename(path) }, url);
    for (const knob of workload.knobs) checkValue(knob, knob.defaultValue);
    return [workload];
  } catch (error) {
    throw new UsageError(`${path}: ${(error as Error).message}`);
  }
}

async function importModule(url: string, path: string) {
  if (!statSync(path, { throwIfNoEntry: false })?.isFile())
    throw new Error('there is no such file');
  try {
    return await import(url);
  } catch (error) {
    if (Object(error).code === 'ERR_UNKNOWN_FILE_EXTENSION') {
      throw new Error(`Node ${process.version} cannot load this type of file: compile it to .mjs`);
    }
    if (!(error instanceof SyntaxError)) throw explain('loading', error, url);
    // The error of an import has no position, but Node's syntax check prints the line.
    const { stderr } = spawnSync(process.execPath, ['--check', path], { encoding: 'utf8' });
    const line = /:(\d+)$/m.exec(stderr)?.[1];
    const isEsm = /\b(export|import)\b/.test(error.message) && path.endsWith('.js');
    const remedy = isEsm ? ': if it is an ES module, rename it to .mjs' : '';
    throw new Error(`syntax error${line ? ` in line ${line}` : ''}: ${error.message}${remedy}`);
  }
}

function checkDefinition(definition: WorkloadDefinition): void {
  if (typeOf(definition) !== 'object') {
    throw new Error(
      'the default export must be an object: write export default { client() { … } }',
    );
  }
  checkFields('the workload', definition, DEFINITION, 'client');
  for (const [name, knob] of Object.entries(definition.knobs ?? {})) {
    const what = `the knob ${name}`;
    if (!/^[a-z][a-zA-Z0-9]*$/.test(name)) throw new Error(`${what} needs a name in camel case`);
    if (RESERVED.test(name))
      throw new Error(`${what} needs another name: ${flagOf(name)} is reserved`);
    const short = Array.isArray(knob)
      ? { defaultValue: knob[0], values: knob }
      : { defaultValue: knob };
    const full = Object(typeOf(knob) === 'object' ? knob : short);
    const { values = [] } = full;
    if (
      Array.isArray(values)
        ? values.some((word) => typeof word !== 'string')
        : !(values?.min <= values?.max)
    ) {
      throw new Error(`${what} needs a list of strings or { min, max } as its values`);
    }
    checkFields(what, full, KNOB, 'defaultValue');
  }
}

function checkFields(what: string, object: object, fields: Fields, required: string): void {
  for (const [name, value] of Object.entries(object)) {
    const known = Object.keys(fields);
    if (!known.includes(name)) throw new Error(`${what} has no field ${name}${hint(name, known)}`);
    if (value === undefined || fields[name].includes(typeOf(value))) continue;
    throw new Error(
      `${name} of ${what} must be of type ${fields[name].join(' or ')}, not ${typeOf(value)}`,
    );
  }
  if (Object(object)[required] === undefined)
    throw new Error(`${what} needs the field ${required}`);
}

function typeOf(value: unknown): string {
  if (value instanceof URL) return 'URL';
  return value === null ? 'null' : Array.isArray(value) ? 'array' : typeof value;
}
