/**
 * Checks a contract's conflict table. Each cell pairs a call in a transaction with a concurrent call by
 * another client.
 */
import type { ContractFixture } from './contract-fixture.ts';
import {
  type Call,
  type Conflicts,
  expectSame,
  formatCall,
  ModelCaller,
  type ObjectContract,
} from './object-contract.ts';

interface Pair {
  readonly given: readonly Call[];
  readonly inBody: Call;
  readonly meanwhile: Call;
  readonly conflicts: boolean;
}

export async function checkConflicts(
  contract: ObjectContract,
  fixture: ContractFixture,
): Promise<void> {
  const wrong: string[] = [];
  for (const pair of contract.conflicts.flatMap(pairsOf)) {
    const found = await tryPair(contract, fixture, pair);
    if (found !== undefined) wrong.push(found);
  }
  if (wrong.length > 0) throw new Error(wrong.join('\n'));
}

/** Resolves to a message if the transaction needed an unexpected number of attempts. */
async function tryPair(
  contract: ObjectContract,
  fixture: ContractFixture,
  { given, inBody, meanwhile, conflicts }: Pair,
): Promise<string | undefined> {
  const { tango } = fixture;
  const [one, two] = await fixture.openTwo(contract);
  const model = new ModelCaller(contract);
  for (const before of given)
    expectSame(one.callSync(before), model.call(before), formatCall(before));
  await one.beforeStep?.(one);
  let runs = 0;
  const result = tango.transactSync(() => {
    const found = one.callSync(inBody);
    if (++runs === 1) two.callSync(meanwhile);
    // A transaction without changes never conflicts.
    fixture.commitCounter.addSync(1);
    return found;
  });
  const words = `${formatCall(inBody)} with ${formatCall(meanwhile)} meanwhile`;
  const expected = conflicts ? 2 : 1;
  if (runs !== expected) {
    const before = given.map(formatCall).join(', ');
    return `after ${before}: ${words}: attempts=${runs}, expected=${expected}`;
  }
  // With or without a conflict, the result is as if the transaction had run at its commit point.
  model.call(meanwhile);
  expectSame(result, model.call(inBody), `what is given by ${words}`);
  expectSame(one.observe(), model.observe(), `the object after ${words}`);
  expectSame(two.observe(), model.observe(), `the other view after ${words}`);
  return undefined;
}

function pairsOf({ given, meanwhile, inBody }: Conflicts): Pair[] {
  return inBody.flatMap(([one, marks]) => {
    const marked = [...marks];
    if (marked.length !== meanwhile.length || !/^[x.]*$/.test(marks)) {
      throw new Error(`${formatCall(one)}: expected x or . for each call in meanwhile: ${marks}`);
    }
    return meanwhile.map((other, i): Pair => {
      return { given, inBody: one, meanwhile: other, conflicts: marked[i] === 'x' };
    });
  });
}
