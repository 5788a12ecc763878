/**
 * Compares the sequencer with the judge, on random calls of every built-in type: a commit that the sequencer
 * validates would have taken effect as a full record. The results are also compared with the types' models.
 */
import * as fc from 'fast-check';
import * as assert from 'uvu/assert';
import { applyProjectionChange } from '../../../runtime/recovery/projection-change.ts';
import { amount, SEED } from '../../../shared-memory/testing/amounts.ts';
import type { Tango } from '../../tango.ts';
import { CONTRACTS } from '../contract/contracts.ts';
import {
  type Call,
  Caller,
  expectSame,
  ModelCaller,
  type ObjectContract,
} from '../contract/object-contract.ts';
import { OpenedLogs, viewsOf } from '../support/opened-logs.ts';
import { afterCatchingUp, watchValidation, wouldCommit } from '../support/validated-commits.ts';

const RUNS = amount('RUNS', { short: 4, long: 60 });
const RACES_PER_RUN = 25;
/** One more than the grant ring names for an entry. */
const OBJECTS = 4;

const logs = new OpenedLogs({ logBytes: 2 ** 26, compaction: false, link: 'direct' });
const fuzz = logs.suite('validated commits, random calls');

type ObjectCall = readonly [object: number, call: Call];

/** A transaction, and what another client does between its snapshot and its commit. */
interface Race {
  readonly own: readonly ObjectCall[];
  readonly others: readonly ObjectCall[];
  readonly style: 'blocking' | 'batch' | 'transaction';
  /** What follows the other client's calls. */
  readonly event: 'nothing' | 'checkpoint' | 'new sequencer';
}

function racesOf({ calls }: ObjectContract): fc.Arbitrary<Race[]> {
  const call = fc.tuple(fc.oneof(fc.constant(0), fc.nat(OBJECTS - 1)), calls);
  const race = fc.record<Race>({
    own: fc.array(call, { minLength: 1, maxLength: 3 }),
    others: fc.array(call, { minLength: 1, maxLength: 8 }),
    style: fc.constantFrom('blocking', 'batch', 'transaction'),
    event: fc.oneof(
      { arbitrary: fc.constant('nothing'), weight: 15 },
      fc.constantFrom('checkpoint', 'new sequencer'),
    ),
  });
  return fc.array(race, { minLength: RACES_PER_RUN, maxLength: RACES_PER_RUN });
}

async function callersOf(contract: ObjectContract, tango: Tango): Promise<Caller<object>[]> {
  const callers = [];
  for (let i = 0; i < OBJECTS; i++) callers.push(await Caller.open(contract, tango, `object ${i}`));
  return callers;
}

/** Appends the other client's entries before it returns. The result contains the promises of a batch. */
function interfere(callers: Caller<object>[], { others, style, event }: Race): unknown[] {
  const [{ tango }] = callers;
  const callAll = () =>
    others.map(([object, call]) => {
      const caller = callers[object];
      const isBatched = style === 'batch' && caller.isPlainChange(call);
      return isBatched ? caller.call(call) : caller.callSync(call);
    });
  const results = style === 'transaction' ? tango.transactSync(callAll) : callAll();
  // A read sends the batch.
  callers[0].observe();
  const { client, compaction, host } = viewsOf(tango);
  if (event === 'checkpoint') host.runSync(compaction.checkpoint());
  if (event === 'new sequencer')
    host.runSync(applyProjectionChange(client, { sequencer: 'replace' }));
  return results;
}

/** Returns the number of commits with reads that were validated despite an entry since their snapshot. */
async function runRaces(contract: ObjectContract, races: readonly Race[]): Promise<number> {
  const tango = await logs.open();
  const own = await callersOf(contract, tango);
  const others = await callersOf(contract, await logs.attach(tango));
  const models = own.map(() => new ModelCaller(contract));
  const commits = await tango.counter('commits');
  const validated = watchValidation(tango);
  let count = 0;
  for (const [i, race] of races.entries()) {
    let pending: unknown[] | undefined;
    await tango.sync();
    afterCatchingUp(tango, () => {
      pending ??= interfere(others, race);
    });
    const results = tango.transactSync(() => {
      // A transaction on the slow path checks the fast path only after its function has run.
      pending ??= interfere(others, race);
      commits.increaseSync(1);
      return race.own.map(([object, call]) => own[object].callSync(call));
    });
    await Promise.all(pending ?? []);
    for (const one of validated.splice(0)) {
      assert.ok(wouldCommit(tango, one), `the judge aborts the commit of race ${i}`);
      if (one.commit.reads.length > 0 && one.position > one.commit.snapshot) count++;
    }
    for (const [object, call] of race.others) models[object].call(call);
    const expected = race.own.map(([object, call]) => models[object].call(call));
    expectSame(results, expected, `the results of race ${i}`);
  }
  for (const [i, caller] of [...own, ...others].entries())
    expectSame(caller.observe(), models[i % OBJECTS].observe(), `view ${i} at the end`);
  return count;
}

for (const contract of CONTRACTS) {
  const name = `${contract.name}: the judge agrees with the sequencer`;
  fuzz(name, async () => {
    let validated = 0;
    const property = fc.property(racesOf(contract), async (races) => {
      validated += await runRaces(contract, races).finally(() => logs.close());
    });
    const again = `again with: SEED=${SEED} RUNS=${RUNS} CASE='${name}' node ${import.meta.filename}`;
    await fc
      .assert(property, { seed: SEED, numRuns: RUNS, endOnFailure: true })
      .catch((error: Error) => assert.unreachable(`${error.cause ?? error}\n${again}`));
    assert.ok(validated > 0, `no commit was validated; ${again}`);
  });
}

fuzz.run();
