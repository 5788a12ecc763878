/** Tests the spellings of dates, numbers and missing values. */
import { deepStrictEqual, throws } from 'node:assert';
import * as fc from 'fast-check';
import { suite } from 'uvu';
import { checkRandom } from '../../../tango-objects/testing/support/any-store.ts';
import {
  assertRejected,
  assertValues,
  chunksOf,
  type Options,
  read as readAll,
  typed,
} from '../testing/record-readers.ts';
import { FieldConverter } from './field-types.ts';
import type { FieldType, Note } from './record.ts';

const THIS_TEST = 'cli/store-tools/records/field-types';
const RUNS = { short: 300, long: 30_000 };
const OSLO = { timeZone: 'Europe/Oslo' };

// No result may depend on this.
process.env.TZ = 'Pacific/Chatham';

function convert(type: FieldType, v: string, options?: Options, note: Note = () => {}): unknown {
  const fields = { v };
  new FieldConverter({ ...typed(type), ...options }, note).convert(fields);
  return fields.v;
}

function assertDate(text: string, iso: string, options?: Options): void {
  deepStrictEqual([text, convert('date', text, options)], [text, new Date(iso)]);
}

/** @param texts The texts, separated by `|`. */
function assertInvalid(type: FieldType, texts: string, message: RegExp, options?: Options): void {
  for (const text of texts.split('|'))
    throws(() => convert(type, text, options), { code: 'ERR_INVALID_ARGUMENT', message }, text);
}

const test = suite('field-types');

test('reads unambiguous dates in the same way with any flags', () => {
  const days = [
    '2026-09-03|2026/9/3|2026.09.03|20260903|2026-Sep-03|2026-09-03Z|2026-09-03 UTC|2026-09-03+00',
    '3 Sep 2026|03-SEP-2026|03sep2026|Sept. 3, 2026|Thursday, September 3rd, 2026|Sep 3 2026',
  ];
  const times = [
    '2026-09-03 13:04:00 UTC|2026-09-03 15:04:00.000000+02|2026-09-03t09:34 -0330|20260903T130400Z',
    'Thu, 03 Sep 2026 13:04:00 GMT|Thu Sep  3 13:04:00 UTC 2026|Thu Sep 3 15:04:00 2026 +0200',
    '13:04:00  3 Sep 2026 UTC|13:04, 3 September 2026 (UTC)',
    'Thu 3 Sep 13:04:00 UTC 2026|20260903T1304Z|20260903130400 UTC|2026:09:03 15:04:00 GMT+2',
    '03/Sep/2026:13:04:00 +0000|September 3, 2026 at 1:04\u202fPM UTC|2026-09-03 13:04:00 +0000 UTC',
    'Thu Sep 03 2026 15:04:00 GMT+0200 (CEST)|2026-09-03T15:04+02:00[Europe/Oslo]',
  ];
  for (const options of [{}, { ...OSLO, dateOrder: 'dmy' }] as const) {
    for (const text of days.join('|').split('|')) assertDate(text, '2026-09-03', options);
    for (const text of times.join('|').split('|')) assertDate(text, '2026-09-03T13:04Z', options);
  }
});

test('needs a flag for the order of day and month, and for a local time', () => {
  assertInvalid('date', '01/02/2026|31.01.2026|1-1-2026 10:00Z', /--date-order mdy$/);
  assertInvalid('date', '2026-01-31 10:00:00|31 Jan 2026 0:00', /--time-zone/);
  assertInvalid('date', '1/2/2026 10:00', /--date-order.*--time-zone/);
  assertInvalid('date', '31/01/2026', /no such date with --date-order mdy/, { dateOrder: 'mdy' });
  assertDate('31st of January 2026 3 PM', '2026-01-31T14:00Z', OSLO);
  assertDate('01/02/2026', '2026-02-01', { dateOrder: 'dmy' });
  assertDate('1/2/2026 12:30 AM', '2026-01-02T04:00Z', { dateOrder: 'mdy', timeZone: '-03:30' });
  assertDate('2026-01-31 12:30 pm', '2026-01-31T12:30Z', { timeZone: 'UTC' });
});

test('rejects a local time that the clocks skip or repeat', () => {
  assertInvalid('date', '2026-03-29 02:00|2026-03-29 02:59:59.999', /does not exist/, OSLO);
  assertInvalid('date', '2026-10-25 02:00|2026-10-25 02:59:59.999', /occurs twice/, OSLO);
  assertInvalid('date', '2011-12-30 12:00', /does not exist/, { timeZone: 'Pacific/Apia' });
  assertDate('2026-03-29 01:59:59.999', '2026-03-29T00:59:59.999Z', OSLO);
  assertDate('2026-03-29 03:00', '2026-03-29T01:00Z', OSLO);
  assertDate('2026-10-25 03:00', '2026-10-25T02:00Z', OSLO);
});

test('rejects invalid and incomplete dates', () => {
  for (const texts of [
    '2026-02-30|2026-00-10|31 Jum 2026|31 Mai 2026|1/2/26|31-Jan-26|2026|2026-01|Jan 2026|1769853600|10:00',
    '2026-01-31 24:00|2026-01-31 10:60|2026-01-31 13:00 PM|2026-01-31 10:00 CST|Mon, 31 Jan 2026',
    'Jan 31 2026 9:00-5|31 Jan 2026 10:00-11:00|due 2026-01-31|1769853600000',
    '0044-03-15 10:00:00+00 BC|2026/01/31-10:00|2026-01-31 10:00+25|2026-01-31 x|+275760-09-14',
  ])
    assertInvalid('date', texts, /cannot be read as date/, { ...OSLO, dateOrder: 'dmy' });
});

