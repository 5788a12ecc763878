/**
 * Threads use objects while threads are killed or stalled at arbitrary points. The histories must be
 * strictly serializable and linearizable, and all views must end up equal.
 *
 * `TRANSACTIONS=` sets the number of transactions. `SEED=` reproduces the victims and the order of each
 * client's steps, but not the timing.
 */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { amount, IS_LONG, inLongRun, SEED } from '../../../shared-memory/testing/amounts.ts';
import type { RegisterInput } from '../checkers/models.ts';
import { checkStrictSerializability } from '../checkers/strict-serializability.ts';
import { allocateJournal, JOURNAL_FULL, JournalReader, JournalWriter } from './journal.ts';
import { type KillStressOptions, killStress, type RoundReport } from './kill-stress.ts';
import { BURST, type PlannedOperation } from './list-client.ts';
import {
  type ClientRecord,
  contentionOf,
  findOperationViolations,
  transactionsOf,
} from './object-history.ts';

const TRANSACTIONS = amount('TRANSACTIONS', { short: 0, long: 12_000 });
const REPRO_COMMAND = `SEED=${SEED} TRANSACTIONS=${TRANSACTIONS} node ${process.argv[1]}`;
const HAS_MANY = TRANSACTIONS > 20_000;
const MIB = 2 ** 20;
/** Single operations run in rounds, so that each history is short enough for the linearizability search. */
const ROUNDS = amount('ROUNDS', { short: 0, long: 4 });
const OPERATIONS_PER_ROUND = 300;

const DEFAULTS: KillStressOptions = {
  seed: SEED,
  clients: IS_LONG ? 4 : 3,
  lanes: 2,
  reproCommand: REPRO_COMMAND,
  killEveryMs: HAS_MANY ? 400 : 80,
  log: { logBytes: (HAS_MANY ? 64 : 8) * MIB },
};

const stress = suite('object stress');

function checkDigests({ digests }: RoundReport): void {
  assert.equal(new Set(digests).size, 1, `all views are the same: ${digests.join(' ')}`);
}

(TRANSACTIONS > 0 ? stress : stress.skip)(
  `${TRANSACTIONS} transactions under faults are strictly serializable`,
  () =>
    killStress(DEFAULTS, async (one) => {
      const report = await one.round('lists', { operations: TRANSACTIONS });
      const { records, faults, ms } = report;
      const transactions = transactionsOf(records);
      const { anomalies, explanation, happened } = checkStrictSerializability(transactions);
      const { ended, aborted } = contentionOf(records);
      const outcomes: Record<string, number> = {};
      for (const { outcome, output } of records) {
        const name = outcome === 'ok' ? outcome : `${outcome}: ${output ?? 'killed'}`;
        outcomes[name] = (outcomes[name] ?? 0) + 1;
      }
      console.log(`  ${REPRO_COMMAND}\n  ${JSON.stringify(faults)}\n  ${JSON.stringify(outcomes)}`);
      const rate = Math.round((records.length * 1000) / ms);
      const share = aborted / ended;
      console.log(
        `  ${transactions.length} transactions, ${happened} happened, ${rate}/s, ` +
          `contended: ${ended}, aborted ${(100 * share).toFixed(1)} %`,
      );
      assert.equal(anomalies.length, 0, explanation);
      checkDigests(report);
      // A short run may have no conflicts.
      const isContended = aborted > 0 || !HAS_MANY;
      assert.ok(isContended && aborted < ended, `some of the contended part abort: ${share}`);
      const unknown = records.filter(({ outcome }) => outcome === 'unknown').length;
      const killed = faults.client * DEFAULTS.lanes * BURST;
      assert.ok(unknown <= killed + records.length / 1000, `few outcomes are unknown: ${unknown}`);
    }),
);

inLongRun(stress)(
  `operations on three views are linearizable despite kills, in ${ROUNDS} rounds`,
  () =>
    killStress({ ...DEFAULTS, clients: 3, lanes: 2, killEveryMs: 30 }, async (one) => {
      let operations = 0;
      for (let round = 1; round <= ROUNDS; round++) {
        const report = await one.round('operations', { operations: OPERATIONS_PER_ROUND });
        assert.equal(findOperationViolations(report.records), []);
        checkDigests(report);
        operations += report.records.length;
      }
      console.log(`  ${operations} operations`);
    }),
);

const RECORD: ClientRecord = { client: 1, call: 10, return: 20, outcome: 'ok', input: {} };
const PLAN = { contended: true, how: 'async', retries: 0 } as const;
const append = (value: number): PlannedOperation => ({ type: 'append', key: 'c0.0', value });
const READ: PlannedOperation = { type: 'read', key: 'c0.0' };

