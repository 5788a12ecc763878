/** Builds the contract suite for one object. Usage: `contractSuite(bankContract).run()`. */
import { suite, type Test } from 'uvu';
import { amount, IS_LONG, SAMPLE_SEED, SEED } from '../../../shared-memory/testing/amounts.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import { withCaseFilter } from '../support/case-filter.ts';
import { CONTRACT_CASES } from './contract-cases.ts';
import { ContractFixture } from './contract-fixture.ts';
import type { ObjectContract } from './object-contract.ts';

/** The number of random sequences for each randomized case. */
const RUNS = amount('RUNS', { short: 2, long: 8 });
const CASE_MS_MAX = 60_000 + 1000 * RUNS;
/** The variables that repeat a case. LONG and SAMPLE_SEED select the link of the second client. */
const VARIABLES = `${IS_LONG ? 'LONG=1 ' : ''}SAMPLE_SEED=${SAMPLE_SEED} SEED=${SEED} RUNS=${RUNS}`;

export function contractSuite(contract: ObjectContract): Test {
  const cases = withCaseFilter(suite(contract.name));
  let fixture: ContractFixture;
  cases.before(async () => {
    fixture = await ContractFixture.open();
  });
  cases.after(() => fixture.close());
  for (const [name, check] of Object.entries(CONTRACT_CASES)) {
    cases(`${contract.name}: ${name}`, async () => {
      const draw = { seed: SEED, runs: RUNS, shrinks: true };
      try {
        await within(CASE_MS_MAX, name, check(contract, fixture, draw));
      } catch (error) {
        const again = `${VARIABLES} CASE='${contract.name}: ${name}' node ${process.argv[1]}`;
        const text = error instanceof Error ? error.message : String(error);
        throw new Error(`again with: ${again}\n${text}`, { cause: error });
      }
    });
  }
  return cases;
}
