/** Randomly overlapping transactions must behave as if each had run alone at its commit point. */
import * as fc from 'fast-check';
import { suite } from 'uvu';
import { amount, SEED } from '../../../shared-memory/testing/amounts.ts';
import type { TangoMap } from '../../map/tango-map.ts';
import type { Tango } from '../../tango.ts';
import { withCaseFilter } from '../support/case-filter.ts';
import { OpenedLogs } from '../support/opened-logs.ts';
import { CONTRACTS } from './contracts.ts';
import {
  type Call,
  Caller,
  expectSame,
  formatCall,
  ModelCaller,
  type ObjectContract,
} from './object-contract.ts';

/** The number of sequences for each contract. */
const RUNS = amount('RUNS', { short: 5, long: 40 });
const CLIENTS = 3;

/** One action of a client. The next client performs `meanwhile` just before the call with index `at`. */
interface Action {
  readonly isTransaction: boolean;
  readonly calls: readonly Call[];
  readonly at: number;
  readonly meanwhile: readonly Action[];
}

/** Calls that took effect atomically, and their results. */
interface Committed {
  readonly calls: readonly Call[];
  readonly results: readonly unknown[];
}

const overlap = withCaseFilter(suite('overlap'));
const logs = new OpenedLogs({ logBytes: 2 ** 26, compaction: false, link: 'direct' });

function actionOf(calls: fc.Arbitrary<Call>, client: number): fc.Arbitrary<Action> {
  const isFirst = client === 0;
  const inner = client + 1 < CLIENTS ? actionOf(calls, client + 1) : undefined;
  return fc.record<Action>({
    isTransaction: isFirst ? fc.constant(true) : fc.boolean(),
    calls: fc.array(calls, { minLength: 1, maxLength: 3 }),
    at: fc.nat(3),
    meanwhile:
      inner === undefined
        ? fc.constant([])
        : fc.array(inner, { minLength: isFirst ? 1 : 0, maxLength: 2 }),
  });
}

class Client {
  readonly #caller: Caller<object>;
  readonly #witness: TangoMap<number, number>;
  readonly #next: Client | undefined;
  readonly #committed: Committed[];

  constructor(
    caller: Caller<object>,
    witness: TangoMap<number, number>,
    next: Client | undefined,
    committed: Committed[],
  ) {
    this.#caller = caller;
    this.#witness = witness;
    this.#next = next;
    this.#committed = committed;
  }

  do(act: Action): void {
    if (act.isTransaction) return this.#transact(act);
    for (const call of act.calls) {
      this.#committed.push({ calls: [call], results: [this.#caller.callSync(call)] });
    }
  }

  #transact({ calls, at, meanwhile }: Action): void {
    const results: unknown[] = [];
    let runs = 0;
    this.#caller.tango.transactSync(() => {
      const isFirst = ++runs === 1;
      results.length = 0;
      for (const [i, call] of calls.entries()) {
        if (isFirst && i === at) this.#runInterleaved(meanwhile);
        results.push(this.#caller.callSync(call));
      }
      if (isFirst && at >= calls.length) this.#runInterleaved(meanwhile);
      // A read-only transaction takes effect at its snapshot. This blind write moves that point to the
      // commit without adding conflicts.
      this.#witness.setSync(0, 0);
    });
    this.#committed.push({ calls, results });
  }

  #runInterleaved(meanwhile: readonly Action[]): void {
    for (const act of meanwhile) this.#next?.do(act);
  }
}

async function run(
  contract: ObjectContract,
  given: readonly Call[],
  clients: readonly Tango[],
  name: string,
  acts: readonly Action[],
): Promise<void> {
  const committed: Committed[] = [];
  const callers: Caller<object>[] = [];
  let first: Client | undefined;
  for (const tango of [...clients].reverse()) {
    const caller = await Caller.open(contract, tango, name);
    callers.push(caller);
    first = new Client(caller, await tango.map('witness'), first, committed);
  }
  const begin: Action = { isTransaction: false, calls: given, at: 0, meanwhile: [] };
  for (const act of [begin, ...acts]) first?.do(act);
  const model = new ModelCaller(contract);
  for (const { calls, results } of committed) {
    for (const [i, call] of calls.entries()) {
      const history = committed.map((one) => one.calls.map(formatCall).join(', ')).join(' · ');
      expectSame(results[i], model.call(call), `what ${formatCall(call)} gives in ${history}`);
    }
  }
  for (const caller of callers) expectSame(caller.observe(), model.observe(), 'the object');
}

for (const contract of CONTRACTS) {
  overlap(`overlapping transactions are serializable: ${contract.name}`, async () => {
    const tango = await logs.open();
    const clients = [tango, await logs.attach(tango), await logs.attach(tango)];
    const acts = fc.array(actionOf(contract.calls, 0), { minLength: 1, maxLength: 4 });
    const begins = fc.constantFrom(...contract.conflicts.map(({ given }) => given));
    let names = 0;
    const property = fc.property(begins, acts, (given, one) =>
      run(contract, given, clients, `o${++names}`, one),
    );
    try {
      await fc.assert(property, { seed: SEED, numRuns: RUNS });
    } finally {
      await logs.close();
    }
  });
}

overlap.run();
