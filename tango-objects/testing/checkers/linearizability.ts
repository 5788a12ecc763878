/**
 * Checks linearizability (Herlihy and Wing 1990): whether some sequential order of the operations respects
 * real time and produces the recorded outputs. For example:
 *
 *   const result = checkLinearizability(registerModel(), [
 *     { client: 'a', input: { type: 'set', value: 1 }, call: 0, return: 10 },
 *     { client: 'b', input: { type: 'get' }, output: undefined, call: 20, return: 30 },
 *   ]);
 *   result.verdict; // 'violation'
 *   result.explanation; // … get() gave undefined, from 20 to 30; it would give 1 here …
 */
import { TangoError } from '../../../common/tango-error.ts';
import { LinearizationSearch, type Placed, type SearchResult } from './linearization-search.ts';
import type { Model, Operation } from './operation.ts';
import { formatValue, valueKey } from './value-key.ts';

export interface LinearizabilityOptions {
  /** The maximum number of model steps for all partitions together. The default is 4,000,000. */
  readonly stepsMax?: number;
}

interface Checked {
  /** A human-readable description of the verdict. */
  readonly explanation: string;
  readonly operations: number;
  readonly partitions: number;
  /** The number of model steps used. */
  readonly steps: number;
}

/** A candidate for the next operation whose output does not match the model. */
export interface Mismatch<Input, Output> {
  readonly operation: Operation<Input, Output>;
  /** The model's output at that point. */
  readonly expected: Output;
}

export interface LinearizabilityViolation<Input, Output> extends Checked {
  readonly verdict: 'violation';
  /** The failing partition, or undefined if the model has no partitions. */
  readonly partition: unknown;
  /** The longest valid order found in the partition. */
  readonly prefix: readonly Operation<Input, Output>[];
  /** The candidates to follow the prefix, none of which is valid. */
  readonly misfits: readonly Mismatch<Input, Output>[];
}

/** An inconclusive result: the budget was too small for the partition, or the test has too many clients. */
export interface LinearizabilityUnknown extends Checked {
  readonly verdict: 'unknown';
  readonly partition: unknown;
}

export type LinearizabilityResult<Input, Output = unknown> =
  | (Checked & { readonly verdict: 'ok' })
  | LinearizabilityViolation<Input, Output>
  | LinearizabilityUnknown;

const STEPS_MAX = 4_000_000;
const PREFIX_SHOWN_MAX = 10;
const MISMATCHES_SHOWN_MAX = 20;

interface Partition<Input, Output> {
  readonly name: unknown;
  readonly operations: Operation<Input, Output>[];
}

/**
 * Checks a history synchronously. The check is fast if few operations are concurrent and partitions are
 * short. The verdict is 'violation' if any partition has a violation, and otherwise 'unknown' if any
 * partition exhausted its budget.
 *
 * @throws ERR_INVALID_ARGUMENT if an operation returns before its call, or if the budget is less than 1.
 */
export function checkLinearizability<State, Input, Output>(
  model: Model<State, Input, Output>,
  history: readonly Operation<Input, Output>[],
  { stepsMax = STEPS_MAX }: LinearizabilityOptions = {},
): LinearizabilityResult<Input, Output> {
  if (!(stepsMax >= 1)) {
    const text = `expected a number of at least 1: stepsMax=${String(stepsMax)}`;
    throw new TangoError('ERR_INVALID_ARGUMENT', text);
  }
  const partitions = partitionsOf(model, history);
  const size = { operations: history.length, partitions: partitions.length };
  let steps = 0;
  let unknown: { readonly partition: Partition<Input, Output>; readonly text: string } | undefined;
  // Each partition gets an equal share of the remaining budget. Short partitions go first and leave most of
  // theirs.
  for (const [i, partition] of partitions.entries()) {
    const share = Math.floor((stepsMax - steps) / (partitions.length - i));
    const found = new LinearizationSearch(model, partition.operations).run(share);
    steps += found.steps;
    if (found.verdict === 'violation') {
      const misfits = found.candidates.map((operation) => {
        const state = found.last === undefined ? model.init() : found.last.state;
        return { operation, expected: model.step(state, operation.input).output };
      });
      const prefix = orderOf(found.last);
      const explanation = explain(model, partition, found, prefix, misfits);
      const { name } = partition;
      return {
        verdict: 'violation',
        ...size,
        steps,
        partition: name,
        prefix,
        misfits,
        explanation,
      };
    }
    if (found.verdict === 'unknown') {
      unknown ??= { partition, text: explainUnknown(partition, found, stepsMax) };
    }
  }
  if (unknown !== undefined) {
    const { partition, text } = unknown;
    return { verdict: 'unknown', ...size, steps, partition: partition.name, explanation: text };
  }
  const explanation = `linearizable: operations=${size.operations}, partitions=${size.partitions}`;
  return { verdict: 'ok', ...size, steps, explanation };
}

