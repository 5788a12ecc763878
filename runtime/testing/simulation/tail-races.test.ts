/**
 * The tail never decreases (protocol.md#tail), even if a thread is preempted within a step. Each race runs
 * once for every access that the thread makes to the sequencer's memory, the projections or a unit's limit.
 * Another thread acts just before that access, and the tail is read before every access.
 */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { NO_FAULTS } from '../../../actors/simulation/faults.ts';
import { Simulation } from '../../../actors/simulation/simulation.ts';
import { fillPosition } from '../../log/chain.ts';
import { Deadline } from '../../log/deadline.ts';
import { rebuildOne } from '../../recovery/rebuild.ts';
import { type Change, reconfigure } from '../../recovery/reconfigure.ts';
import { buildSequencer } from '../../recovery/sequencer-build.ts';
import { SimulatedLog } from '../../simulation/simulated-log.ts';
import { replace } from '../../simulation/simulated-memory.ts';

const [PREEMPTED, OTHER] = [0, 1];
const SEQUENCER_ACCESSES = ['tail', 'builtEpoch', 'requiredBuildEpoch', 'tryLock', 'setBuilt'];

interface Race {
  /** Runs on the preempted thread. Returns a number if it has read the tail. */
  run(): unknown;
  interfere(): void;
}

/** Each function prepares a log of two chains and three entries, whose last row is therefore incomplete. */
const RACES: Record<string, (log: SimulatedLog) => Race> = {
  'the sequencer is sealed while a rebuild finishes': (log) => {
    change(log, OTHER, lossOfHead(log));
    return { run: () => log.ran(PREEMPTED, rebuildOne), interfere: () => sealSequencer(log) };
  },
  'the sequencer is sealed while a spare is removed': (log) => {
    change(log, OTHER, lossOfHead(log));
    // Without another spare, the two ranges merge.
    for (let index = 0; index < log.memory.unitCount; index++)
      log.memory.unit(index).claim(0, log.clients[OTHER].incarnation);
    const lost = new Set([log.map().active.extents[0].chain[1]]);
    return { run: () => change(log, PREEMPTED, { lost }), interfere: () => sealSequencer(log) };
  },
  'a range begins while the sequencer is built': (log) => {
    delayedProposal(log, { sequencer: 'replace' })();
    return { run: () => build(log, PREEMPTED), interfere: delayedProposal(log, lossOfHead(log)) };
  },
  'the sequencer is built while the tail is read': (log) => {
    change(log, OTHER, { sequencer: 'none' });
    log.appended(OTHER, 'uncounted');
    delayedProposal(log, { sequencer: 'replace' })();
    return { run: () => log.clients[PREEMPTED].tail(), interfere: () => build(log, OTHER) };
  },
  'a chain is added while the tail is read': (log) => {
    change(log, OTHER, { sequencer: 'none' });
    const interfere = (): void => {
      change(log, OTHER, { add: 2 });
      log.appended(OTHER, 'in the new range');
    };
    return { run: () => log.clients[PREEMPTED].tail(), interfere };
  },
};

function newLog(): SimulatedLog {
  const world = new Simulation({ seed: 1, faults: NO_FAULTS });
  const log = new SimulatedLog(world, { chains: 2, replicas: 2, spares: 2, links: ['direct'] });
  for (const value of ['a', 'b', 'c']) log.appended(OTHER, value);
  return log;
}

function lossOfHead(log: SimulatedLog): Change {
  return { lost: new Set([log.map().chainOf(0)[0]]) };
}

function change(log: SimulatedLog, thread: number, wanted: Change): void {
  log.ran(thread, (client) => reconfigure(client, () => wanted));
}

function build(log: SimulatedLog, thread: number): void {
  log.clients[thread].refreshProjection();
  log.ran(thread, (client) => buildSequencer(client, new Deadline(client)));
}

function sealSequencer({ memory: { sequencer }, projection: { epoch } }: SimulatedLog): void {
  sequencer.seal(epoch);
  sequencer.requireBuild(epoch + 1);
}

/** Runs a reconfiguration up to its proposal, and returns a function that makes the proposal. */
function delayedProposal(log: SimulatedLog, wanted: Change): () => void {
  const thread = log.addClient();
  let next = log.projection;
  log.clients[thread].memory.layoutStore.propose = (projection) => {
    next = projection;
    return 'full';
  };
  log.end(log.run(thread, (client) => reconfigure(client, () => wanted)));
  return () => assert.is(log.memory.layoutStore.propose(next), 'written');
}

function beforeEachAccess(log: SimulatedLog, listener: () => void): void {
  const { memory } = log.clients[PREEMPTED];
  const watch = (target: object, name: string): void =>
    replace(target, name, (original) => (...values) => {
      listener();
      return original(...values);
    });
  for (const name of SEQUENCER_ACCESSES) watch(memory.sequencer, name);
  watch(memory.layoutStore, 'propose');
  for (let index = 0; index < memory.unitCount; index++)
    watch(memory.unit(index).slots, 'writtenLimit');
}

/** Returns false if the thread has finished before the access with this number. */
function checkRace(prepare: (log: SimulatedLog) => Race, access: number): boolean {
  const log = newLog();
  const race = prepare(log);
  const tails = [log.tail];
  let accesses = 0;
  beforeEachAccess(log, () => {
    if (accesses++ === access) race.interfere();
    tails.push(log.tail);
  });
  const result = race.run();
  const checkOrder = (seen: number[]): void => {
    const isAscending = seen.every((tail, i) => i === 0 || seen[i - 1] <= tail);
    assert.ok(isAscending, `the tail has decreased: access=${access}, tails=${seen}`);
  };
  checkOrder([...tails, log.tail]);
  if (typeof result === 'number') checkOrder([tails[0], result, log.tail]);
  return accesses > access;
}

const races = suite('tail races');

for (const [when, prepare] of Object.entries(RACES)) {
  races(`the tail does not decrease if ${when}`, () => {
    let access = 0;
    while (checkRace(prepare, access)) access++;
    assert.ok(access > 1, 'the thread was preempted');
  });
}

races('a new sequencer starts above a position that is filled during its build', () => {
  const log = newLog();
  change(log, OTHER, { sequencer: 'none' });
  delayedProposal(log, { sequencer: 'replace' })();
  // An append from before the sequencer fills its position to determine its outcome.
  const client = log.clients[PREEMPTED];
  replace(client.memory.sequencer, 'raiseDecidedMark', (original) => (mark) => {
    log.ran(OTHER, (other) => fillPosition(other, 3));
    return original(mark);
  });
  client.refreshProjection();
  assert.ok(buildSequencer(client, new Deadline(client)).next().done);
  assert.is(log.tail, 4);
});

races.run();
