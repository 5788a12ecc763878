/**
 * Runs random calls, standalone and in transactions, on an object and its model, and compares the results.
 */
import * as fc from 'fast-check';
import {
  type Call,
  type Caller,
  type CallStyle,
  expectSame,
  formatCall,
  type ModelCaller,
} from './object-contract.ts';

export interface Step {
  readonly how: CallStyle;
  readonly calls: readonly Call[];
  /** In a transaction, the calls from this index onwards run in a nested transaction. */
  readonly nestedFrom: number;
  readonly end: 'returns' | 'nested throws' | 'throws';
}

const CALLS_PER_STEP_MAX = 5;
const ABANDONED = new Error('the transaction function throws');

export function stepsOf(calls: fc.Arbitrary<Call>, maxLength: number): fc.Arbitrary<Step[]> {
  const step = fc.record<Step>(
    {
      how: fc.constantFrom('sync', 'promise', 'turn', 'transact', 'transactSync'),
      calls: fc.array(calls, { minLength: 1, maxLength: CALLS_PER_STEP_MAX }),
      nestedFrom: fc.nat({ max: CALLS_PER_STEP_MAX }),
      end: fc.constantFrom('returns', 'returns', 'nested throws', 'throws'),
    },
    { noNullPrototype: true },
  );
  return fc.array(step, { minLength: 1, maxLength, size: 'max' });
}

/** Runs a step and resolves to the updated model. Throws if a call's result differs from the model's. */
export async function runStep<O extends object>(
  caller: Caller<O>,
  model: ModelCaller,
  step: Step,
): Promise<ModelCaller> {
  const { how, calls } = step;
  await caller.beforeStep?.(caller);
  if (how === 'transact' || how === 'transactSync') return await transact(caller, model, step);
  if (how === 'turn') {
    // Run only the changes, because a read would not see the changes that are still in flight.
    const changes = calls.filter((one) => caller.isPlainChange(one));
    const results = await Promise.all(changes.map((one) => caller.call(one)));
    for (const [i, one] of changes.entries()) expectResult(one, results[i], model);
    return model;
  }
  for (const one of calls) {
    const result = how === 'sync' ? caller.callSync(one) : await caller.call(one);
    expectResult(one, result, model);
  }
  return model;
}

async function transact<O extends object>(
  caller: Caller<O>,
  model: ModelCaller,
  step: Step,
): Promise<ModelCaller> {
  const { tango } = caller;
  const { end } = step;
  let after = model;
  const body = (): void => {
    after = runInTransaction(caller, model, step);
    if (end === 'throws') throw ABANDONED;
  };
  try {
    if (step.how === 'transact') await tango.transact(body);
    else tango.transactSync(body);
  } catch (error) {
    if (error !== ABANDONED) throw error;
  }
  return end === 'throws' ? model : after;
}

/**
 * Runs the transaction function, comparing object and model after each call. Returns the model as it is if
 * the transaction commits.
 */
function runInTransaction<O extends object>(
  caller: Caller<O>,
  model: ModelCaller,
  { calls, nestedFrom, end }: Step,
): ModelCaller {
  const outer = model.copy();
  for (const one of calls.slice(0, nestedFrom)) callInTransaction(caller, outer, one);
  const inner = outer.copy();
  try {
    caller.tango.transactSync(() => {
      for (const one of calls.slice(nestedFrom)) callInTransaction(caller, inner, one);
      if (end === 'nested throws') throw ABANDONED;
    });
  } catch (error) {
    if (error !== ABANDONED) throw error;
    expectSame(caller.observe(), outer.observe(), 'the transaction, after a nested one has thrown');
    return outer;
  }
  return inner;
}

function callInTransaction<O extends object>(
  caller: Caller<O>,
  model: ModelCaller,
  one: Call,
): void {
  expectResult(one, caller.callSync(one), model);
  expectSame(caller.observe(), model.observe(), `the transaction, after ${formatCall(one)}`);
}

function expectResult(one: Call, result: unknown, model: ModelCaller): void {
  expectSame(result, model.call(one), `what ${formatCall(one)} gives`);
}