function partitionsOf<State, Input, Output>(
  model: Model<State, Input, Output>,
  history: readonly Operation<Input, Output>[],
): Partition<Input, Output>[] {
  const partitions = new Map<string, Partition<Input, Output>>();
  for (const operation of history) {
    const name = model.partition?.(operation.input);
    const key = valueKey(name);
    const partition = partitions.get(key);
    if (partition === undefined) partitions.set(key, { name, operations: [operation] });
    else partition.operations.push(operation);
  }
  return [...partitions.values()].sort((a, b) => a.operations.length - b.operations.length);
}

function orderOf<State, Input, Output>(
  last: Placed<State, Input, Output> | undefined,
): Operation<Input, Output>[] {
  const order: Operation<Input, Output>[] = [];
  for (let at = last; at !== undefined; at = at.before) order.push(at.operation);
  return order.reverse();
}

function explain<State, Input, Output>(
  model: Model<State, Input, Output>,
  partition: Partition<Input, Output>,
  { last }: SearchResult<State, Input, Output>,
  prefix: readonly Operation<Input, Output>[],
  misfits: readonly Mismatch<Input, Output>[],
): string {
  const returned = partition.operations.filter((one) => one.return !== Infinity).length;
  const pending = partition.operations.length - returned;
  const skipped = prefix.length - PREFIX_SHOWN_MAX;
  const state = last === undefined ? model.init() : last.state;
  return [
    `not linearizable${nameOf(partition)}: no order of the operations explains their results.`,
    `The longest that does has ${last?.returned ?? 0} of the ${returned} that returned:`,
    ...(skipped > 0 ? [`  … ${skipped} before these`] : []),
    ...prefix.slice(-PREFIX_SHOWN_MAX).map((operation) => `  ${formatOperation(model, operation)}`),
    `There the state is ${formatValue(state)}, and one of these had to be next; none can:`,
    ...misfits.slice(0, MISMATCHES_SHOWN_MAX).map(({ operation, expected }) => {
      return `  ${formatOperation(model, operation)}; it would give ${formatValue(expected)} here`;
    }),
    ...(misfits.length > MISMATCHES_SHOWN_MAX ? [`  … of ${misfits.length}`] : []),
    ...(pending > 0 ? [`Operations that never returned do not help; there are ${pending}.`] : []),
  ].join('\n');
}

function explainUnknown<State, Input, Output>(
  partition: Partition<Input, Output>,
  { steps, last }: SearchResult<State, Input, Output>,
  stepsMax: number,
): string {
  const { length } = partition.operations;
  const reached = `an order of ${last?.returned ?? 0} of ${length} operations was reached`;
  return [
    `unknown${nameOf(partition)}: gave up after ${steps} steps (stepsMax=${stepsMax} for all`,
    `partitions); ${reached}. Fewer concurrent clients or fewer operations for each partition help.`,
  ].join('\n');
}

function nameOf({ name }: Partition<unknown, unknown>): string {
  return name === undefined ? '' : ` in partition ${formatValue(name)}`;
}

function formatOperation<State, Input, Output>(
  model: Model<State, Input, Output>,
  operation: Operation<Input, Output>,
): string {
  const { client, input, output, call, return: end } = operation;
  const who = client === undefined ? '' : `${client}: `;
  const what = model.describe?.(input) ?? formatValue(input);
  if (end === Infinity) return `${who}${what}, called at ${call}, never returned`;
  return `${who}${what} gave ${formatValue(output)}, from ${call} to ${end}`;
}
