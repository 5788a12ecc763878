/** Each history that must be accepted is paired with a similar history that must be rejected. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { IS_LONG } from '../../../shared-memory/testing/amounts.ts';
import { checkLinearizability, type LinearizabilityViolation } from './linearizability.ts';
import { counterModel, mapModel, queueModel, registerModel } from './models.ts';
import type { Model, Operation } from './operation.ts';

const linearizability = suite('linearizability');

/** An operation's input, output, call time and return time. Without a return time, it never returned. */
type Row<Input> = readonly [input: Input, output: unknown, call: number, end?: number];

function historyOf<Input>(lines: readonly Row<Input>[]): Operation<Input>[] {
  return lines.map(([input, output, call, end = Infinity], client) => {
    return { input, output, call, return: end, client };
  });
}

function accepts<S, I>(model: Model<S, I>, ...lines: Row<I>[]): void {
  const result = checkLinearizability(model, historyOf(lines));
  assert.is(result.verdict, 'ok', result.explanation);
}

function rejects<S, I>(
  model: Model<S, I>,
  ...lines: Row<I>[]
): LinearizabilityViolation<I, unknown> {
  const result = checkLinearizability(model, historyOf(lines));
  assert.is(result.verdict, 'violation', result.explanation);
  return result as LinearizabilityViolation<I, unknown>;
}

const get = { type: 'get' } as const;
const set = (value: unknown) => ({ type: 'set', value }) as const;
const swap = (expected: unknown, value: unknown) => {
  return { type: 'compareAndSet', expected, value } as const;
};
const add = (n: number) => ({ type: 'add', n }) as const;
const enqueue = (value: unknown) => ({ type: 'enqueue', value }) as const;
const dequeue = { type: 'dequeue' } as const;

linearizability('accepts an empty history', () => {
  accepts(registerModel());
});

linearizability('rejects a stale read unless it overlaps the write', () => {
  accepts(registerModel(0), [set(1), undefined, 0, 10], [get, 0, 5, 20]);
  rejects(registerModel(0), [set(1), undefined, 0, 10], [get, 0, 11, 20]);
});

linearizability('treats a return and a call at the same time as concurrent', () => {
  accepts(registerModel(0), [set(1), undefined, 0, 10], [get, 0, 10, 20]);
  accepts(registerModel(0), [get, 0, 10, 20], [set(1), undefined, 0, 10]);
  accepts(registerModel(0), [get, 1, 5, 5], [set(1), undefined, 5, 5]);
});

linearizability('rejects non-monotonic reads, but accepts concurrent reads in either order', () => {
  const write = [set(1), undefined, 0, 100] as const;
  accepts(registerModel(0), write, [get, 1, 10, 30], [get, 0, 20, 40]);
  rejects(registerModel(0), write, [get, 1, 10, 20], [get, 0, 30, 40]);
});

linearizability('rejects a read of a value that is written later or never', () => {
  accepts(registerModel(), [get, 'a', 0, 10], [set('a'), undefined, 10, 20]);
  rejects(registerModel(), [get, 'a', 0, 10], [set('a'), undefined, 11, 20]);
  rejects(registerModel(), [get, 'b', 0, 10], [set('a'), undefined, 5, 20]);
});

linearizability('rejects two successful compareAndSet calls with the same expected value', () => {
  accepts(registerModel(0), [swap(0, 1), true, 0, 10], [swap(0, 2), false, 0, 10]);
  rejects(registerModel(0), [swap(0, 1), true, 0, 10], [swap(0, 2), true, 0, 10]);
  rejects(registerModel(0), [swap(0, 1), false, 0, 10], [swap(0, 2), false, 0, 10]);
  accepts(registerModel({ a: [1] }), [swap({ a: [1] }, 1), true, 0, 1], [get, 1, 2, 3]);
});

linearizability('rejects a lost counter update', () => {
  accepts(counterModel(), [add(1), 1, 0, 10], [add(2), 3, 0, 10], [get, 3, 11, 12]);
  accepts(counterModel(), [add(1), 3, 0, 10], [add(2), 2, 0, 10], [get, 3, 11, 12]);
  rejects(counterModel(), [add(1), 1, 0, 10], [add(2), 2, 0, 10]);
  rejects(counterModel(), [add(1), 1, 0, 10], [add(2), 3, 0, 10], [get, 1, 11, 12]);
  rejects(counterModel(), [add(1), 3, 0, 10], [add(2), 2, 11, 12]);
});

linearizability(
  'lets an operation that never returned take effect late, early or not at all',
  () => {
    const pending = [set(1), undefined, 10] as const;
    accepts(registerModel(0), pending, [get, 0, 20, 30]);
    accepts(registerModel(0), pending, [get, 1, 20, 30]);
    accepts(registerModel(0), pending, [get, 0, 20, 30], [get, 1, 40, 50]);
    rejects(registerModel(0), pending, [get, 1, 20, 30], [get, 0, 40, 50]);
    rejects(registerModel(0), pending, [get, 1, 0, 9]);
    accepts(registerModel(0), pending, [get, 1, 0, 10]);
    rejects(
      registerModel(0),
      pending,
      [set(2), undefined, 20, 30],
      [get, 1, 40, 50],
      [get, 2, 60, 70],
    );
  },
);

