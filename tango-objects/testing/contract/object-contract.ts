/**
 * Describes an object for the suite that every replicated object must pass: its calls, a sequential model,
 * and a table of which calls conflict. See register-contract.ts for a short example and bank-contract.ts
 * for an application-defined object.
 */
import { inspect } from 'node:util';
import { serialize } from 'node:v8';
import * as fc from 'fast-check';
import { TangoError } from '../../../common/tango-error.ts';
import type { ObjectType } from '../../../runtime/objects/base/object-type.ts';
import { isDeepEqual } from '../../base/same-value.ts';
import type { Tango } from '../../tango.ts';
import type { Model } from '../checkers/operation.ts';

/**
 * A method name with its arguments, or a property name alone. A call is a change if the method has a `Sync`
 * variant, and a read otherwise.
 */
export type Call = readonly [method: string, ...args: unknown[]];

/** How calls are made. `turn` starts all of them asynchronously in one event-loop tick. */
export type CallStyle = 'sync' | 'promise' | 'turn' | 'transact' | 'transactSync';

/**
 * A conflict table. Starting from the `given` state, every pair of `inBody` and `meanwhile` calls is
 * tested.
 */
export interface Conflicts {
  /** The calls that set up the initial state. */
  readonly given: readonly Call[];
  /** The changes that another client makes while the transaction is in progress. */
  readonly meanwhile: readonly Call[];
  /** The transaction's calls, each with one mark per `meanwhile` call: `x` for a conflict, `.` for none. */
  readonly inBody: readonly (readonly [call: Call, conflicts: string])[];
}

/** A slot in which the object stores application values, such as a map's keys or a map's values. */
export interface ValueSlot<O> {
  readonly name: string;
  /** Returns the change that stores `value` in this slot of an empty object. */
  put(value: unknown): Call;
  /** Returns the slot's content. `value` is a copy of the value that was stored. */
  found(object: O, value: unknown): unknown;
  /** Returns true if the object must reject this value with ERR_INVALID_ARGUMENT. */
  rejects?(value: unknown): boolean;
  /** True if the slot holds keys, whose size is limited. */
  readonly isKey?: true;
}

/** The contract of an object of type `O` with a model of type `M`. */
export interface ObjectContract<O extends object = object, M extends object = object> {
  readonly name: string;
  readonly type: ObjectType<O>;
  /** The options to pass to `tango.object`. */
  readonly options?: unknown;
  /**
   * A sequential model without a log. Its methods and properties have the same names, effects and results
   * as the object's. Its state must be in fields that `structuredClone` copies.
   */
  readonly model: new () => M;
  /** Returns all observable state as primitives, arrays and plain objects. */
  observe(one: O | M): unknown;
  /** Generates calls. Use few keys and many values, so that calls interact and wrong results show. */
  readonly calls: fc.Arbitrary<Call>;
  /** Returns true if the call set a value. That counts as a change even if the value was the same before. */
  sets?(call: Call, result: unknown): boolean;
  /** The error codes that both the object and the model may throw. Any other error fails the suite. */
  readonly errors?: readonly string[];
  /**
   * Calls that exist only in the model, implemented here with several synchronous calls on the object. Each
   * runs as one transaction.
   */
  composed?(object: O): Readonly<Record<string, (...args: never[]) => unknown>>;
  readonly conflicts: readonly Conflicts[];
  readonly holders?: readonly ValueSlot<O>[];
}

/** The result of a call that threw one of the contract's error codes. */
interface Failed {
  readonly error: string;
}

/** Generates calls of one method, for example `call('set', key, value)`. */
export function call(
  method: string,
  ...args: readonly fc.Arbitrary<unknown>[]
): fc.Arbitrary<Call> {
  return fc.tuple(fc.constant(method), ...args);
}

/** Makes contract calls on one client's view of an object. */
export class Caller<O extends object> {
  readonly tango: Tango;
  readonly object: O;
  readonly name: string;
  /** Runs before each step, while no call is in flight. */
  beforeStep: ((caller: Caller<O>) => Promise<void>) | undefined;
  readonly #contract: ObjectContract<O>;

  private constructor(contract: ObjectContract<O>, tango: Tango, object: O, name: string) {
    this.#contract = contract;
    this.tango = tango;
    this.object = object;
    this.name = name;
  }

  static async open<O extends object>(
    contract: ObjectContract<O>,
    tango: Tango,
    name: string,
  ): Promise<Caller<O>> {
    const object = await tango.object<O>(contract.type, name, contract.options);
    return new Caller(contract, tango, object, name);
  }