test('drops the digits below a millisecond, and notes it unless they are zeros', () => {
  for (const [digits, count] of [
    ['999999', 1],
    ['999000', 0],
  ] as const) {
    const notes: string[] = [];
    const date = convert('date', `1969-12-31 23:59:59.${digits}Z`, {}, (text) => notes.push(text));
    deepStrictEqual([date, notes.length], [new Date(-1), count]);
  }
});

test('reads random times as Date and Intl write them', () => {
  const anyZone = fc.constantFrom('America/St_Johns', 'Australia/Lord_Howe', 'Africa/Casablanca');
  const inputs = fc.tuple(fc.date({ noInvalidDate: true }), fc.integer(), anyZone);
  return checkRandom(THIS_TEST, inputs, RUNS, async ([date, seconds, timeZone]) => {
    assertDate(date.toISOString(), date.toISOString());
    const time = new Date(1000 * seconds);
    const local = (minutes: number): string =>
      new Date(time.getTime() + 60_000 * minutes).toLocaleString('en-US', { timeZone });
    const [text, options] = [local(0), { timeZone, dateOrder: 'mdy' } as const];
    if ([-120, -60, -30, 30, 60, 120].some((minutes) => local(minutes) === text))
      assertInvalid('date', text, /occurs twice/, options);
    else assertDate(text, time.toISOString(), options);
  });
});

test('reads thousands separators if they have only one meaning', () => {
  // The results without a flag, with a decimal point and with a decimal comma. 0 stands for an error.
  const cases = {
    "-1,045.25|-1'045.25|-1 045.250": [-1045.25, -1045.25, 0],
    '1.045,25|1\u00a0045,25|1\u202f045,250': [1045.25, 0, 1045.25],
    '1,234,567|12,34,567': [1234567, 1234567, 0],
    '1.234.567': [1234567, 0, 1234567],
    '1 045': [1045, 1045, 1045],
    '1,045': [0, 1045, 1.045],
    '1.045': [1.045, 1.045, 1045],
    '0,045': [0, 0, 0.045],
    '1,04.5|1234,567.5|0,045.5|1,045,|1 045,000.5|12 34|$1,045.25|9,007,199,254,740,993': [0, 0, 0],
  };
  for (const [texts, results] of Object.entries(cases)) {
    for (const [i, decimal] of ([undefined, '.', ','] as const).entries()) {
      if (results[i] === 0) assertInvalid('number', texts, /cannot be read/, { decimal });
      else
        for (const text of texts.split('|'))
          deepStrictEqual(convert('number', text, { decimal }), results[i]);
    }
  }
  deepStrictEqual(convert('bigint', '9,007,199,254,740,993'), 9007199254740993n);
  assertInvalid('bigint', '1,045|1.045', /--decimal/);
});

test('does not read a point in two ways', async () => {
  for (const rows of ['1\t1.045\n2\t2.045,25', '1\t2.000.000\n2\t1.045'])
    await assertRejected(`id\tv\n${rows}`, /^line 3: .*"1.045" is ambiguous/, typed('number'));
  await assertRejected('{"id":1,"v":1.045}', /as bigint/, { ...typed('bigint'), decimal: ',' });
});

test('stores the texts of --null as null, and suggests the flag', async () => {
  const options = { ...typed('number'), null: ['NA', '\\N', '-9'] };
  const values = [{ id: 'na', v: null, w: null }];
  await assertValues('id,v,w\nna, NA,\\N', values, options);
  await assertValues('{"id":"na","v":-9,"w":"NA"}', values, options);
  for (const type of ['number', 'bigint', 'boolean', 'date', 'json'] as const)
    assertInvalid(type, 'NA|NULL|\\N', /use --null (NA|NULL|'\\N')$/);
});

test('matches --null with a JSON number as it is written', async () => {
  for (const text of ['-999.0', '-99.90', '1e+20', '99999999999999999999', '1e999'])
    for (const options of [{}, typed('bigint'), typed('string')])
      await assertValues(`{"id":1,"v":${text}}`, [{ id: 1, v: null }], {
        ...options,
        null: [text],
      });
  await assertValues('{"id":1,"v":-9.0}', [{ id: 1, v: null }], { null: ['-9'] });
  await assertValues('{"id":1,"v":[-9.0]}', [{ id: 1, v: [-9] }], { null: ['-9.0'] });
});

test('converts a nested field', async () => {
  const text = '{"id":1,"at":{"$date":"1970-01-01"},"a":[{"n":1.10}]}';
  const value = { id: 1, at: { $date: '1970-01-01' }, a: [{ n: 1.1 }] };
  await assertValues(text, [{ ...value, at: { $date: new Date(0) } }], typed('date', 'at.$date'));
  await assertValues(text, [{ ...value, a: [{ n: '1.10' }] }], typed('string', 'a.0.n'));
  await assertValues(text, [{ ...value, a: [{ n: null }] }], {
    ...typed('number', 'a.0.n'),
    null: ['1.10'],
  });
  await assertRejected(text, /; use --type 'at.\$date=date'$/, typed('date', 'at'));
  await assertRejected(text, /no record has the field "at.x"/, typed('date', 'at.x'));
});

test('notes midnight UTC only if the time zone differs', async () => {
  for (const [timeZone, count] of Object.entries({ utc: 0, 'Etc/UTC': 0, 'Europe/Oslo': 1 })) {
    const { notes } = await readAll(chunksOf('id,v\n1,2026-01-31'), { ...typed('date'), timeZone });
    deepStrictEqual(notes.length, count, timeZone);
  }
});

test.run();
