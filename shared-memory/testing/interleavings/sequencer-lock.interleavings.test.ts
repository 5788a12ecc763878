/**
 * Races a grant under the sequencer's lock against another grant, the death of the lock holder, a seal that
 * reads the tail, and a rebuild of the stream state.
 */

import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Quiescence } from '../../quiescence.ts';
import { LOCK_OFFSET } from '../../sequencer-layout.ts';
import { allocateSequencer, SequencerMemory } from '../../sequencer-memory.ts';
import { allocateThreadTable, ThreadTable } from '../../thread-table.ts';
import { WORD_BYTES } from '../../words.ts';
import { SEED, someOf } from '../amounts.ts';
import { enterFlight, leaveFlight } from '../flights.ts';
import { assertFinds, explore, sample } from './explorer.ts';
import type { Program, StateView } from './machine.ts';
import { note } from './thread-history.ts';
import { readConstants } from './watched-memory.ts';

const OWNERS = { a: 11, b: 12 } as const;
const NEVER_THERE = 99;
const SEALER = 20;
const EPOCH = 1;
const STREAM = 5;
const OTHER_STREAM = 6;
/** How often a waiting thread polls the lock or the flights. */
const POLLS = 2;
const LOCK = LOCK_OFFSET / WORD_BYTES;

const locks = suite('sequencer lock interleavings');

type Name = keyof typeof OWNERS;
type Grant = (buffer: SharedArrayBuffer, owner: number, epoch: number) => number;

const viewOn = (buffer: SharedArrayBuffer): SequencerMemory =>
  readConstants(() => new SequencerMemory(buffer));

function allocate(): SharedArrayBuffer {
  const buffer = allocateSequencer({ backpointers: 4, streamsMax: 2 });
  new SequencerMemory(buffer).setBuilt(EPOCH);
  return buffer;
}

/** Grants one position, and links it into the stream. */
function step(memory: SequencerMemory): number {
  return memory.grantNext([STREAM], 1, new Int32Array(memory.headerWords));
}

/** Returns a grant that locks with `enter`. The grant returns -1 if another thread holds the lock. */
function lockedStep(enter: (memory: SequencerMemory, owner: number) => boolean): Grant {
  return (buffer, owner) => {
    const memory = viewOn(buffer);
    if (!enter(memory, owner)) return -1;
    note('inside');
    const position = step(memory);
    memory.unlock();
    note('left');
    return position;
  };
}

const entering = lockedStep((memory, owner) => memory.tryLock(owner));

type Break = (buffer: SharedArrayBuffer, incarnation: number) => boolean;
const breaking: Break = (buffer, incarnation) => viewOn(buffer).breakLock(incarnation);

interface LockOptions {
  readonly grant?: Grant;
  readonly take?: Break;
  /** Whether the supervisor awaits the exit of `a`. */
  readonly awaits?: boolean;
}

/** Two granting threads (`a` grants twice), and supervisors for `a` and for a thread that never existed. */
function locking({ grant = entering, take = breaking, awaits = true }: LockOptions = {}): Program {
  const buffer = allocate();
  const after = new SequencerMemory(buffer);
  const isInside = (glance: StateView, name: Name): boolean =>
    glance.thread(name).notes.at(-1) === 'inside';
  return {
    threads: {
      a: () => [grant(buffer, OWNERS.a, EPOCH), grant(buffer, OWNERS.a, EPOCH)],
      b: () => [grant(buffer, OWNERS.b, EPOCH)],
      supervisor: () => {
        const wrong = take(buffer, NEVER_THERE);
        if (take(buffer, OWNERS.a)) note('broken');
        return wrong;
      },
    },
    startsAfter: { supervisor: awaits ? ['a'] : [] },
    killable: ['a'],
    always(glance) {
      const isBroken = glance.thread('supervisor').notes.includes('broken');
      for (const name of ['a', 'b'] as const) {
        const isDead = glance.thread(name).state === 'killed';
        if (!isInside(glance, name) || (isDead && isBroken)) continue;
        assert.is(after.lockOwner(), OWNERS[name], 'the thread that is inside has the lock');
      }
    },
    atEnd(glance) {
      assert.is(after.lockOwner(), 0, 'the lock is free in the end');
      assert.is(
        glance.thread('supervisor').outcome,
        false,
        'an unknown thread has no lock to break',
      );
      const isBroken = glance.thread('supervisor').notes.includes('broken');
      assert.is(isBroken, isInside(glance, 'a'), 'the lock is taken from a dead owner only');
      const granted = (['a', 'b'] as const)
        .flatMap((name) => (glance.thread(name).outcome ?? []) as number[])
        .filter((position) => position >= 0);
      assert.is(new Set(granted).size, granted.length, 'a position is granted once');
      for (const position of granted) assert.ok(position < after.tail(), 'the tail is above');
      if (glance.kills > 0) return;
      const record = after.findStream(STREAM, false);
      const latest = granted.sort((x, y) => y - x);
      const linked = latest.map((_, i) => after.streamPosition(record, i));
      assert.equal(linked, latest, 'the stream has every position');
    },
  };
}