  /** Makes the call with the async variant, if there is one. */
  call([method, ...args]: Call): Promise<unknown> {
    const { tango, object } = this;
    const composed = this.#composed(method, args);
    return captureErrorAsync(this.#contract, async () => {
      if (composed !== undefined) return await tango.transact(composed);
      return await invoke(object, method, args);
    });
  }

  /** Makes the call with the `Sync` variant, as a transaction function would. */
  callSync([method, ...args]: Call): unknown {
    const { tango, object } = this;
    const composed = this.#composed(method, args);
    return captureError(this.#contract, () => {
      if (composed !== undefined) return tango.transactSync(composed);
      return invoke(object, this.#isChange(method) ? `${method}Sync` : method, args);
    });
  }

  /** Makes a single call in the way that `how` specifies. */
  async callAlone(one: Call, how: CallStyle): Promise<unknown> {
    if (how === 'transact') return await this.tango.transact(() => this.callSync(one));
    if (how === 'transactSync') return this.tango.transactSync(() => this.callSync(one));
    return how === 'sync' ? this.callSync(one) : await this.call(one);
  }

  isComposed([method, ...args]: Call): boolean {
    return this.#composed(method, args) !== undefined;
  }

  /**
   * Returns true for a change that is not composed. Several can be in flight at once, and they apply in
   * call order.
   */
  isPlainChange(one: Call): boolean {
    return this.#isChange(one[0]) && !this.isComposed(one);
  }

  observe(): unknown {
    return this.#contract.observe(this.object);
  }

  #isChange(method: string): boolean {
    return `${method}Sync` in this.object;
  }

  #composed(method: string, args: readonly unknown[]): (() => unknown) | undefined {
    const composed = this.#contract.composed?.(this.object)[method];
    return composed && (() => composed(...(args as never[])));
  }
}

/** Makes contract calls on its own instance of the model. */
export class ModelCaller {
  readonly #contract: ObjectContract;
  readonly #model: object;

  constructor(contract: ObjectContract, model: object = new contract.model()) {
    this.#contract = contract;
    this.#model = model;
  }

  call([method, ...args]: Call): unknown {
    return captureError(this.#contract, () => invoke(this.#model, method, args));
  }

  observe(): unknown {
    return this.#contract.observe(this.#model);
  }

  /** Returns a string that identifies the whole state, including state that only later calls reveal. */
  key(): string {
    return serialize({ ...this.#model }).toString('latin1');
  }

  hasSameState(other: ModelCaller): boolean {
    return isDeepEqual({ ...this.#model }, { ...other.#model });
  }

  copy(): ModelCaller {
    const copy: object = Object.create(Object.getPrototypeOf(this.#model));
    Object.assign(copy, structuredClone({ ...this.#model }));
    return new ModelCaller(this.#contract, copy);
  }
}

/** Adapts a contract's model for `checkLinearizability`. */
export function linearizabilityModel(contract: ObjectContract): Model<ModelCaller, Call> {
  return {
    init: () => new ModelCaller(contract),
    step: (before, one) => {
      const state = before.copy();
      return { state, output: state.call(one) };
    },
    key: (state) => state.key(),
    describe: formatCall,
  };
}

/** Formats a call as source code. */
export function formatCall([method, ...args]: Call): string {
  return `${method}(${args.map((one) => inspect(one, { breakLength: Infinity })).join(', ')})`;
}

/** Throws unless the two values are deeply equal. */
export function expectSame(actual: unknown, expected: unknown, what: string): void {
  if (isDeepEqual(actual, expected)) return;
  const [is, was] = [actual, expected].map((one) => {
    return inspect(one, { depth: 8, maxArrayLength: 50, maxStringLength: 200 });
  });
  throw new Error(`${what}:\n  actual    ${is}\n  expected  ${was}`);
}

/** Calls a method or reads a property. An iterator result is converted to an array. */
function invoke(one: object, method: string, args: readonly unknown[]): unknown {
  if (!(method in one)) throw new Error(`${one.constructor.name} has no ${method}`);
  const member: unknown = Reflect.get(one, method);
  if (typeof member !== 'function') return member;
  const result: unknown = Reflect.apply(member, one, args);
  return isIterator(result) ? [...result] : result;
}

function isIterator(value: unknown): value is IterableIterator<unknown> {
  return typeof value === 'object' && value !== null && 'next' in value && Symbol.iterator in value;
}

async function captureErrorAsync(
  contract: ObjectContract,
  work: () => Promise<unknown>,
): Promise<unknown> {
  try {
    return await work();
  } catch (error) {
    return failed(contract, error);
  }
}

function captureError(contract: ObjectContract, work: () => unknown): unknown {
  try {
    return work();
  } catch (error) {
    return failed(contract, error);
  }
}

function failed({ errors }: ObjectContract, error: unknown): Failed {
  if (error instanceof TangoError && errors?.includes(error.code)) return { error: error.code };
  throw error;
}
