/**
 * Threads use objects while threads are killed or stalled at arbitrary points. The histories must be
 * strictly serializable, and all views must end up equal.
 *
 * `TRANSACTIONS=` sets the number of transactions. `SEED=` reproduces the victims and the order of each
 * client's steps, but not the timing.
 */

import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { amount, IS_LONG, SEED } from '../../../shared-memory/testing/amounts.ts';
import { checkStrictSerializability } from '../checkers/strict-serializability.ts';
import { ROUND_EVENTS, type RoundEvent } from '../support/round-events.ts';
import { type KillStressOptions, killStress, type RoundReport } from './kill-stress.ts';
import { BURST, type PlannedOperation, type PlannedTransaction } from './list-client.ts';
import type { ClientRecord } from './object-client.ts';
import { contentionOf, transactionsOf } from './object-history.ts';

const TRANSACTIONS = amount('TRANSACTIONS', { short: 0, long: 12_000 });
const REPRO_COMMAND = `SEED=${SEED} TRANSACTIONS=${TRANSACTIONS} node ${process.argv[1]}`;
const HAS_MANY = TRANSACTIONS > 20_000;
/** The test stops waiting for the events of a round after this many bursts that should cause them. */
const PAUSED_BURSTS_MAX = 500;
const MIB = 2 ** 20;

const DEFAULTS: KillStressOptions = {
  seed: SEED,
  clients: IS_LONG ? 4 : 3,
  lanes: 2,
  reproCommand: REPRO_COMMAND,
  killEveryMs: HAS_MANY ? 400 : 80,
  log: { logBytes: (HAS_MANY ? 64 : 8) * MIB },
};

const stress = suite('object stress');

(TRANSACTIONS > 0 ? stress : stress.skip)(
  `${TRANSACTIONS} transactions under faults are strictly serializable`,
  () =>
    killStress(DEFAULTS, async (one) => {
      checkReport(await one.round('lists', { operations: TRANSACTIONS, isWarm }));
    }),
);

/**
 * Holds the faults back until every event of a round has occurred. Otherwise they can kill each thread with
 * the mailbox link before it has run a round.
 */
function isWarm(records: readonly ClientRecord[]): boolean {
  const bursts = records.filter(({ input }) => (input as PlannedTransaction).pauses).length;
  return missingEvents(records).length === 0 || bursts > PAUSED_BURSTS_MAX;
}

function missingEvents(records: readonly ClientRecord[]): RoundEvent[] {
  const events = records.flatMap(({ input }) => (input as PlannedTransaction).roundEvents ?? []);
  return ROUND_EVENTS.filter((event) => !events.includes(event));
}

function checkReport(report: RoundReport): void {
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
  assert.is(new Set(report.digests).size, 1, 'all views are the same');
  // A short run may have no conflicts.
  const isContended = aborted > 0 || !HAS_MANY;
  assert.ok(isContended && aborted < ended, `some of the contended part abort: ${share}`);
  const unknown = records.filter(({ outcome }) => outcome === 'unknown').length;
  const killed = faults.client * DEFAULTS.lanes * BURST;
  assert.ok(unknown <= killed + records.length / 1000, `few outcomes are unknown: ${unknown}`);
  const missing = missingEvents(records);
  assert.equal(missing, [], `every event of a round has occurred: missing=${missing}`);
}

const RECORD: ClientRecord = { client: 1, call: 10, return: 20, outcome: 'ok', input: {} };
const PLAN = { contended: true, how: 'async', retries: 0 } as const;
const append = (value: number): PlannedOperation => ({ type: 'append', key: 'c0.0', value });
const READ: PlannedOperation = { type: 'read', key: 'c0.0' };

/** Returns a later transaction that has read `values`. */
function read(values: number[]): Partial<ClientRecord> {
  return { input: { ...PLAN, operations: [READ] }, output: [values], call: 30, return: 40 };
}

function anomaliesOf(...records: readonly Partial<ClientRecord>[]): string[] {
  const whole = records.map((record) => ({ ...RECORD, ...record }));
  return checkStrictSerializability(transactionsOf(whole)).anomalies.map(({ type }) => type);
}

stress('detects a lost acknowledged append and a visible failed append', () => {
  const appended = { input: { ...PLAN, operations: [append(1)] }, output: [[]] };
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

stress.run();