const grantLocked: Grant = (buffer, owner, epoch) => {
  const memory = viewOn(buffer);
  if (!memory.tryLock(owner)) return -1;
  const position = memory.serves(epoch) ? step(memory) : -1;
  memory.unlock();
  return position;
};

/** Broken on purpose: checks the epoch before taking the lock. */
const checksFirst: Grant = (buffer, owner, epoch) => {
  const memory = viewOn(buffer);
  if (!memory.serves(epoch) || !memory.tryLock(owner)) return -1;
  const position = step(memory);
  memory.unlock();
  return position;
};

/** Broken on purpose: advances the tail after releasing the lock. */
const advancesLate: Grant = (buffer, owner, epoch) => {
  const memory = viewOn(buffer);
  if (!memory.tryLock(owner)) return -1;
  const position = memory.serves(epoch) ? memory.tail() : -1;
  memory.unlock();
  if (position >= 0) memory.setTail(position + 1);
  return position;
};

type Seal = (memory: SequencerMemory) => number | undefined;

/** Seals, and returns the tail once the lock is seen free. Returns undefined if it is still held. */
const sealThenCheck: Seal = (memory) => {
  memory.seal(EPOCH);
  for (let poll = 0; poll < POLLS; poll++) if (memory.lockOwner() === 0) return memory.tail();
  return undefined;
};

/** Broken on purpose: the lock is seen free, then the epoch is sealed. */
const checksThenSeals: Seal = (memory) => {
  if (memory.lockOwner() !== 0) return undefined;
  memory.seal(EPOCH);
  return memory.tail();
};

/** Broken on purpose: does not wait for the lock holder. */
const sealsOnly: Seal = (memory) => {
  memory.seal(EPOCH);
  return memory.tail();
};

/** Broken on purpose: reads the tail before checking the lock. */
const readsEarly: Seal = (memory) => {
  memory.seal(EPOCH);
  const tail = memory.tail();
  return memory.lockOwner() === 0 ? tail : undefined;
};

function assertCovered(glance: StateView, tail: number, now: number): void {
  assert.is(now, tail, 'nothing is granted after the seal returns');
  const granted = ['a', 'b']
    .map((name) => glance.thread(name).outcome as number | undefined)
    .filter((position) => position !== undefined && position >= 0);
  for (const position of granted) {
    assert.ok((position as number) < tail, 'the sealed tail covers every grant');
  }
  assert.is(new Set(granted).size, granted.length, 'a position is granted once');
}

/**
 * Two threads grant while their epoch is sealed. If the lock holder dies, it is cleared and the seal
 * repeated.
 */
function sealing(grant: Grant, seal: Seal = sealThenCheck): Program {
  const buffer = allocate();
  const after = new SequencerMemory(buffer);
  return {
    threads: {
      a: () => grant(buffer, OWNERS.a, EPOCH),
      b: () => grant(buffer, OWNERS.b, EPOCH),
      sealer: () => seal(viewOn(buffer)),
      supervisor: () => breaking(buffer, OWNERS.a),
      again: () => sealThenCheck(viewOn(buffer)),
    },
    startsAfter: { supervisor: ['a', 'sealer'], again: ['supervisor', 'b'] },
    killable: ['a'],
    atEnd(glance) {
      const sealed = glance.thread('sealer').outcome as number | undefined;
      if (sealed !== undefined) assertCovered(glance, sealed, after.tail());
      const again = glance.thread('again').outcome as number | undefined;
      assert.is.not(again, undefined, 'the seal completes once dead threads are cleared');
      assertCovered(glance, again as number, after.tail());
    },
  };
}

