import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import type { RecoveredState, Report, Transfer } from './report.ts';
import { ReportChecker } from './report-checker.ts';

const FIRST: Transfer = { teller: 'a', number: 1, from: 0, to: 1, amount: 5 };
const SECOND: Transfer = { teller: 'a', number: 2, from: 1, to: 2, amount: 7 };

/** One acknowledged transfer, append and increment, and one of each that was not acknowledged. */
const FIRST_RUN: readonly Report[] = [
  { kind: 'founded' },
  { kind: 'transfers', transfer: FIRST },
  { kind: 'transferred', teller: 'a', version: 3 },
  { kind: 'transfers', transfer: SECOND },
  { kind: 'appends', text: 'x' },
  { kind: 'seen', text: 'x', position: 4 },
  { kind: 'appended', text: 'x', position: 4 },
  { kind: 'appends', text: 'y' },
  { kind: 'seen', text: 'y', position: 5 },
  { kind: 'counts' },
  { kind: 'counted', sum: 1 },
  { kind: 'counts' },
  { kind: 'locked', token: 8 },
];

const LEAST: RecoveredState = {
  balances: [95, 105, 100, 100, 100, 100, 100, 100],
  tellers: [['a', 1, 3]],
  entries: [[4, 'x']],
  ...{ counter: 1, trimMark: 0, tail: 9, token: 9 },
};
const MOST: RecoveredState = {
  ...LEAST,
  balances: [95, 98, 107, 100, 100, 100, 100, 100],
  tellers: [['a', 2, 6]],
  entries: [...LEAST.entries, [5, 'y']],
  counter: 2,
};

const changes = suite('report checker');

function after(...reports: readonly Report[]): ReportChecker {
  const checker = new ReportChecker();
  for (const report of [...FIRST_RUN, ...reports]) checker.process(report);
  return checker;
}

function rejects(message: RegExp, ...reports: readonly Report[]): void {
  assert.throws(() => after(...reports), message);
}

const finds = (found: Partial<RecoveredState>, from = LEAST): Report => {
  return { kind: 'found', found: { ...from, ...found } };
};

changes('an unacknowledged change may be present or absent, but the first finding is final', () => {
  assert.is(after(finds({})).landed, 0);
  assert.is(after(finds({}, MOST)).landed, 2);
  assert.is(after(finds({ entries: [], trimMark: 5 })).trimMark, 5);
  rejects(/no other: a 1@3, found 2@6/, finds({}), finds({ token: 10 }, MOST));
  rejects(/no other: a 2@6, found 1@3/, finds({}, MOST), finds({ token: 10 }));
});

changes('detects missing changes and changes that no client made', () => {
  rejects(/no other: a 1@3, found 0@-1/, finds({ tellers: [] }));
  rejects(/what transfers make/, finds({ balances: MOST.balances }));
  rejects(/acknowledged is there: position=4/, finds({ entries: [] }));
  rejects(/was begun, and is there once: z/, finds({ entries: [...LEAST.entries, [5, 'z']] }));
  rejects(/was begun, and is there once: x/, finds({ entries: [...LEAST.entries, [6, 'x']] }));
  rejects(/every acknowledged increment is counted/, finds({ counter: 0 }));
  rejects(/every acknowledged increment is counted/, finds({ counter: 3 }));
});

changes('detects reused tokens, sums, versions and positions', () => {
  rejects(/tokens increase: 8, then 8/, { kind: 'locked', token: 8 });
  rejects(/a sum is acknowledged once: 1/, { kind: 'counted', sum: 1 });
  rejects(/versions increase: 3, then 3/, { kind: 'transferred', teller: 'a', version: 3 });
  rejects(
    /keeps its entry: position=5/,
    { kind: 'appends', text: 'z' },
    {
      kind: 'appended',
      ...{ text: 'z', position: 5 },
    },
  );
  rejects(/position that was seen is not given again: position=5/, finds({ tail: 5 }));
  rejects(
    /given once: position=8/,
    finds({}),
    { kind: 'appends', text: 'z' },
    {
      kind: 'appended',
      ...{ text: 'z', position: 8 },
    },
  );
  rejects(/the tail does not fall/, finds({}), finds({ tail: 8 }));
});

changes.run();
