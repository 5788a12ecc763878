/** The cases that every object must pass. A failing case throws an error that lists the calls involved. */

import * as fc from 'fast-check';
import type { Fields } from '../../export/class-lines.ts';
import { parseLine } from '../../export/json-lines.ts';
import type { Tango } from '../../tango.ts';
import { feedOf } from '../support/readers.ts';
import type { ContractFixture } from './contract-fixture.ts';
import {
  type Call,
  Caller,
  type Conflicts,
  expectSame,
  formatCall,
  ModelCaller,
  type ObjectContract,
} from './object-contract.ts';
import { runStep, type Step, stepsOf } from './steps.ts';
import { checkLargeValues, checkRejectsUnencodable, checkValuesRoundTrip } from './value-cases.ts';

/** Options for generating random call sequences. */
export interface RandomOptions {
  readonly seed: number;
  readonly runs: number;
  /** Whether to shrink a failing sequence. */
  readonly shrinks: boolean;
}

export type ContractCase = (
  contract: ObjectContract,
  fixture: ContractFixture,
  randomOptions: RandomOptions,
) => Promise<void>;

/** The cases, keyed by test name. */
export const CONTRACT_CASES: Readonly<Record<string, ContractCase>> = {
  'matches its model, inside and outside transactions': checkMatchesModel,
  'a view rebuilt from the log or a checkpoint matches the live view': checkReplay,
  'two views that alternate changes are equal at the same position': checkConvergence,
  'has the correct state in history at each position': checkHistory,
  'a feed reports every change, and nothing from a transaction that throws': checkFeed,
  'is listed and exported identically from the log and from a checkpoint': checkExport,
  'keeps working after an upgrade step has renamed it': checkRename,
  'conflicts exactly as its conflict table specifies': checkConflicts,
  'a transaction that throws leaves the view unchanged': checkRollback,
  'a call that changes nothing appends nothing': checkNoOpsAppendNothing,
  'values and keys survive a round trip': checkValuesRoundTrip,
  'rejects unencodable input before appending anything': checkRejectsUnencodable,
  'accepts large values, and rejects a key of 1 MB': checkLargeValues,
};

const STEPS_MAX = 12;

async function checkMatchesModel(
  contract: ObjectContract,
  fixture: ContractFixture,
  randomOptions: RandomOptions,
) {
  await forSteps(contract, randomOptions, async (steps) => {
    const caller = await fixture.openOne(contract);
    const model = await runSteps(caller, new ModelCaller(contract), steps);
    expectSame(caller.observe(), model.observe(), 'the object at the end');
  });
}

async function checkReplay(
  contract: ObjectContract,
  fixture: ContractFixture,
  randomOptions: RandomOptions,
) {
  const { tango } = fixture;
  await forSteps(
    contract,
    { ...randomOptions, runs: Math.ceil(randomOptions.runs / 3) },
    async (steps) => {
      const caller = await fixture.openOne(contract);
      const { name } = caller;
      const half = Math.ceil(steps.length / 2);
      let model = await runSteps(caller, new ModelCaller(contract), steps.slice(0, half));
      const expectLate = (how: string): Promise<void> => {
        return fixture.withLateClient(async (client) => {
          const late = await Caller.open(contract, client, name);
          expectSame(late.observe(), model.observe(), `a view that begins ${how}`);
        });
      };
      await expectLate('from the log');
      await tango.forget(await tango.checkpoint());
      await expectLate('from a checkpoint');
      model = await runSteps(caller, model, steps.slice(half));
      await expectLate('from a checkpoint and the log behind it');
      expectSame(caller.observe(), model.observe(), 'the live view');
    },
  );
}