linearizability('lets an operation that never returned take effect at most once', () => {
  const pending = [add(1), undefined, 0] as const;
  accepts(counterModel(), pending, [get, 1, 20, 30], [get, 1, 40, 50]);
  accepts(counterModel(), pending, pending, [get, 1, 20, 30], [get, 2, 40, 50]);
  rejects(counterModel(), pending, [get, 1, 20, 30], [get, 2, 40, 50]);
  accepts(counterModel(), pending, [add(5), 6, 0, 9]);
  accepts(counterModel(), pending, [add(5), 5, 0, 9]);
});

linearizability('backtracks to reorder operations that never returned', () => {
  const first = [swap(0, 1), undefined, 0] as const;
  const second = [swap(1, 2), undefined, 0] as const;
  const third = [swap(0, 2), undefined, 0] as const;
  accepts(registerModel(0), third, first, second, [get, 1, 5, 6], [get, 2, 7, 8]);
  rejects(registerModel(0), third, first, second, [get, 2, 5, 6], [get, 1, 7, 8]);
});

linearizability('rejects lost, duplicated and reordered queue items', () => {
  const both = [
    [enqueue('a'), undefined, 0, 10],
    [enqueue('b'), undefined, 20, 30],
  ] as const;
  accepts(queueModel(), ...both, [dequeue, 'a', 40, 50], [dequeue, 'b', 60, 70]);
  accepts(queueModel(), ...both, [dequeue, 'b', 40, 60], [dequeue, 'a', 50, 70]);
  accepts(queueModel(), ...both, [dequeue, undefined, 0, 5], [dequeue, 'a', 40, 50]);
  rejects(queueModel(), ...both, [dequeue, 'a', 40, 50], [dequeue, undefined, 60, 70]);
  rejects(queueModel(), ...both, [dequeue, 'a', 40, 50], [dequeue, 'a', 60, 70]);
  rejects(queueModel(), ...both, [dequeue, 'b', 40, 50], [dequeue, 'a', 60, 70]);
  rejects(queueModel(), ...both, [dequeue, 'c', 40, 50]);
  const pending = [dequeue, undefined, 35] as const;
  accepts(queueModel(), ...both, pending, [dequeue, 'b', 40, 50]);
  rejects(queueModel(), ...both, pending, [dequeue, 'b', 40, 50], [dequeue, 'a', 60, 70]);
});

linearizability('checks each map key separately and reports the failing key', () => {
  const a = { key: 'a' };
  const b = { key: 'b' };
  const good = [
    [{ type: 'setIfAbsent', ...a, value: 1 }, true, 0, 10],
    [{ type: 'setIfAbsent', ...a, value: 2 }, false, 0, 10],
    [{ type: 'has', ...a }, true, 11, 12],
    [{ type: 'get', ...a }, 1, 11, 12],
    [{ type: 'get', ...b }, undefined, 11, 12],
    [{ type: 'set', ...b, value: undefined }, undefined, 20, 30],
    [{ type: 'has', ...b }, true, 31, 32],
    [{ type: 'delete', ...b }, true, 33, 34],
  ] as const;
  accepts(mapModel(), ...good, [{ type: 'delete', ...b }, false, 35, 36]);
  accepts(mapModel(), ...good, [{ type: 'has', ...b }, false, 35, 36]);
  const violation = rejects(mapModel(), ...good, [{ type: 'delete', ...b }, true, 35, 36]);
  assert.is(violation.partition, 'b');
  assert.is(violation.partitions, 2);
  rejects(mapModel(), ...good, [{ type: 'setIfAbsent', ...a, value: 3 }, true, 35, 36]);
  rejects(mapModel(), ...good, [{ type: 'get', ...a }, 2, 35, 36]);
});

linearizability('distinguishes keys that have the same string form', () => {
  const lines = [
    [{ type: 'set', key: 1, value: 'number' }, undefined, 0, 1],
    [{ type: 'set', key: '1', value: 'text' }, undefined, 2, 3],
    [{ type: 'get', key: 1 }, 'number', 4, 5],
    [{ type: 'get', key: { of: [1] } }, undefined, 4, 5],
  ] as const;
  accepts(mapModel(), ...lines);
  rejects(mapModel(), ...lines, [{ type: 'get', key: '1' }, 'number', 4, 5]);
});

