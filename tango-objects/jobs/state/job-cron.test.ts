import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { nextOccurrence } from './job-cron.ts';
import { checkJob, type JobOptions } from './job-options.ts';

const cron = suite('job cron');

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;

/** A zone, an instant at which its offset changes, and the offsets before and after it, in hours. */
const CHANGES = [
  ['Europe/Berlin', '2024-03-31T01:00Z', 1, 2],
  ['Europe/Berlin', '2024-10-27T01:00Z', 2, 1],
  ['America/New_York', '2024-03-10T07:00Z', -5, -4],
  ['America/New_York', '2024-11-03T06:00Z', -4, -5],
  ['America/Santiago', '2024-09-08T04:00Z', -4, -3],
  ['America/Santiago', '2024-04-07T03:00Z', -3, -4],
  ['Australia/Lord_Howe', '2024-10-05T15:30Z', 10.5, 11],
  ['Australia/Lord_Howe', '2024-04-06T15:00Z', 11, 10.5],
] as const;

function runsBetween(expression: string, zone: string, from: number, to: number): number[] {
  const runs: number[] = [];
  for (let at = from; (at = nextOccurrence(expression, zone, at)) <= to;) runs.push(at);
  return runs;
}

for (const [zone, instant, before, after] of CHANGES) {
  const change = Date.parse(instant);

  cron(`a daily job runs once a day in ${zone} around ${instant}`, () => {
    const midnight = Math.floor((change + before * HOUR) / DAY) * DAY;
    for (const [hour, minute] of [
      [0, 0],
      [1, 45],
      [2, 0],
      [2, 30],
      [3, 0],
      [23, 30],
    ]) {
      const expression = `${minute} ${hour} * * *`;
      const expected = [-2, -1, 0, 1].map((day) => {
        const wall = midnight + day * DAY + hour * HOUR + minute * MINUTE;
        const [early, late] = [wall - before * HOUR, wall - after * HOUR];
        return early < change || late < change ? early : late;
      });
      assert.equal(
        runsBetween(expression, zone, expected[0] - 1, expected[3]),
        expected,
        expression,
      );
      // A run may end at any time, also within the repeated hour.
      for (let at = change - HOUR; at <= change + HOUR; at += 20 * MINUTE) {
        assert.is(
          nextOccurrence(expression, zone, at),
          expected.find((time) => time > at),
          expression,
        );
      }
    }
  });

  cron(`frequent jobs run at even intervals in ${zone} around ${instant}`, () => {
    const patterns = [
      ['* * * * *', MINUTE, 3 * MINUTE],
      ['*/30 * * * *', HOUR / 2, 2 * HOUR],
    ] as [string, number, number][];
    if (Number.isInteger(after - before)) patterns.push(['@hourly', HOUR, 3 * HOUR]);
    for (const [expression, step, span] of patterns) {
      const expected = Array.from(
        { length: (2 * span) / step },
        (_, i) => change - span + (i + 1) * step,
      );
      assert.equal(
        runsBetween(expression, zone, change - span, change + span),
        expected,
        expression,
      );
    }
  });
}

cron('accepts a fixed offset as the time zone', () => {
  const from = Date.parse('2024-07-01T00:00Z');
  for (const [timeZone, expected] of [
    ['+05:30', '2024-07-01T21:30Z'],
    ['-08:00', '2024-07-01T11:00Z'],
    ['+00:00', '2024-07-01T03:00Z'],
  ]) {
    assert.is(checkJob({ key: 'a', cron: '0 3 * * *', timeZone }).timeZone, timeZone);
    assert.is(nextOccurrence('0 3 * * *', timeZone, from), Date.parse(expected));
  }
});

cron('finds distant occurrences, seconds and the default zone', () => {
  const next = (expression: string, zone: string | undefined, from: string): string =>
    new Date(nextOccurrence(expression, zone, Date.parse(from))).toISOString();
  assert.is(next('30 2 31 3 *', 'Europe/Berlin', '2023-06-01'), '2024-03-31T01:30:00.000Z');
  assert.is(next('0 0 29 2 *', 'Asia/Kathmandu', '2024-03-01'), '2028-02-28T18:15:00.000Z');
  assert.is(next('5/15 * * * *', undefined, '2024-01-01T00:05Z'), '2024-01-01T00:20:00.000Z');
  assert.is(next('0 0 1 * *', undefined, '2025-02-01'), '2025-03-01T00:00:00.000Z');
  assert.is(next('0 3 * * MON', undefined, '2024-01-01T03:00Z'), '2024-01-08T03:00:00.000Z');
  assert.is(
    next('*/2 * * * * *', undefined, '2024-01-01T00:00:01.999Z'),
    '2024-01-01T00:00:02.000Z',
  );
});

cron('rejects bad schedules', () => {
  const expressions = [
    '',
    '* * * *',
    '60 * * * *',
    '0 0 30 2 *',
    '0 0 31 4 *',
    '@reboot',
    '@often',
    '0 0 0 1 1 * 2030',
    '2030-01-01T00:00:00',
    '*/0 * * * *',
    'a b c d e',
  ];
  const daily = { key: 'a', cron: '@daily' };
  const all: JobOptions[] = [
    ...expressions.map((expression) => ({ key: 'a', cron: expression })),
    ...['', 'Mars/Olympus', '+24:00', '01:00'].map((timeZone) => ({ ...daily, timeZone })),
    { cron: '@daily' },
    { key: 'a', timeZone: 'UTC' },
    { ...daily, everyMs: 5 },
    { ...daily, delayMs: 5 },
  ];
  for (const options of all) {
    const isInvalid = (error: { code: string }): boolean => error.code === 'ERR_INVALID_ARGUMENT';
    assert.throws(() => checkJob(options), isInvalid, JSON.stringify(options));
  }
});

cron.run();
