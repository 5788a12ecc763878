/**
 * Kills client and actor threads at arbitrary points. No acknowledged entry may be lost or changed, and no
 * live thread may wait forever for a dead one. `CYCLES_KILL=` sets the number of kills, and `SEED=`
 * reproduces the victims.
 */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import type { LogEntry } from '../../../runtime/log/log-entry.ts';
import { checkPlayback, scannedPositions } from '../../../runtime/simulation/log-scan.ts';
import { Payloads } from '../../../runtime/simulation/payloads.ts';
import { amount, IS_LONG, inLongRun, SEED } from '../../../shared-memory/testing/amounts.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import { type KillStressOptions, killStress } from './kill-stress.ts';
import { auditBatch, checkBatch, checkCursors, operationsOf, valueIn } from './log-history.ts';
import type { ClientRecord } from './object-client.ts';

const CYCLES = amount('CYCLES_KILL', { short: 4, long: 40 });
const BATCH = { kills: Math.min(20, CYCLES), operations: 40 };
const AUDIT_MS_MAX = 30_000;

const DEFAULTS: KillStressOptions = {
  seed: SEED,
  reproCommand: `SEED=${SEED} CYCLES_KILL=${CYCLES} node ${process.argv[1]}`,
  clients: IS_LONG ? 6 : 2,
  lanes: 2,
  killEveryMs: 15,
  hangMs: 2000,
  log: { storageUnits: 4, spareUnits: 6, actorThreads: 3, logBytes: 2 ** 26, entryBytesMax: 4096 },
};

const stress = suite('log stress');

stress(`loses no entry and never hangs in ${CYCLES} kills`, () =>
  killStress(DEFAULTS, async (one) => {
    const { log } = one.tango;
    let [base, operations, unknown] = [0, 0, 0];
    for (let kills = 0; kills < CYCLES; kills += BATCH.kills) {
      const { records, faults } = await one.batch('log', BATCH);
      console.log(`  ${records.length} operations, ${JSON.stringify(faults)}`);
      const wrong = await within(AUDIT_MS_MAX, 'the audit', auditBatch(log, base, records));
      assert.is(wrong.length, 0, wrong.slice(0, 10).join('\n'));
      operations += records.length;
      // A client that was waiting for a reply from a killed thread may report an unknown outcome.
      unknown += records.filter((its) => its.outcome !== 'ok' && its.return < Infinity).length;
      base = await log.tail();
      await log.trimPrefix(base);
    }
    // Allow one unknown outcome even in a very short run.
    const most = Math.max(1, operations / 1000);
    assert.ok(unknown <= most, `few outcomes are unknown: ${unknown} of ${operations}`);
  }),
);

for (const [when, options, message] of [
  ['an operation hangs', { hangMs: -1 }, /open for too long.*client \d+: .*log: tail=/s],
  ['no client can attach', { log: { attachMax: 1 } }, /client \d has failed: .*attachMax=1/],
  ['a client meets an error', { log: { entryBytesMax: 4 } }, /client \d has failed: .*payload/],
] as const) {
  inLongRun(stress)(`fails when ${when}, and reports the seed and the client`, async () => {
    const text = await killStress({ ...DEFAULTS, clients: 2, ...options }, async (one) => {
      await one.batch('log', { operations: 0, kills: 1000 });
    }).then(() => 'no error', String);
    assert.match(text, /SEED=\d+/);
    assert.match(text, message);
  });
}

stress('detects a payload that mixes two entries', () => {
  const value = 2 ** 40 + 1;
  for (const bytes of [16, 17, 400]) assert.is(valueIn(new Payloads(bytes).make(0, value)), value);
  const mixed = new Payloads(100).make(0, value);
  assert.throws(() => valueIn(mixed.subarray(0, 99)), /a payload is corrupt/);
  mixed.set(new Payloads(100).make(0, value + 1).subarray(50), 50);
  assert.throws(() => valueIn(mixed), /corrupt: thread=0, sequence=\d+, byte=50 of 100/);
});

const TIMES = { client: 3, call: 10, return: 20 };
const APPEND: ClientRecord = {
  ...TIMES,
  input: { kind: 'append', value: 5 },
  outcome: 'ok',
  output: 101,
};

stress('treats the in-flight append of a dead thread as unknown', () => {
  const operationsWith = (change: Partial<ClientRecord>) =>
    operationsOf({ ...APPEND, ...change }, 100);
  const append = { kind: 'append', ...TIMES, position: -1, value: '5' };
  assert.equal(operationsWith({}), [{ ...append, position: 1, outcome: 'ok' }]);
  assert.equal(operationsWith({ outcome: 'unknown' }), [{ ...append, outcome: 'unknown' }]);
  assert.equal(operationsWith({ outcome: 'fail' }), [{ ...append, outcome: 'failed' }]);
  assert.equal(operationsWith({ input: { kind: 'read', position: 90 }, outcome: 'unknown' }), []);
});

stress('detects a lost acknowledged entry', () => {
  const history = operationsOf(APPEND, 100);
  assert.equal(checkBatch(history, ['junk', { value: '5' }]), []);
  const lost = /an acknowledged entry is lost: position=1, 5/;
  for (const there of ['junk', 'trimmed', 'unwritten', { value: '6' }] as const) {
    assert.match(checkBatch(history, ['junk', there]).join('\n'), lost);
  }
  assert.match(checkBatch(history, ['junk']).join('\n'), lost);
  assert.match(
    checkBatch([], ['trimmed']).join('\n'),
    /no acknowledged append\nposition 0 is trimmed/,
  );
});

stress('detects entries that a cursor skipped or delivered twice', () => {
  const entries: LogEntry[] = [10, 11, 12, 13, 14].map((position) => ({
    kind: 'data',
    position,
    payload: new Payloads(16).make(0, position),
    streams: position === 12 ? [2] : [1, 2],
    writer: { thread: 1, sequence: position },
  }));
  const handed = (positions: readonly number[], last: Partial<ClientRecord> = {}) => {
    const play = { ...APPEND, input: { kind: 'play', stream: 1 }, output: [] };
    const records = positions.map((position) => ({ ...play, output: [[position, position]] }));
    return checkCursors([...records, { ...play, ...last }], entries);
  };
  for (const right of [[], [10, 11, 13, 14], [11, 13], [13, 11], [14]]) {
    assert.equal(handed(right), []);
  }
  assert.equal(handed([10, 13]), ['client 3 was handed 13 of stream 1, not 11']);
  assert.equal(handed([11, 11, 13]), ['client 3 was handed 11 of stream 1, not 13']);
  assert.equal(handed([12]), ['client 3 was handed 12 of stream 1, not one of its entries']);
  assert.equal(handed([10, 13], { outcome: 'unknown' }), [], 'it died while it read');
  assert.equal(handed([10, 13], { outcome: 'unknown', client: 2 }).length, 1);
  const scanned = scannedPositions(entries, 1);
  checkPlayback(1, scanned, [10, 11, 13, 14]);
  for (const wrong of [
    [10, 11, 13],
    [10, 13, 11, 14],
    [10, 11, 13, 14, 14],
  ])
    assert.throws(() => checkPlayback(1, scanned, wrong), /by backpointers/);
});

stress.run();
