/** The flags of `tangolog import --map`. Every command loads this file, so it must not import a parser. */

import { TextDecoder } from 'node:util';
import { type Command, Option } from 'commander';
import { integerOption, UsageError, wordOption } from '../../../common/text/option-values.ts';
import { isKnownZone } from '../../../common/time-zones.ts';
import { namesOf } from '../../../tango-objects/indexes/field-paths.ts';
import { FIELD_TYPES, type FieldType, type RecordOptions, SKIPPED_ROWS_MAX } from './record.ts';

const CSV_FLAGS = ['delimiter', 'headerLine', 'fields', 'unescape', 'skipFirst', 'skipLast'];
/** A name after its comma. Quotes enclose a comma only if they enclose the name, or a step of its path. */
const LISTED_NAME = /,((?:(?<=[,.]\s*)"(?:[^"]|"")*"(?=\s*(?:[,.]|$))|[^,])*)/g;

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
    option(
      '--key <field>',
      "the key's field, or a,b for an array key (default: the record's number)",
      nameOption('--key', '; list several fields with commas'),
    ),
    new Option('--exported', 'read a file of export --map').conflicts(['key', 'entries']),
    option('--value <field>', 'store this field instead of its record', nameOption('--value')),
    new Option('--omit-empty', 'omit the fields that are empty or null'),
    option(
      '--records <path>',
      'the array of records in a JSON object, such as data.items',
      pathOption,
    ).conflicts(CSV_FLAGS),
    new Option('--entries', 'make each property of a JSON object an entry').conflicts(CSV_FLAGS),
    new Option('--json-lines', 'make even a single JSON object a record').conflicts([
      ...CSV_FLAGS,
      'records',
      'entries',
    ]),
    option(
      '--type <field=type>',
      `convert a field to ${FIELD_TYPES.join(', ')}; repeatable`,
      addType,
    ),
    option('--null <text>', 'store cells with this text, such as NA, as null; repeatable', addNull),
    option(
      '--date-order <order>',
      'dmy or mdy, for dates such as 01/02/2026',
      wordOption('--date-order', ['dmy', 'mdy']),
    ),
    option(
      '--time-zone <name>',
      'such as UTC or Europe/Oslo, for times without an offset',
      timeZoneOf,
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
    option('--fields <names>', 'name the columns of CSV without a header: id,name', fieldsOf),
    ...rowOptions('first', 'units'),
    ...rowOptions('last', 'totals'),
    new Option('--unescape', 'decode the backslashes of a text dump').implies({ quotes: false }),
    new Option('--keep-backslashes', 'store backslashes as written').conflicts('unescape'),
    new Option('--crlf', 'in a text dump, a carriage return at the end of a row is not text'),
    new Option('--keep-returns', 'in a text dump, every carriage return is text').conflicts([
      'crlf',
      'trim',
    ]),
    new Option('--trim', 'remove the spaces around each CSV cell'),
    new Option('--keep-spaces', 'store the spaces around each CSV cell').conflicts('trim'),
    new Option('--quotes', 'let quotes in TSV enclose lines that resemble rows'),
    new Option('--no-quotes', 'treat quotes in CSV or TSV as ordinary characters'),
  ];
}

function rowOptions(end: 'first' | 'last', example: string): Option[] {
  const skip = new Option(
    `--skip-${end} <rows>`,
    `skip the ${end} rows of CSV, such as ${example}`,
  );
  return [
    skip.argParser(integerOption(`--skip-${end}`, { min: 0, max: SKIPPED_ROWS_MAX })),
    new Option(`--keep-${end}`, `store the ${end} row even if it resembles ${example}`),
  ];
}

/** Returns the flags, or undefined without `--map`. Throws UsageError if they do not fit together. */
export function recordFlagsOf(command: Command): RecordFlags | undefined {
  const { map, partial, ...others } = command.opts<Partial<RecordFlags> & { partial?: true }>();
  if (map === undefined) {
    const isGiven = (option: Option) =>
      command.getOptionValueSource(option.attributeName()) === 'cli' &&
      option.negate === (command.getOptionValue(option.attributeName()) === false);
    const given = recordOptions().find(isGiven);
    if (given === undefined) return undefined;
    throw new UsageError(`${given.long} needs --map, the name of the new map`);
  }
  if (partial) throw new UsageError('--partial applies only to an export, not with --map');
  if ((others.crlf || others.keepReturns) && !others.unescape)
    throw new UsageError(
      `${others.crlf ? '--crlf' : '--keep-returns'} applies only with --unescape`,
    );
  return { ...others, map, ...(others.exported && { key: 'key' }) };
}

export function nameOption(
  flag: string,
  remedy = '',
): (text: string, previous: string | undefined) => string {
  return (text, previous) => {
    if (text.trim() === '') throw new UsageError(`${flag} must not be empty`);
    if (previous !== undefined) throw new UsageError(`${flag} can be given only once${remedy}`);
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

export function fieldsOf(text: string, previous: readonly string[] = []): readonly string[] {
  const listed = Array.from(`,${text}`.matchAll(LISTED_NAME), ([, name]) => name.trim());
  // If no name has a comma, the quotes stay: `"a.b"` is a path.
  const quoted = listed.some((name) => name.includes(',')) ? /^"(?:[^"]|"")*"$/ : undefined;
  const unquote = (name: string): string => name.slice(1, -1).replaceAll('""', '"');
  const names = [...previous, ...listed.map((name) => (quoted?.test(name) ? unquote(name) : name))];
  const given = names.filter(Boolean);
  if (given.length > 0 && new Set(given).size === given.length) return names;
  throw new UsageError(`--fields must give each column a different name: --fields=${text}`);
}

function addNull(text: string, texts: readonly string[] = []): readonly string[] {
  return [...texts, text];
}

function pathOption(path: string, previous: string[] | undefined): string[] {
  if (previous !== undefined) throw new UsageError('--records can be given only once');
  try {
    return namesOf('--records', path);
  } catch {
    const expected = `a path such as data.items, or '"a.b"' for a name with a dot`;
    throw new UsageError(`--records must be ${expected}: --records=${path}`);
  }
}

function timeZoneOf(name: string): string {
  if (/^[+-](?:[01]\d|2[0-3]):[0-5]\d$/.test(name) || isZoneName(name)) return name;
  const expected = 'UTC, an IANA name such as Europe/Oslo, or an offset such as +01:00';
  throw new UsageError(`--time-zone must be ${expected}: --time-zone=${name}`);
}

function isZoneName(timeZone: string): boolean {
  // Intl also accepts other forms of offsets, and abbreviations: it reads BST as Bangladesh.
  return !/^(?:[^a-z]|(?!GMT|[CEW]ET)[a-z]{2}T$)/i.test(timeZone) && isKnownZone(timeZone);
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