async function checkConvergence(
  contract: ObjectContract,
  fixture: ContractFixture,
  randomOptions: RandomOptions,
) {
  await forSteps(contract, randomOptions, async (steps) => {
    const callers = await fixture.openTwo(contract);
    let model = new ModelCaller(contract);
    for (const [i, step] of steps.entries()) {
      model = await runStep(callers[i % 2], model, step);
      // Compare only after every fourth step, so that in the other steps the call itself must catch up with
      // the log.
      if (i % 4 < 3 && i < steps.length - 1) continue;
      for (const [client, caller] of callers.entries()) {
        expectSame(caller.observe(), model.observe(), `client ${client} after step ${i}`);
      }
      const unplayed = callers.map(({ tango }) =>
        fixture.appendsSince(tango.stats().views.position),
      );
      expectSame(unplayed, [0, 0], 'the appends that the views have not played');
    }
  });
}

async function checkHistory(
  contract: ObjectContract,
  fixture: ContractFixture,
  randomOptions: RandomOptions,
) {
  const { tango } = fixture;
  const { type, options } = contract;
  await forSteps(
    contract,
    { ...randomOptions, runs: Math.ceil(randomOptions.runs / 2) },
    async (steps) => {
      const caller = await fixture.openOne(contract);
      const states: [position: number, state: unknown][] = [];
      const note = (): void => {
        states.push([tango.log.tailSync(), caller.observe()]);
      };
      let model = new ModelCaller(contract);
      note();
      for (const step of steps) {
        model = await runStep(caller, model, step);
        note();
      }
      for (const [position, state] of states) {
        const past = await (await tango.at(position)).object(type, caller.name, options);
        expectSame(contract.observe(past), state, `the object at position ${position}`);
      }
    },
  );
}

async function checkFeed(
  contract: ObjectContract,
  fixture: ContractFixture,
  randomOptions: RandomOptions,
) {
  await forSteps(
    contract,
    { ...randomOptions, runs: Math.ceil(randomOptions.runs / 3) },
    async (steps) => {
      const [caller, other] = await fixture.openTwo(contract);
      let model = new ModelCaller(contract);
      for (const step of steps) {
        const [before, from] = [model.copy(), await caller.tango.sync()];
        model = await runStep(caller, model, step);
        const operations = await feedOf(caller.tango, caller.name, from);
        expectSame(
          await feedOf(other.tango, other.name, from),
          operations,
          'the feed of the other client',
        );
        if (!model.hasSameState(before))
          expectSame(operations.length > 0, true, 'whether the feed reports a change');
        if (step.how.startsWith('transact') && step.end === 'throws')
          expectSame(operations, [], 'the feed');
      }
    },
  );
}

/** Importing the exported lines is tested in cli/store-tools/contracts.test.ts. */
async function checkExport(
  contract: ObjectContract,
  fixture: ContractFixture,
  randomOptions: RandomOptions,
) {
  const { tango, other } = fixture;
  await forSteps(
    contract,
    { ...randomOptions, runs: Math.ceil(randomOptions.runs / 8) },
    async (steps) => {
      const [caller] = await fixture.openTwo(contract);
      const { name } = caller;
      const listed = async (client: Tango) =>
        (await client.objects()).find(({ object }) => object === name);
      await runSteps(caller, new ModelCaller(contract), steps);
      const info = await listed(tango);
      // Locks are not listed as separate objects.
      expectSame(
        info?.class,
        contract.type.keeper ? undefined : contract.type.typeName,
        'its class',
      );
      if (info === undefined) return;
      const lines = await exportOf(tango, [name]);
      await tango.forget(await tango.checkpoint());
      const { bytes = 0, elements } = (await listed(other)) ?? {};
      expectSame([bytes > 0, elements], [true, info.elements], 'its size after a checkpoint');
      // An application's class is exported as bytes: its changes before the checkpoint, and its state
      // afterwards.
      if (!('state' in lines[0])) expectSame(await exportOf(other, [name]), lines, 'its lines');
    },
  );
}

