/** The options `-P FILE` and `-p name=value`, which set a workload's properties as they do in YCSB. */

import { readFile } from 'node:fs/promises';
import type { Command } from 'commander';
import { pathArgument } from '../../common/paths.ts';
import { UsageError } from '../../common/text/option-values.ts';
import type { KnobLists, Values } from './trial.ts';

export interface GivenProperty {
  /** The value, without the white space around it. */
  readonly text: string;
  /** The path of the file, or `-p`. */
  readonly source: string;
}

/** The last value that was given for each name. */
export type GivenProperties = ReadonlyMap<string, GivenProperty>;

export interface AppliedProperties {
  /** The knobs and the target rate that the properties set. */
  readonly lists: KnobLists;
  /** The parsed properties, from which `Workload.normalize` derives those of each point. */
  readonly properties: Values;
  /** The names of the properties that have no effect. A name may be followed by a remark. */
  readonly unused: readonly string[];
}

interface PropertyFlags {
  readonly propertyFile?: readonly string[];
  readonly property?: readonly string[];
}

const UTF_16_BY_MARK: Readonly<Record<string, string>> = { fffe: 'utf-16le', feff: 'utf-16be' };

export function addPropertyOptions(command: Command): void {
  const collect = (text: string, earlier: string[] = []): string[] => [...earlier, text];
  const collectPath = (text: string, earlier?: string[]) => collect(pathArgument(text), earlier);
  command
    .option('-P, --property-file <file>', 'a workload file of YCSB; may be repeated', collectPath)
    .option(
      '-p, --property <name=value>',
      'a property of YCSB, which overrides the files; a flag overrides both; may be repeated',
      collect,
    );
}

/** Reads the files in their order, and then each `-p`. Resolves to undefined if neither option is given. */
export async function readProperties(flags: PropertyFlags): Promise<GivenProperties | undefined> {
  const { propertyFile: paths = [], property: assignments = [] } = flags;
  if (paths.length + assignments.length === 0) return undefined;
  const given = new Map<string, GivenProperty>();
  const set = (name: string, text: string, source: string) =>
    given.set(name.trim(), { text: text.trim(), source });
  for (const path of paths) {
    for (const [name, text] of Object.entries(await parseFile(path))) set(name, text, path);
  }
  for (const assignment of assignments) {
    const at = assignment.indexOf('=');
    if (at < 1)
      throw new UsageError(`-p must have the form name=value: -p ${assignment}; use -P for a file`);
    set(assignment.slice(0, at), assignment.slice(at + 1), '-p');
  }
  return given;
}

async function parseFile(path: string): Promise<Record<string, string>> {
  const { getProperties } = await import('properties-file');
  try {
    const bytes = await readFile(path);
    // Java reads Latin-1. The difference cannot matter, because all names and values that count are ASCII.
    const text = new TextDecoder(UTF_16_BY_MARK[bytes.toString('hex', 0, 2)]).decode(bytes);
    if (text.includes('\0')) throw new Error('it is not text; save it as UTF-8');
    // Any text is valid syntax, even a web page that was saved instead of the file that it shows.
    if (/^\s*[<{]/.test(text))
      throw new Error('it is HTML, XML or JSON; write name=value in each line');
    return getProperties(text);
  } catch (error) {
    throw new UsageError(`${path} cannot be read as Java properties: ${(error as Error).message}`);
  }
}
