/**
 * Runs transactions on a few contended lists. Each transaction is reported before it can take effect and
 * again when it finishes, so the possible effects of a killed process are known.
 */

import type { Random } from '../../../actors/simulation/random.ts';
import type { TangoError } from '../../../common/tango-error.ts';
import { monotonicMs } from '../../../shared-memory/real-time.ts';
import type { TangoMap } from '../../map/tango-map.ts';
import type { Tango } from '../../tango.ts';
import type { ListOperation, Transaction } from '../checkers/list-transaction.ts';
import { isTangoError } from '../stress/object-client.ts';

const LISTS = 4;
const OPERATIONS_MAX = 3;
const READ_ONLY_CHANCE = 0.3;
/** A list that reaches this length is replaced by a new list. */
const LENGTH_MAX = 30;

/** A JSON report about a transaction. A field in a later note overrides its earlier value. */
export interface Note {
  readonly client: number;
  readonly number: number;
  readonly call?: number;
  readonly operations?: readonly ListOperation[];
  readonly outcome?: Transaction['outcome'];
  readonly return?: number;
}

export class ListTransactions {
  readonly #tango: Tango;
  readonly #map: TangoMap<string, number[]>;
  readonly #random: Random;
  readonly #client: number;
  readonly #report: (note: Note) => void;
  #number = 0;

  private constructor(
    tango: Tango,
    map: TangoMap<string, number[]>,
    random: Random,
    client: number,
    report: (note: Note) => void,
  ) {
    this.#tango = tango;
    this.#map = map;
    this.#random = random;
    this.#client = client;
    this.#report = report;
  }

  /** @param client A unique client number. */
  static async open(
    tango: Tango,
    random: Random,
    client: number,
    report: (note: Note) => void,
  ): Promise<ListTransactions> {
    for (;;) {
      try {
        return new ListTransactions(tango, await tango.map('lists'), random, client, report);
      } catch (error) {
        checkIsFault(error);
      }
    }
  }

  async run(isOver: (done: number) => boolean): Promise<void> {
    while (!isOver(this.#number)) await this.#transact();
  }

  async #transact(): Promise<void> {
    const random = this.#random;
    const note = { client: this.#client, number: ++this.#number };
    const isReadOnly = random.chance(READ_ONLY_CHANCE);
    const planned = Array.from({ length: 1 + random.below(OPERATIONS_MAX) }, (_, i) => ({
      list: `l${random.below(LISTS)}`,
      appends: !isReadOnly && random.chance(0.6),
      value: (this.#client * 2 ** 20 + this.#number) * OPERATIONS_MAX + i,
    }));
    const call = monotonicMs();
    const body = (): void => {
      const operations = planned.flatMap((one) => this.#do(one.list, one.appends, one.value));
      // Report the transaction BEFORE it can take effect.
      this.#report({ ...note, call, operations });
    };
    let outcome: Transaction['outcome'] = 'ok';
    try {
      await this.#tango.transact(body);
    } catch (error) {
      checkIsFault(error);
      outcome =
        error.outcome === 'not-applied' || error.position === undefined ? 'fail' : 'unknown';
    }
    const end = outcome === 'unknown' ? {} : { return: monotonicMs() };
    this.#report({ ...note, outcome, ...end });
  }

  #do(list: string, appends: boolean, value: number): readonly ListOperation[] {
    const key = this.#keyOf(list);
    const values = this.#map.get(key) ?? [];
    const read = { type: 'read', key, values } as const;
    if (!appends) return [read];
    this.#map.setSync(key, [...values, value]);
    return [read, { type: 'append', key, value }];
  }

  /** Returns the key of the first list with this name that is not full in this process's view. */
  #keyOf(list: string): string {
    let number = 0;
    while ((this.#map.get(`${list}.${number}`)?.length ?? 0) >= LENGTH_MAX) number++;
    return `${list}.${number}`;
  }
}

const FAULTS = [
  'ERR_TIMEOUT',
  'ERR_ACTOR_EXITED',
  'ERR_CLUSTER',
  'ERR_SESSION_EXPIRED',
  'ERR_CONFLICT',
  // The thread that should free space may be the thread that is killed or disconnected.
  'ERR_LOG_FULL',
];

function checkIsFault(error: unknown): asserts error is TangoError {
  if (isTangoError(error) && FAULTS.includes(error.code)) return;
  throw error;
}

/** Merges the notes into a history for the strict serializability checker. */
export function historyOf(notes: readonly Note[]): Transaction[] {
  const known = new Map<string, Note>();
  for (const note of notes) {
    const name = `${note.client}.${note.number}`;
    known.set(name, { ...known.get(name), ...note });
  }
  return [...known].flatMap(([name, one]) => {
    const {
      call,
      operations,
      outcome = 'unknown',
      return: returned = Number.POSITIVE_INFINITY,
    } = one;
    if (call === undefined || operations === undefined) return [];
    return [{ name, operations, outcome, call, return: returned }];
  });
}