async function checkRename(
  contract: ObjectContract,
  fixture: ContractFixture,
  randomOptions: RandomOptions,
) {
  // Locks cannot be renamed.
  if (contract.type.keeper !== undefined) return;
  const runs = Math.ceil(randomOptions.runs / 8);
  await forSteps(contract, { ...randomOptions, runs }, async (steps) => {
    const [caller, other] = await fixture.openTwo(contract);
    const name = fixture.newName(contract);
    const half = Math.ceil(steps.length / 2);
    let model = await runSteps(caller, new ModelCaller(contract), steps.slice(0, half));
    // If both clients ran the step, the second rename would fail.
    await fixture.upgrade((tango) => tango.rename(caller.name, name));
    model = await runSteps(other, model, steps.slice(half));
    await fixture.withLateClient(async (client) => {
      const late = await Caller.open(contract, client, name);
      expectSame(late.observe(), model.observe(), 'a view that is opened under the new name');
    });
    await fixture.tango.sync();
    expectSame(caller.observe(), model.observe(), 'a view that was open before the rename');
  });
}

/** Returns the exported lines, except the first and the last. */
export async function exportOf(tango: Tango, objects?: string[]): Promise<Fields[]> {
  const lines: Fields[] = [];
  for await (const line of tango.export(objects && { objects })) lines.push(parseLine(line));
  return lines.slice(1, -1);
}

async function checkRollback(
  contract: ObjectContract,
  fixture: ContractFixture,
  randomOptions: RandomOptions,
) {
  const { log } = fixture.tango;
  await forSteps(contract, randomOptions, async ([last, ...steps]) => {
    const caller = await fixture.openOne(contract);
    const model = await runSteps(caller, new ModelCaller(contract), steps);
    // The hook may append entries, so it must run BEFORE the tail is read.
    await caller.beforeStep?.(caller);
    caller.beforeStep = undefined;
    const tail = log.tailSync();
    for (const how of ['transact', 'transactSync'] as const) {
      await runStep(caller, model, { ...last, how, end: 'throws' });
      expectSame(caller.observe(), model.observe(), 'the object, after a transaction has thrown');
    }
    expectSame(fixture.appendsSince(tail), 0, 'the appends of a transaction that has thrown');
    for (const one of last.calls) {
      expectSame(caller.callSync(one), model.call(one), 'a call, after a transaction has thrown');
    }
  });
}

async function checkNoOpsAppendNothing(
  contract: ObjectContract,
  fixture: ContractFixture,
  randomOptions: RandomOptions,
) {
  const { log } = fixture.tango;
  await forSteps(contract, randomOptions, async (steps) => {
    // Alternate between the clients, so that a call may depend on a change that the other client made.
    const callers = await fixture.openTwo(contract);
    const model = new ModelCaller(contract);
    for (const [i, { how, calls }] of steps.entries()) {
      const caller = callers[i % 2];
      for (const one of calls.filter((each) => !caller.isComposed(each))) {
        const [before, tail] = [model.copy(), log.tailSync()];
        const result = await caller.callAlone(one, how);
        expectSame(result, model.call(one), `what ${formatCall(one)} gives`);
        const isChange = !model.hasSameState(before) || contract.sets?.(one, result) === true;
        expectSame(
          fixture.appendsSince(tail),
          isChange ? 1 : 0,
          `the entries that ${formatCall(one)} appends, ${how}`,
        );
      }
    }
  });
}

async function runSteps<O extends object>(
  caller: Caller<O>,
  model: ModelCaller,
  steps: readonly Step[],
): Promise<ModelCaller> {
  for (const step of steps) model = await runStep(caller, model, step);
  return model;
}

async function forSteps(
  contract: ObjectContract,
  { seed, runs, shrinks }: RandomOptions,
  check: (steps: readonly Step[]) => Promise<void>,
): Promise<void> {
  const property = fc.property(stepsOf(contract.calls, STEPS_MAX), check);
  const plugins = [fc.defaultReporter({ includeErrorInReport: true })];
  const options = { seed, numRuns: runs, endOnFailure: !shrinks, noDefaultPlugins: true };
  await fc.assert(property, { ...options, plugins });
}

/**
 * Checks a contract's conflict table. Each cell pairs a call in a transaction with a concurrent call by
 * another client.
 */

interface Pair {
  readonly given: readonly Call[];
  readonly inBody: Call;
  readonly meanwhile: Call;
  readonly conflicts: boolean;
}

async function checkConflicts(contract: ObjectContract, fixture: ContractFixture): Promise<void> {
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
