/**
 * Runs transactions that append to lists and read them, like Elle's list-append workload. A few lists are
 * contended and many are not. Half of the lists are `TangoMap` values, updated by read-modify-write; the
 * rest belong to an object with blind appends. A list that reaches the maximum length is replaced by a new
 * generation with the same name.
 */
import { TangoError } from '../../../common/tango-error.ts';
import { TangoObject } from '../../../runtime/objects/base/tango-object.ts';
import { Outbox } from '../../../runtime/objects/changes/outbox.ts';
import { block } from '../../../shared-memory/testing/block.ts';
import { KeyedMap } from '../../collections/keyed-map.ts';
import { mapCursor } from '../../collections/versioned-entries.ts';
import type { TangoMap } from '../../map/tango-map.ts';
import { type RoundEvent, watchRounds } from '../support/round-events.ts';
import type { Outcome } from './object-client.ts';
import { failedOutcome, StressClient, type StressClientOptions } from './object-client.ts';

export interface PlannedOperation {
  readonly type: 'append' | 'read';
  readonly key: string;
  /** The value to append. */
  readonly value?: number;
}

/** The plan of a transaction, as the client notes it. */
export interface PlannedTransaction {
  readonly operations: readonly PlannedOperation[];
  /** Whether the transaction uses the few lists that all clients contend for. */
  readonly contended: boolean;
  readonly how: 'async' | 'sync' | 'read only';
  readonly retries: number;
  /** The operations from this index onwards run in a nested transaction. If absent, none do. */
  readonly nestedFrom?: number;
  /** The nested transaction throws, and the outer transaction continues. */
  readonly nestedThrows?: true;
  /** The transaction function throws at its end. */
  readonly throws?: true;
  /** The function starts with a pause, in which other threads can change what its round has read. */
  readonly pauses?: true;
  /** What has happened to the thread's rounds since its previous plan. */
  readonly roundEvents?: readonly RoundEvent[];
}

/** The list that each operation read, or null for a blind append. Rolled-back operations are omitted. */
export type FoundLists = readonly (readonly number[] | null)[];

const CONTENDED_LISTS = 2;
const OTHER_LISTS = 400;
const CONTENDED_CHANCE = 0.25;
/** The number of transactions that a lane starts together. */
export const BURST = 5;
/** The probability that all transactions of a burst can share a round, and that each is contended then. */
const GROUPED_CHANCE = 0.5;
/** The probability that a step on the mailbox link, which has rounds, is #conflictingRound(). */
const CONFLICTING_ROUND_CHANCE = 0.1;
const PAUSE_MS = 5;
const OPERATIONS_MAX = 4;
const LIST_LENGTH_MAX = 24;
const RETRIES_CHANCE = 0.15;
const RETRIES = 3;
const NESTED_CHANCE = 0.15;
const THROWS_CHANCE = 0.04;

const ABANDONED = new Error('the transaction function throws');

const roundEvents: RoundEvent[] = [];
watchRounds(Outbox.prototype, (event) => roundEvents.push(event));

export class ListClient extends StressClient {
  readonly #map: TangoMap<string, number[]>;
  readonly #lists: AppendLists;
  /** The current generation of each list name, as far as this thread knows. */
  readonly #generations = new Map<string, number>();

  private constructor(
    options: StressClientOptions,
    map: TangoMap<string, number[]>,
    lists: AppendLists,
  ) {
    super(options);
    this.#map = map;
    this.#lists = lists;
  }

  static async open(options: StressClientOptions): Promise<ListClient> {
    const { tango, round } = options;
    const map = await tango.map<string, number[]>(`lists of a map ${round}`);
    return new ListClient(options, map, await tango.object(AppendLists, `lists ${round}`));
  }

  protected async step(): Promise<void> {
    const { random, link } = this.options;
    const isConflicting = link === 'mailbox' && random.chance(CONFLICTING_ROUND_CHANCE);
    const plans = isConflicting ? this.#conflictingRound() : this.#randomPlans();
    await Promise.all(plans.map((plan) => this.#transact(plan)));
  }

  protected state(): unknown {
    return [[...this.#map], this.#lists.entries()];
  }

  async #transact(plan: PlannedTransaction): Promise<void> {
    const { how, retries } = plan;
    const { tango } = this.options;
    const readOnly = how === 'read only';
    await this.perform(
      { ...plan, roundEvents: roundEvents.splice(0) },
      () => {
        const body = () => this.#body(plan);
        if (how === 'sync') return tango.transactSync(body, { retries });
        return tango.transact(body, { retries, readOnly });
      },
      transactionOutcome,
    );
  }

  /**
   * Contended transactions start in bursts. Transactions in one tick share a snapshot, regardless of
   * machine speed.
   */
  #randomPlans(): PlannedTransaction[] {
    const { random } = this.options;
    const contended = random.chance(CONTENDED_CHANCE);
    const isGrouped = contended && random.chance(GROUPED_CHANCE);
    return Array.from({ length: contended ? BURST : 1 }, () =>
      isGrouped ? this.#groupedPlan() : this.#plan(contended),
    );
  }

  /**
   * Plans a burst that is likely to have a conflict in the middle of a round. A random burst rarely has one,
   * because a blind append ends the round. So this burst uses only lists of the map. The pause also ends the
   * round, so it comes last.
   */
  #conflictingRound(): PlannedTransaction[] {
    const planOf = (type: PlannedOperation['type'], contended: boolean): PlannedTransaction => {
      const name = contended ? 'c0' : `o${2 * this.options.random.below(OTHER_LISTS / 2)}`;
      const key = this.#keyOf(name);
      const operation = type === 'read' ? { type, key } : { type, key, value: this.nextValue() };
      return { operations: [operation], contended, how: 'async', retries: RETRIES };
    };
    return [
      // The first transaction may run alone. The others then wait for it, and form a round.
      planOf('append', false),
      planOf('append', false),
      planOf('append', true),
      planOf('read', false),
      { ...planOf('append', false), pauses: true },
    ];
  }

  /** Only async transactions with retries share a round. */
  #groupedPlan(): PlannedTransaction {
    const plan = this.#plan(this.options.random.chance(GROUPED_CHANCE));
    return { ...plan, how: plan.how === 'sync' ? 'async' : plan.how, retries: RETRIES };
  }