/** As sealing(), with grants in flight that the sealer waits for instead of the lock. */
function sealingInFlight(announces: boolean): Program {
  const buffer = allocate();
  const flights = allocateThreadTable(2);
  const after = new SequencerMemory(buffer);
  const tableOn = (): ThreadTable => readConstants(() => new ThreadTable(flights));
  const inFlight = (owner: number, thread: number) => () => {
    const table = tableOn();
    if (announces) enterFlight(table, thread);
    const position = grantLocked(buffer, owner, EPOCH);
    if (announces) leaveFlight(table, thread);
    return position;
  };
  return {
    threads: {
      a: inFlight(OWNERS.a, 0),
      b: inFlight(OWNERS.b, 1),
      sealer: () => {
        const memory = viewOn(buffer);
        memory.seal(EPOCH);
        const quiescence = new Quiescence(tableOn());
        quiescence.begin();
        for (let poll = 0; poll < POLLS; poll++) if (quiescence.passed()) return memory.tail();
        return undefined;
      },
    },
    killable: ['a'],
    atEnd(glance) {
      const sealed = glance.thread('sealer').outcome as number | undefined;
      if (sealed !== undefined) assertCovered(glance, sealed, after.tail());
    },
  };
}

const BUILT = [7, 5, -1, -1];
const HISTORY_START = 3;
const PROJECTION = 0;

/** The steps of a rebuild, in order: require the build, publish the new epoch, build. */
interface BuildSteps {
  readonly before: (memory: SequencerMemory, publish: () => void) => void;
  readonly build: (memory: SequencerMemory) => void;
}

const buildSteps: BuildSteps = {
  before(memory, publish) {
    memory.requireBuild(EPOCH + 1);
    publish();
  },
  build(memory) {
    memory.resetStreams(HISTORY_START);
    memory.setStreamPositions(memory.findStream(STREAM, true), BUILT);
    memory.setTail(BUILT[0] + 1);
    memory.setBuilt(EPOCH + 1);
  },
};

/** Broken on purpose: publishes the new epoch before requiring a build. */
const publishesFirst: BuildSteps = {
  ...buildSteps,
  before(memory, publish) {
    publish();
    memory.requireBuild(EPOCH + 1);
  },
};

/** Broken on purpose: marks the state as built before taking the lock. */
const marksBuiltFirst: BuildSteps = {
  ...buildSteps,
  before(memory, publish) {
    buildSteps.before(memory, publish);
    memory.setBuilt(EPOCH + 1);
  },
};

/** One thread dies in the old epoch. The state is rebuilt while another thread asks in the new epoch. */
function rebuilding(steps: BuildSteps): Program {
  const buffer = allocate();
  const layout = new SharedArrayBuffer(WORD_BYTES);
  const after = new SequencerMemory(buffer);
  const publish = (): void => {
    Atomics.store(new Int32Array(layout), PROJECTION, EPOCH + 1);
  };
  return {
    threads: {
      a: () => grantLocked(buffer, OWNERS.a, EPOCH),
      builder: () => {
        const memory = viewOn(buffer);
        memory.seal(EPOCH);
        memory.breakLock(OWNERS.a);
        steps.before(memory, publish);
        for (let poll = 0; poll < POLLS; poll++) {
          if (!memory.tryLock(SEALER)) continue;
          steps.build(memory);
          memory.unlock();
          return true;
        }
        return false;
      },
      b: () => {
        if (Atomics.load(new Int32Array(layout), PROJECTION) === 0) return undefined;
        const memory = viewOn(buffer);
        if (!memory.tryLock(OWNERS.b)) return undefined;
        let observed: unknown;
        if (memory.serves(EPOCH + 1)) {
          const record = memory.findStream(STREAM, true);
          const earlier = BUILT.map((_, i) => memory.streamPosition(record, i));
          const unknown = memory.findStream(OTHER_STREAM, false);
          observed = {
            earlier,
            unknown,
            first: memory.initialBackpointer(),
            position: memory.tail(),
          };
          memory.setTail(memory.tail() + 1);
        }
        memory.unlock();
        return observed;
      },
    },
    startsAfter: { builder: ['a'] },
    killable: ['a'],
    atEnd(glance) {
      const observed = glance.thread('b').outcome;
      const first = HISTORY_START - 1;
      const expected = { earlier: BUILT, unknown: -1, first, position: BUILT[0] + 1 };
      if (observed !== undefined)
        assert.equal(observed, expected, 'the new epoch sees what was built');
      if (glance.thread('builder').outcome !== true) return;
      for (let record = 0; record < after.streamsKnown; record++) {
        assert.is(after.findStream(after.streamOf(record), false), record, 'nothing is left over');
      }
      assert.is(after.streamsKnown, 1);
    },
  };
}

