/** Scripted runs of simulated processes, for each rule of the lock page (protocol.md#lock-page). */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { DECLINED } from '../../../shared-memory/lane.ts';
import { BRIEF_MS, TRUST_MS } from './page-lock.ts';
import { appendIn, newSetup, opened } from './testing/simulation/scripted-processes.ts';
import type { ProcessSetup, SimulatedProcess } from './testing/simulation/simulated-process.ts';

const test = suite('the lock page');

const fileOf = ({ threads }: SimulatedProcess) => threads[1].file;

function openedWithPage(setup: ProcessSetup, pageNumber: number): SimulatedProcess {
  setup.machine.pageNumberFor = () => pageNumber;
  return opened(setup);
}

function setExemption(process: SimulatedProcess, isWanted: boolean): void {
  fileOf(process).pageLock.trySetExempt(isWanted);
}

function isExempt(process: SimulatedProcess): boolean {
  return fileOf(process).pageLock.mayBeExempt;
}

function tailIn(process: SimulatedProcess): number {
  assert.ok(fileOf(process).trySync());
  return process.memory.sequencer.tail();
}

/** Calls `action` when a thread next reaches each of the points, in order. */
function atPoints(
  { machine }: ProcessSetup,
  ...steps: [point: string, action: () => void][]
): void {
  let isInAction = false;
  machine.onPoint = (_thread, point) => {
    if (isInAction || point !== steps[0]?.[0]) return;
    isInAction = true;
    steps.shift()?.[1]();
    isInAction = false;
  };
}

/** Returns two processes whose common page is exempt. */
function exemptPair(): [ProcessSetup, SimulatedProcess, SimulatedProcess] {
  const setup = newSetup(4096);
  const [first, second] = [opened(setup), opened(setup)];
  // The first lock of a thread would renew the exemption.
  assert.ok(fileOf(second).tryWithLock(() => {}));
  setExemption(first, true);
  assert.ok(isExempt(second));
  return [setup, first, second];
}

test('an exempt page lets threads write and read without a lock or a read of the system', () => {
  const [setup, writer, reader] = exemptPair();
  appendIn(writer);
  tailIn(reader);
  const points: string[] = [];
  setup.machine.onPoint = (_thread, point) => void points.push(point);
  tailIn(reader);
  appendIn(writer);
  tailIn(writer);
  const calls = points.filter((point) => ['read', 'write', 'lock'].includes(point));
  assert.equal(calls, ['write']);
  assert.is(tailIn(reader), 2);
});

test('a read during a write does not hide that write from the next read', () => {
  const [setup, writer, reader] = exemptPair();
  const tails: number[] = [];
  const read = (): void => void tails.push(tailIn(reader));
  atPoints(setup, ['write', read], ['endWrite', read]);
  appendIn(writer);
  assert.equal(tails, [0, 1]);
});

test('the lock is taken from a dead writer, but not from a stalled one', () => {
  const [setup, writer, other] = exemptPair();
  const positions: number[] = [];
  const stall = (): void => {
    positions.push(appendIn(other));
    setup.machine.nowMs += 1000;
    positions.push(appendIn(other));
  };
  const die = (): void => {
    writer.threads[1].thread.isDead = true;
  };
  atPoints(setup, ['write', stall], ['endWrite', die]);
  writer.threads[1].thread.act(() => appendIn(writer));
  assert.equal([...positions, appendIn(other)], [DECLINED, DECLINED, 1]);
});

test('attempts that give up at once still outwait a dead holder', () => {
  const [setup, holder, other] = exemptPair();
  assert.ok(fileOf(holder).pageLock.tryReserve(BRIEF_MS));
  holder.kill();
  assert.not(fileOf(other).tryWithLock(() => {}));
  setup.machine.nowMs += BRIEF_MS + 1;
  assert.ok(fileOf(other).tryWithLock(() => {}));
});

test('a process closes the store cleanly despite a long reservation', () => {
  const setup = newSetup(4096);
  const process = opened(setup);
  const position = appendIn(process);
  assert.ok(fileOf(process).pageLock.tryReserve(1000));
  process.close();
  process.kill();
  assert.is(appendIn(opened(setup)), position + 1);
});

test('a thread that has lost its reservation does not write', () => {
  const [setup, slow, other] = exemptPair();
  const { pageLock } = fileOf(other);
  const takeOver = (): void => {
    assert.not(pageLock.tryLock());
    setup.machine.nowMs += BRIEF_MS + 1;
    assert.ok(pageLock.tryLock());
  };
  atPoints(setup, ['tryBeginWrite', takeOver]);
  assert.not(fileOf(slow).pageLock.tryLock());
});

test('a thread that has waited for its turn comes before the last holder', () => {
  const [setup, busy, waiting] = exemptPair();
  const [own, other] = [fileOf(busy).pageLock, fileOf(waiting).pageLock];
  for (let ms = 0; ms < 5; ms++, setup.machine.nowMs++) {
    assert.ok(own.tryReserve(BRIEF_MS));
    assert.not(other.tryReserve(BRIEF_MS));
  }
  own.cancel();
  assert.equal([own.tryReserve(BRIEF_MS), other.tryReserve(BRIEF_MS)], [false, true]);
});

test('a process with another page joins only once the exemption has ended', () => {
  const [setup, first] = exemptPair();
  assert.not(openedWithPage(setup, 2).isOpen);
  setExemption(first, false);
  assert.ok(openedWithPage(setup, 2).isOpen);
});

test('the exemption of dead processes does not count', () => {
  const [setup, first, second] = exemptPair();
  for (const process of [first, second]) process.kill();
  assert.ok(openedWithPage(setup, 2).isOpen);
});

test('an exemption that has outlived its users is void for a later user of the page', () => {
  const [setup, first, second] = exemptPair();
  for (const process of [first, second]) process.kill();
  const other = openedWithPage(setup, 2);
  const { pageLock } = fileOf(other);
  appendIn(other);
  const late = openedWithPage(setup, 1);
  setup.machine.nowMs += TRUST_MS;
  appendIn(late);
  assert.ok(pageLock.tryLock());
  assert.is(appendIn(late), DECLINED);
});

for (const pageNumber of [0, 2]) {
  test(`a page is not exempt beside the page ${pageNumber}`, () => {
    const setup = newSetup(4096);
    const [first] = [opened(setup), openedWithPage(setup, pageNumber)];
    setExemption(first, true);
    assert.not(isExempt(first));
  });
}

test('writers with different pages do not overwrite each other', () => {
  const setup = newSetup(4096);
  const [first, second] = [opened(setup), openedWithPage(setup, 2)];
  setup.machine.nowMs += TRUST_MS;
  assert.equal([first, second, first, second].map(appendIn), [0, 1, 2, 3]);
});

test('a reader sees the first write of a process with another page', () => {
  const setup = newSetup(4096);
  const reader = opened(setup);
  tailIn(reader);
  const writer = openedWithPage(setup, 2);
  while (appendIn(writer) === DECLINED) setup.machine.nowMs++;
  assert.is(tailIn(reader), 1);
});

test('a reader sees the write of a process with another page that has left again', () => {
  const setup = newSetup(4096);
  const reader = opened(setup);
  tailIn(reader);
  const writer = openedWithPage(setup, 2);
  setup.machine.nowMs += TRUST_MS;
  appendIn(writer);
  writer.kill();
  assert.is(tailIn(reader), 1);
});

test.run();
