/**
 * Threads make calls of all contracts while threads are killed: the calls on each object are linearizable,
 * and all views are the same. `ROUNDS=` has as many rounds; `SEED=` repeats the victims and the calls of each
 * thread, not the moments of the machine.
 */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { amount } from '../../../shared-memory/testing/amounts.ts';
import { killStress } from '../stress/kill-stress.ts';
import type { ClientRecord } from '../stress/object-history.ts';
import { type PlannedContractCall, wrongCalls } from './contract-client.ts';
import { CONTRACTS } from './contracts.ts';
import { PLACES, Places } from './places.ts';

/** In each place. */
const ROUNDS = amount('ROUNDS', { short: 0, long: 1 });
const SEED = Number(process.env.SEED ?? Date.now() % 1_000_000);
const AGAIN = `SEED=${SEED} ROUNDS=${ROUNDS} node ${process.argv[1]}`;
/** A history of each round is short enough for the search. */
const CALLS_A_ROUND = 80 * CONTRACTS.length;

const stress = suite('contract stress');
const places = new Places();

stress.after(() => places.close());

/** Not at all in a short run, unless the environment asks for it. */
const ifAny = ROUNDS > 0 ? stress : () => {};

for (const place of PLACES) {
  ifAny(
    `calls of four threads are linearizable, with kills, ${place}, in rounds: ${ROUNDS}`,
    async () => {
      const log = await places.newLog(place);
      const options = { seed: SEED, again: AGAIN, clients: 4, lanes: 1, killEveryMs: 60, log };
      const calls: Record<string, number> = {};
      await killStress(options, async (one) => {
        for (let round = 1; round <= ROUNDS; round++) {
          const { records, digests } = await one.round('contracts', { operations: CALLS_A_ROUND });
          assert.equal(wrongCalls(records), []);
          assert.is(new Set(digests).size, 1, 'all views are the same');
          for (const { input, outcome } of records) {
            const { contract } = input as PlannedContractCall;
            if (outcome === 'ok') calls[contract] = (calls[contract] ?? 0) + 1;
          }
        }
      });
      console.log(`  ${AGAIN}\n  ${JSON.stringify(calls)}`);
      for (const { name } of CONTRACTS)
        assert.ok(calls[name] > 0, `calls of each contract: ${name}`);
    },
  );
}

stress('tells a call that no client can have made at its time, of any contract', () => {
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
  assert.equal(wrongCalls([set, keys]), []);
  assert.match(wrongCalls([set, { ...keys, output: [] }]).join(), /^map, violation: .*/);
  const killed: ClientRecord = { ...set, outcome: 'unknown', return: Infinity };
  for (const output of [['a'], []]) assert.equal(wrongCalls([killed, { ...keys, output }]), []);
  const failed: ClientRecord = { ...set, outcome: 'fail' };
  assert.is(wrongCalls([failed, keys]).length, 1);
  const next = record('counter', ['next'], { output: 0 });
  assert.equal(wrongCalls([next, { ...next, ...later, output: 1 }]), []);
  assert.is(wrongCalls([next, { ...next, ...later }]).length, 1, 'a number twice');
});

stress.run();
