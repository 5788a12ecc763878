/**
 * Runs the contracts of maps, sorted maps and sets with a table threshold of one byte. A checkpoint precedes
 * every step, so each step changes a table that the view has just been rebased onto. The long run adds the
 * other storage locations, and threads that are killed.
 */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { amount, IS_LONG, inLongRun, SEED } from '../../../shared-memory/testing/amounts.ts';
import { sleep, within } from '../../../shared-memory/testing/within.ts';
import { CONTRACT_CASES } from '../contract/contract-cases.ts';
import { findCallViolations } from '../contract/contract-client.ts';
import { ContractFixture } from '../contract/contract-fixture.ts';
import { CONTRACTS } from '../contract/contracts.ts';
import { Caller } from '../contract/object-contract.ts';
import { atLocation, LOCATIONS, LogLocations } from '../contract/places.ts';
import { killStress } from '../stress/kill-stress.ts';
import { withCaseFilter } from '../support/case-filter.ts';
import { expectTableEvents, rebased, setTableThreshold } from './observed-tables.ts';

const RUNS = amount('RUNS', { short: 1, long: 2 });
const CASE_MS_MAX = 120_000;
const CHECKPOINT_PAUSE_MS = 50;
const OBJECTS = CONTRACTS.filter(({ name }) => /^(?:(?:indexed |sorted )?map|set)$/.test(name));

const contracts = withCaseFilter(suite('contracts with tables'));
const places = new LogLocations();

contracts.before(() => setTableThreshold(1));
contracts.after(() => places.close());

for (const place of IS_LONG ? LOCATIONS : LOCATIONS.slice(0, 1)) {
  const isInMemory = place === LOCATIONS[0];
  const test = atLocation(place, contracts);
  // Each of these cases creates about a hundred objects.
  const cases = Object.entries(CONTRACT_CASES).filter(
    ([name]) => (IS_LONG && isInMemory) || !/values|conflicts/.test(name),
  );
  for (const contract of OBJECTS) {
    test(`${contract.name} satisfies its contract ${place}, SEED=${SEED}`, async () => {
      const fixture = await ContractFixture.open(await places.newLog(place));
      let previous: string | undefined;
      fixture.beforeStep = async ({ tango, name, object }) => {
        // A case uses one object at a time. Dropping the others keeps the checkpoints cheap.
        if (previous !== undefined && previous !== name) await tango.drop(previous);
        previous = name;
        await tango.checkpoint();
        await rebased(tango, object);
      };
      try {
        for (const [i, [name, check]] of cases.entries()) {
          const draw = { seed: SEED + i, runs: isInMemory ? RUNS : 1, shrinks: false };
          await within(CASE_MS_MAX, 'its end', check(contract, fixture, draw)).catch((cause) => {
            throw new Error(`${name}: ${cause.message}`, { cause });
          });
        }
      } finally {
        await fixture.close();
      }
      expectTableEvents('restored', 'rebased');
    });
  }
}

inLongRun(contracts)('calls are linearizable despite kills and rebases', async () => {
  const reproCommand = `LONG=1 SEED=${SEED} CASE=kills node ${process.argv[1]}`;
  const options = { seed: SEED, reproCommand, clients: 3, lanes: 1, killEveryMs: 100 };
  await killStress(options, async (stress) => {
    const { tango } = stress;
    // The threads of the first round use these names.
    for (const contract of OBJECTS) await Caller.open(contract, tango, `${contract.name} 1`);
    let isOver = false;
    const round = stress.round('contracts', { operations: 80 * CONTRACTS.length });
    const writeCheckpoints = async () => {
      for (; !isOver; await sleep(CHECKPOINT_PAUSE_MS)) await tango.checkpoint();
    };
    const [{ records, digests }] = await Promise.all([
      round.finally(() => (isOver = true)),
      writeCheckpoints(),
    ]);
    assert.equal(findCallViolations(records), []);
    assert.is(new Set(digests).size, 1, 'all views are the same');
  });
  expectTableEvents('rebased');
});

contracts.run();
