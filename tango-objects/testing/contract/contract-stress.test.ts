/**
 * Threads make calls from all contracts while threads are being killed. The calls on each object must be
 * linearizable, and all views must end up equal.
 *
 * `ROUNDS=` sets the number of rounds. `SEED=` reproduces the victims and each thread's calls, but not the
 * timing.
 */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { amount, onlyIf, SEED } from '../../../shared-memory/testing/amounts.ts';
import { killStress } from '../stress/kill-stress.ts';
import type { ClientRecord } from '../stress/object-client.ts';
import { findCallViolations, type PlannedContractCall } from './contract-client.ts';
import { CONTRACTS } from './contracts.ts';
import { atLocation, LOCATIONS, LogLocations } from './places.ts';

/** The number of rounds for each storage location. */
const ROUNDS = amount('ROUNDS', { short: 0, long: 1 });
const REPRO_COMMAND = `SEED=${SEED} ROUNDS=${ROUNDS} node ${process.argv[1]}`;
/** Keeps each round's history short enough for the linearizability search. */
const CALLS_PER_ROUND = 80 * CONTRACTS.length;

const stress = suite('contract stress');
const places = new LogLocations();

stress.after(() => places.close());

/** A short run omits these tests unless `ROUNDS` is set. */
const ifAny = onlyIf(ROUNDS > 0, stress);

for (const place of LOCATIONS) {
  atLocation(place, ifAny)(
    `calls from four threads are linearizable despite kills, ${place}, rounds: ${ROUNDS}`,
    async () => {
      const log = await places.newLog(place);
      const options = {
        seed: SEED,
        reproCommand: REPRO_COMMAND,
        clients: 4,
        // In memory, the async and blocking calls of one thread also overlap.
        lanes: place === 'in memory' ? 2 : 1,
        killEveryMs: 60,
        log,
      };
      const calls: Record<string, number> = {};
      await killStress(options, async (one) => {
        for (let round = 1; round <= ROUNDS; round++) {
          const { records, digests } = await one.round('contracts', {
            operations: CALLS_PER_ROUND,
          });
          assert.equal(findCallViolations(records), []);
          assert.is(new Set(digests).size, 1, 'all views are the same');
          for (const { input, outcome } of records) {
            const { contract } = input as PlannedContractCall;
            if (outcome === 'ok') calls[contract] = (calls[contract] ?? 0) + 1;
          }
        }
      });
      console.log(`  ${REPRO_COMMAND}\n  ${JSON.stringify(calls)}`);
      for (const { name } of CONTRACTS)
        assert.ok(calls[name] > 0, `calls of each contract: ${name}`);
    },
  );
}

stress('detects a non-linearizable call for any contract', () => {
  const record = (
    contract: string,
    call: PlannedContractCall['call'],
    more = {},
  ): ClientRecord => ({
    client: 1,
    call: 10,
    return: 20,
    outcome: 'ok',
    input: { contract, call },
    ...more,
  });
  const later = { call: 30, return: 40 };
  const set = record('map', ['set', 'a', 1]);
  const keys = record('map', ['keys'], { ...later, output: ['a'] });
  assert.equal(findCallViolations([set, keys]), []);
  assert.match(findCallViolations([set, { ...keys, output: [] }]).join(), /^map, violation: .*/);
  const killed: ClientRecord = { ...set, outcome: 'unknown', return: Infinity };
  for (const output of [['a'], []])
    assert.equal(findCallViolations([killed, { ...keys, output }]), []);
  const failed: ClientRecord = { ...set, outcome: 'fail' };
  assert.is(findCallViolations([failed, keys]).length, 1);
  const next = record('counter', ['next'], { output: 0 });
  assert.equal(findCallViolations([next, { ...next, ...later, output: 1 }]), []);
  assert.is(findCallViolations([next, { ...next, ...later }]).length, 1, 'a number twice');
});

stress.run();