for (const kills of someOf([1, 0], 1)) {
  locks(
    `the lock has one holder, and a dead one keeps it until it is broken, kills=${kills}`,
    () => {
      explore(`lock kills ${kills}`, locking, { kills });
    },
  );

  locks(`a sealed tail covers every grant, kills=${kills}`, () => {
    explore(`seal and grant kills ${kills}`, () => sealing(grantLocked), { kills });
    explore(`seal and flight kills ${kills}`, () => sealingInFlight(true), { kills });
  });

  locks(`a new epoch sees what was built for it, kills=${kills}`, () => {
    explore(`rebuild kills ${kills}`, () => rebuilding(buildSteps), { kills });
  });
}

locks('random executions have no race by vector clocks', () => {
  const options = { seed: SEED, executions: 300, kills: 1 };
  sample('lock uniform', locking, options);
  sample('seal and grant uniform', () => sealing(grantLocked), options);
  sample('rebuild uniform', () => rebuilding(buildSteps), options);
});

locks('finds a lock that is taken with a separate load and store', () => {
  const checksThenStores: Grant = (buffer, owner, epoch) =>
    lockedStep((memory) => {
      if (memory.lockOwner() !== 0) return false;
      Atomics.store(new Int32Array(buffer), LOCK, owner);
      return true;
    })(buffer, owner, epoch);
  assertFinds(/the thread that is inside has the lock/, () =>
    explore('mutant check then store', () => locking({ grant: checksThenStores })),
  );
});

locks('finds a lock that is broken whichever thread has it', () => {
  const take: Break = (buffer) => {
    viewOn(buffer).unlock();
    return false;
  };
  assertFinds(/the thread that is inside has the lock/, () =>
    explore('mutant break any', () => locking({ take }), { kills: 1 }),
  );
});

locks('finds a lock that is broken before the exit was awaited', () => {
  assertFinds(/the thread that is inside has the lock/, () =>
    explore('mutant break early', () => locking({ awaits: false })),
  );
});

const sealMutants: readonly (readonly [string, () => Program])[] = [
  ['an epoch check before the lock', () => sealing(checksFirst)],
  ['a tail that advances after the unlock', () => sealing(advancesLate)],
  ['a seal after the lock check', () => sealing(grantLocked, checksThenSeals)],
  ['a seal that waits for no thread', () => sealing(grantLocked, sealsOnly)],
  ['a tail that is read before the lock is free', () => sealing(grantLocked, readsEarly)],
  ['a grant that is not announced', () => sealingInFlight(false)],
];

for (const [what, program] of sealMutants) {
  locks(`finds ${what}`, () => {
    assertFinds(/nothing is granted after|covers every grant|granted once/, () =>
      explore(`mutant ${what}`, program),
    );
  });
}

locks('finds an epoch that is published before its build is required', () => {
  assertFinds(/sees what was built/, () =>
    explore('mutant publish first', () => rebuilding(publishesFirst)),
  );
});

locks('finds a build that is published before it is complete', () => {
  assertFinds(/sees what was built/, () =>
    explore('mutant built first', () => rebuilding(marksBuiltFirst)),
  );
});

locks.run();