  #plan(contended: boolean): PlannedTransaction {
    const { random } = this.options;
    const drawn = random.next();
    const how = drawn < 0.15 ? 'read only' : drawn < 0.35 ? 'sync' : 'async';
    const count = 1 + random.below(OPERATIONS_MAX);
    const operations = Array.from({ length: count }, (): PlannedOperation => {
      const number = random.below(contended ? CONTENDED_LISTS : OTHER_LISTS);
      const key = this.#keyOf(`${contended ? 'c' : 'o'}${number}`);
      const reads = how === 'read only' || random.chance(0.5);
      return reads ? { type: 'read', key } : { type: 'append', key, value: this.nextValue() };
    });
    const retries = random.chance(RETRIES_CHANCE) ? RETRIES : 0;
    const plan: PlannedTransaction = { operations, contended, how, retries };
    if (random.chance(THROWS_CHANCE)) return { ...plan, throws: true };
    if (!random.chance(NESTED_CHANCE)) return plan;
    const nestedFrom = random.below(count + 1);
    return { ...plan, nestedFrom, ...(random.chance(0.5) ? { nestedThrows: true } : {}) };
  }

  #body(plan: PlannedTransaction): FoundLists {
    const { operations, nestedFrom = operations.length, nestedThrows, throws } = plan;
    if (plan.pauses) block(PAUSE_MS);
    const found = operations.slice(0, nestedFrom).map((one) => this.#do(one));
    try {
      this.options.tango.transactSync(() => {
        const nested = operations.slice(nestedFrom).map((one) => this.#do(one));
        if (nestedThrows) throw ABANDONED;
        found.push(...nested);
      });
    } catch (error) {
      if (error !== ABANDONED) throw error;
    }
    if (throws) throw ABANDONED;
    return found;
  }

  #do({ type, key, value = 0 }: PlannedOperation): readonly number[] | null {
    if (type === 'read') return this.#read(key);
    if (!isOfMap(key)) {
      this.#lists.appendSync(key, value);
      return null;
    }
    const before = this.#read(key);
    this.#map.setSync(key, [...before, value]);
    return before;
  }

  #read(key: string): readonly number[] {
    const list = isOfMap(key) ? (this.#map.get(key) ?? []) : this.#lists.read(key);
    const [name, generation] = key.split('.');
    if (list.length >= LIST_LENGTH_MAX) this.#generations.set(name, Number(generation) + 1);
    return list;
  }

  #keyOf(name: string): string {
    const keyOf = (): string => `${name}.${this.#generations.get(name) ?? 0}`;
    if (this.#generations.has(name)) return keyOf();
    // A thread that starts late skips the generations that other threads have filled.
    this.#generations.set(name, 0);
    for (let before = ''; before !== keyOf();) {
      before = keyOf();
      this.#read(before);
    }
    return keyOf();
  }
}

/** Returns true for even-numbered lists, which are stored in the map. */
function isOfMap(key: string): boolean {
  return Number(key.slice(1).split('.')[0]) % 2 === 0;
}

function transactionOutcome(error: unknown): Outcome {
  if (error === ABANDONED) return 'fail';
  if (error instanceof TangoError && error.code === 'ERR_CONFLICT') return 'fail';
  return failedOutcome(error);
}

/** Lists with blind appends: a transaction can append to a list without reading it. */

interface Append {
  readonly key: string;
  readonly value: number;
}

class AppendLists extends TangoObject<Append> {
  static readonly typeName = 'append-lists';
  /** The arrays are never mutated. */
  readonly #lists = new KeyedMap<string, readonly number[]>();

  read(key: string): readonly number[] {
    return this.query(() => this.#lists.get(key) ?? [], key);
  }

  entries(): [string, readonly number[]][] {
    return this.query(() => this.checkpoint());
  }

  appendSync(key: string, value: number): void {
    this.writeSync({ key, value }, [key]);
  }

  protected apply({ key, value }: Append): void {
    this.#lists.set(key, [...(this.#lists.get(key) ?? []), value]);
  }

  protected checkpoint(): [string, readonly number[]][] {
    return [
      ...mapCursor(this.#lists.cursor(), ({ key, value }): [string, readonly number[]] => [
        key,
        value,
      ]),
    ];
  }

  protected restore(state: unknown): void {
    this.#lists.clear();
    for (const [key, list] of state as [string, number[]][]) this.#lists.set(key, list);
  }

  /** Returns only an undo function, without `keep()`, as an application's class would. */
  protected override tryOut(): () => void {
    const undo = this.#lists.tryOut();
    return () => undo();
  }
}