linearizability(
  'explains a violation with the longest valid order and the operations that cannot follow it',
  () => {
    const violation = rejects(
      registerModel(0),
      [set(1), undefined, 0, 10],
      [set(2), undefined, 20, 30],
      [get, 1, 40, 50],
      [get, 3, 41, 60],
      [get, 1, 70, 80],
    );
    assert.equal(
      violation.prefix.map((operation) => operation.client),
      [0, 1],
    );
    assert.equal(
      violation.misfits.map(({ operation, expected }) => [operation.client, expected]),
      [
        [2, 2],
        [3, 2],
      ],
    );
    assert.is(
      violation.explanation,
      `not linearizable: no order of the operations explains their results.
The longest that does has 2 of the 5 that returned:
  0: set(1) gave undefined, from 0 to 10
  1: set(2) gave undefined, from 20 to 30
There the state is 2, and one of these had to be next; none can:
  2: get() gave 1, from 40 to 50; it would give 2 here
  3: get() gave 3, from 41 to 60; it would give 2 here`,
    );
  },
);

linearizability('reports the longest valid order rather than the first dead end', () => {
  const violation = rejects(
    registerModel(0),
    [set(1), undefined, 0, 10],
    [set(2), undefined, 0, 10],
    [get, 1, 11, 12],
    [get, 9, 13, 14],
  );
  assert.equal(
    violation.prefix.map((operation) => operation.client),
    [1, 0, 2],
  );
  assert.equal(
    violation.misfits.map((one) => one.operation.client),
    [3],
  );
});

linearizability('returns unknown when the step budget is exhausted', () => {
  const lines: Row<ReturnType<typeof add>>[] = [];
  for (let i = 0; i < 14; i++) lines.push([add(2 ** i), 2 ** i, 0, 100]);
  const history = historyOf(lines);
  const result = checkLinearizability(counterModel(), history, { stepsMax: 10 });
  assert.is(result.verdict, 'unknown');
  assert.match(result.explanation, /unknown: gave up after 10 steps \(stepsMax=10/);
  assert.is(checkLinearizability(counterModel(), history).verdict, 'violation');
});

linearizability('returns unknown and names the partition that exceeded its budget', () => {
  const hard = Array.from({ length: 30 }, (_, i): Row<object> => {
    return [{ type: 'setIfAbsent', key: 'hard', value: i }, i === 29, 0, 100];
  });
  const easy: Row<object> = [{ type: 'get', key: 'easy' }, undefined, 0, 1];
  const check = (lines: Row<object>[], stepsMax: number) => {
    return checkLinearizability(mapModel() as Model<unknown, object>, historyOf(lines), {
      stepsMax,
    });
  };
  const result = check([...hard, easy], 20);
  assert.is(result.verdict, 'unknown');
  assert.is('partition' in result && result.partition, 'hard');
  assert.is(check([...hard, easy], 1000).verdict, 'ok');
  const wrong: Row<object> = [{ type: 'get', key: 'easy' }, 1, 0, 1];
  assert.is(check([...hard, wrong], 20).verdict, 'violation');
});

linearizability('prunes equivalent orders of many concurrent operations', () => {
  const sets = IS_LONG ? 18 : 15;
  const lines: Row<ReturnType<typeof set> | typeof get>[] = [];
  for (let i = 0; i < sets; i++) lines.push([set(1), undefined, 0, 100]);
  const history = historyOf([...lines, [get, 2, 101, 102]]);
  // These operations have 2^sets subsets, but sets! orders.
  const result = checkLinearizability(registerModel(0), history, { stepsMax: sets * 2 ** sets });
  assert.is(result.verdict, 'violation');
});

linearizability('accepts timestamps from process.hrtime.bigint()', () => {
  const start = 2n ** 60n;
  const write = { input: set(1), output: undefined, call: start, return: start + 1n };
  const early = { input: get, output: 0, call: start + 1n, return: start + 5n };
  const late = { ...early, call: start + 2n };
  assert.is(checkLinearizability(registerModel(0), [write, early]).verdict, 'ok');
  assert.is(checkLinearizability(registerModel(0), [write, late]).verdict, 'violation');
});

linearizability('compares outputs with the accepts function of the model', () => {
  const near: Model<number, { readonly type: 'get' }, number> = {
    init: () => 10,
    step: (state) => ({ state, output: state }),
    key: String,
    accepts: (expected, output) => Math.abs(expected - output) <= 1,
  };
  const at = { input: get, call: 0, return: 1 };
  assert.is(checkLinearizability(near, [{ ...at, output: 11 }]).verdict, 'ok');
  assert.is(checkLinearizability(near, [{ ...at, output: 12 }]).verdict, 'violation');
});

linearizability('rejects malformed histories and invalid budgets', () => {
  const check = (call: number, end: number, stepsMax = 1) => {
    const history = [{ input: get, output: 0, call, return: end }];
    return () => checkLinearizability(registerModel(0), history, { stepsMax });
  };
  const invalid = (error: { code?: string }) => error.code === 'ERR_INVALID_ARGUMENT';
  assert.not.throws(check(1, 1));
  assert.throws(check(2, 1), invalid);
  assert.throws(check(Number.NaN, 1), invalid);
  assert.throws(check(0, Number.NaN), invalid);
  assert.throws(check(0, 1, 0), invalid);
  assert.throws(check(0, 1, Number.NaN), invalid);
});

linearizability.run();