function anomaliesOf(...records: readonly Partial<ClientRecord>[]): string[] {
  const whole = records.map((record) => ({ ...RECORD, ...record }));
  return checkStrictSerializability(transactionsOf(whole)).anomalies.map(({ type }) => type);
}

stress('detects a lost acknowledged append and a visible failed append', () => {
  const appended = { input: { ...PLAN, operations: [append(1)] }, output: [[]] };
  const read = (values: number[]) => ({
    input: { ...PLAN, operations: [READ] },
    output: [values],
    call: 30,
    return: 40,
  });
  assert.equal(anomaliesOf(appended, read([1])), []);
  assert.equal(anomaliesOf(appended, read([])), ['G-single-realtime']);
  const failed = { ...appended, outcome: 'fail', output: 'ERR_CONFLICT' } as const;
  assert.equal(anomaliesOf(failed, read([])), []);
  assert.equal(anomaliesOf(failed, read([1])), ['G1a']);
  const killed = { ...appended, outcome: 'unknown', return: Infinity, output: undefined } as const;
  for (const values of [[], [1]]) assert.equal(anomaliesOf(killed, read(values)), []);
});

stress('detects a visible append of a nested transaction that threw', () => {
  const operations = [append(1), append(2)];
  const input = { ...PLAN, operations, nestedFrom: 1, nestedThrows: true };
  const outer = { input, output: [[]] };
  const read = (values: number[]) => ({
    input: { ...PLAN, operations: [READ] },
    output: [values],
    call: 30,
    return: 40,
  });
  assert.equal(anomaliesOf(outer, read([1])), []);
  assert.equal(anomaliesOf(outer, read([1, 2])), ['G1a']);
});

stress('counts conflicts among contended transactions that write', () => {
  const operations = [append(1)];
  const aborted = { ...RECORD, outcome: 'fail', output: 'ERR_CONFLICT' } as const;
  const records: ClientRecord[] = [
    { ...RECORD, input: { ...PLAN, operations } },
    { ...aborted, input: { ...PLAN, operations } },
    { ...aborted, input: { ...PLAN, operations, contended: false } },
    { ...aborted, input: { ...PLAN, operations, throws: true } },
    { ...RECORD, input: { ...PLAN, operations: [READ] } },
    { ...RECORD, outcome: 'unknown', input: { ...PLAN, operations } },
  ];
  assert.equal(contentionOf(records), { ended: 2, aborted: 1 });
});

stress(
  'detects a stale register read, and allows either outcome for the write of a dead thread',
  () => {
    const call = (input: RegisterInput): Partial<ClientRecord> => ({
      input: { object: 'register', sync: true, input },
    });
    const set = { ...RECORD, ...call({ type: 'set', value: 5 }) };
    const get = { ...RECORD, ...call({ type: 'get' }), call: 30, return: 40 };
    assert.equal(findOperationViolations([set, { ...get, output: 5 }]), []);
    assert.match(
      findOperationViolations([set, get]).join(),
      /^register, violation: not linearizable/,
    );
    const killed: ClientRecord = { ...set, outcome: 'unknown', return: Infinity };
    for (const output of [5, undefined])
      assert.equal(findOperationViolations([killed, { ...get, output }]), []);
    const failed: ClientRecord = { ...set, outcome: 'fail' };
    assert.equal(findOperationViolations([failed, { ...get, output: 5 }]).length, 1);
  },
);

stress(
  'a journal reports the in-flight operations of a dead thread and accepts a successor',
  () => {
    const buffer = allocateJournal();
    const reader = new JournalReader(buffer);
    let time = 0;
    const now = () => ++time;
    const writer = new JournalWriter(buffer, now);
    const first = writer.begin('first');
    writer.begin('second');
    assert.ok(writer.end(first, now(), 'ok', [1]));
    assert.equal(reader.collect(), [
      { call: 1, input: 'first', return: 3, outcome: 'ok', output: [1] },
    ]);
    assert.equal(reader.open(), [{ call: 2, input: 'second' }]);
    const open = { call: 2, input: 'second', return: Infinity, outcome: 'unknown' };
    assert.equal(reader.collectDead(), [open]);
    const successor = new JournalWriter(buffer, now);
    const long = 'x'.repeat(100_000);
    let begun = 0;
    for (
      let number = successor.begin(long);
      number !== JOURNAL_FULL;
      number = successor.begin(long)
    )
      begun++;
    assert.ok(begun > 2, 'a journal has capacity for several operations');
    assert.equal(reader.collectDead().length, begun);
    assert.is.not(successor.begin(long), JOURNAL_FULL);
  },
);

stress.run();
