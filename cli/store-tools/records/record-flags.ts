/** The flags of `tangolog import --map`. Every command loads this file, so it must not import a parser. */
import { TextDecoder } from 'node:util';
import { type Command, Option } from 'commander';
import { integerOption, UsageError, wordOption } from '../../../common/text/option-values.ts';
import { FIELD_TYPES, type FieldType, type RecordOptions } from './record.ts';

export interface RecordFlags extends RecordOptions {
  readonly map: string;
}

export function recordOptions(): Option[] {
  const option = <T>(flags: string, help: string, parse: (text: string, previous: T) => T) =>
    new Option(flags, help).argParser(parse);
  return [
    option(
      '--map <name>',
      'load CSV, TSV or JSON into a new map of this name',
      nameOption('--map'),
    ),
    option('--key <field>', 'the field that holds the key of each record', nameOption('--key')),
    option(
      '--type <field=type>',
      `convert a field to ${FIELD_TYPES.join(', ')}; repeatable`,
      addType,
    ),
    option(
      '--big-integers <type>',
      'store JSON integers from 2^53 as bigint or string',
      wordOption('--big-integers', ['bigint', 'string']),
    ),
    option(
      '--decimal <mark>',
      'decimal mark of numbers in text: . or ,',
      wordOption('--decimal', ['.', ',']),
    ),
    option('--encoding <name>', 'such as windows-1252 (default: UTF-8 or UTF-16)', encodingOf),
    option('--delimiter <character>', 'CSV delimiter, or tab (default: detected)', delimiterOf),
    option(
      '--header-line <number>',
      'line of the CSV header (default: detected)',
      integerOption('--header-line', { min: 1, max: 1_000_000 }),
    ),
    new Option('--trim', 'remove the spaces around each CSV cell'),
    new Option('--no-quotes', 'treat quotes in CSV or TSV as ordinary characters'),
  ];
}

/** Returns the flags, or undefined without `--map`. Throws UsageError if they do not fit together. */
export function recordFlagsOf(command: Command): RecordFlags | undefined {
  const { map, key, partial, ...others } = command.opts<
    Partial<RecordFlags> & { partial?: true }
  >();
  if (map === undefined) {
    const isGiven = (option: Option) =>
      command.getOptionValueSource(option.attributeName()) === 'cli';
    const given = recordOptions().find(isGiven);
    if (given === undefined) return undefined;
    throw new UsageError(`${given.long} needs --map, the name of the new map`);
  }
  if (key === undefined)
    throw new UsageError('--map needs --key, the field that holds the key of each record');
  if (partial) throw new UsageError('--partial applies only to an export, not with --map');
  return { ...others, map, key };
}

function nameOption(flag: string): (text: string, previous: string | undefined) => string {
  return (text, previous) => {
    if (text.trim() === '') throw new UsageError(`${flag} must not be empty`);
    if (previous !== undefined) throw new UsageError(`${flag} can be given only once`);
    return text;
  };
}

function addType(text: string, types = new Map<string, FieldType>()): Map<string, FieldType> {
  const [, field = '', word] = /^(.*)=(.*)$/s.exec(text) ?? [];
  const type = FIELD_TYPES.find((known) => known === word);
  if (type === undefined || field.trim() === '') {
    const expected = `FIELD=TYPE, with one of the types ${FIELD_TYPES.join(', ')}`;
    throw new UsageError(`--type must be ${expected}: --type=${text}`);
  }
  if (types.has(field)) throw new UsageError(`--type names a field twice: field=${field}`);
  return types.set(field, type);
}

function encodingOf(label: string): string {
  try {
    return new TextDecoder(label).encoding;
  } catch {
    const expected = 'an encoding of TextDecoder, such as windows-1252';
    throw new UsageError(`--encoding must be ${expected}: --encoding=${label}`);
  }
}

function delimiterOf(text: string): string {
  if (text === 'tab' || text === '\\t') return '\t';
  if (/^[^"\r\n\ufeff]$/.test(text)) return text;
  const expected = 'tab, or one character other than a quote or a line break';
  throw new UsageError(`--delimiter must be ${expected}: --delimiter=${text}`);
}
