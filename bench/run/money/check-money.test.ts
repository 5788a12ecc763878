import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import type { Books } from './bank.ts';
import {
  checkBalances,
  checkBooks,
  checkCounted,
  checkSameState,
  checkTransfers,
  type RoundState,
} from './check-money.ts';
import { type KnownTransfer, TransferRecord, TransferState } from './transfer-record.ts';

const BOOKS: Books = {
  sum: 3000,
  accounts: 3,
  lowest: 10,
  transfers: 5,
  receipts: 5,
  counted: 12,
  digest: 7,
};

const money = suite('check money');

money('accepts a snapshot with all accounts and the correct sum', () => {
  checkBooks(BOOKS, 3, 'here');
  checkCounted(BOOKS, 7, 'here');
  checkSameState(BOOKS, { ...BOOKS }, 'here');
});

money('detects a wrong sum, balance, account count, transfer count or final state', () => {
  const assertRejects = (books: Partial<Books>, message: RegExp): void => {
    assert.throws(() => checkBooks({ ...BOOKS, ...books }, 3, 'here'), message);
  };
  assertRejects({ sum: 2999 }, /^here: expected a sum of 3000, found 2999$/);
  assertRejects({ lowest: -1 }, /no balance below 0, found -1/);
  assertRejects({ accounts: 2 }, /3 accounts, found 2/);
  assertRejects({ receipts: 6 }, /expected 5 receipts, found 6/);
  assert.throws(() => checkCounted(BOOKS, 6, 'here'), /5 transfers counted, found 6/);
  for (const other of [{ digest: 8 }, { transfers: 4 }]) {
    assert.throws(
      () => checkSameState(BOOKS, { ...BOOKS, ...other }, 'here'),
      /expected \d transfers/,
    );
  }
});

const { BEGUN, MOVED, DECLINED, CONFLICT, UNKNOWN } = TransferState;
const KNOWN: readonly KnownTransfer[] = [
  { id: 1, from: 0, to: 1, amount: 5, state: MOVED },
  { id: 2, from: 1, to: 2, amount: 7, state: DECLINED },
  { id: 3, from: 1, to: 2, amount: 8, state: CONFLICT },
  { id: 4, from: 2, to: 0, amount: 9, state: BEGUN },
  { id: 5, from: 2, to: 0, amount: 1, state: UNKNOWN },
];
const before = new Map([
  [0, 100],
  [1, 100],
  [2, 100],
]);

/** Returns a state that contains the given transfers and the resulting balances. */
function endWith(...ids: readonly number[]): RoundState & { transfers: Map<number, number> } {
  const balances = new Map(before);
  const add = (account: number, amount: number): void => {
    balances.set(account, (balances.get(account) ?? 0) + amount);
  };
  const there = KNOWN.filter(({ id }) => ids.includes(id));
  for (const { from, to, amount } of there) {
    add(from, -amount);
    add(to, amount);
  }
  return { before, balances, transfers: new Map(there.map(({ id, amount }) => [id, amount])) };
}

money('requires acknowledged transfers, and allows transfers with an unknown outcome', () => {
  assert.equal(checkTransfers(KNOWN, endWith(1)), { moved: 1, unknown: 2, tookEffect: 0 });
  assert.equal(checkTransfers(KNOWN, endWith(1, 5)), { moved: 1, unknown: 2, tookEffect: 1 });
  assert.equal(checkTransfers(KNOWN, endWith(1, 4, 5)), { moved: 1, unknown: 2, tookEffect: 2 });
});

money('detects a lost transfer, and a transfer that should not exist', () => {
  const assertRejects = (end: RoundState, message: RegExp): void => {
    assert.throws(() => checkTransfers(KNOWN, end), message);
  };
  assertRejects(endWith(), /transfer 1: expected an acknowledged transfer, found none/);
  assertRejects(
    endWith(1, 2),
    /transfer 2: expected none, because it did not commit, found a transfer of 7/,
  );
  assertRejects(endWith(1, 3), /transfer 3: expected none/);
  const stranger = endWith(1);
  assertRejects({ ...stranger, transfers: new Map([...stranger.transfers, [9, 1]]) }, /found 2$/);
  assertRejects(
    { ...stranger, transfers: new Map([[1, 6]]) },
    /transfer 1: expected an amount of 5, found 6/,
  );
});

money('detects past balances that include a later transfer', () => {
  checkBalances(KNOWN, endWith(), 'history');
  const later = { ...endWith(), balances: endWith(1).balances };
  const message = /^history, account 0: expected a balance of 100, found 95/;
  assert.throws(() => checkBalances(KNOWN, later, 'history'), message);
});

money('detects a transfer that was applied twice', () => {
  const end = endWith(1);
  checkBalances(KNOWN, end, 'the end');
  const twice = new Map([...end.balances, [0, 90], [1, 110]]);
  const message = /^the end, account 0: expected a balance of 95, found 90/;
  assert.throws(() => checkBalances(KNOWN, { ...end, balances: twice }, 'the end'), message);
});

money('a record exposes each transfer and its outcome through shared memory', () => {
  const record = TransferRecord.allocate(3, 100);
  const first = record.begin(4, 5, 60);
  const second = record.begin(5, 6, 70);
  assert.ok(first !== undefined && second !== undefined && second.id === first.id + 1);
  record.end(first, MOVED);
  assert.equal(
    [...new TransferRecord(3, record.buffer)],
    [
      { ...first, state: MOVED },
      { ...second, state: BEGUN },
    ],
  );
  while (record.begin(1, 2, 3) !== undefined);
  const known = [...record];
  assert.is(new Set(known.map(({ id }) => id)).size, 100);
  assert.ok(TransferRecord.allocate(4, 100).begin(1, 2, 3)!.id > known[known.length - 1].id);
});

money.run();
