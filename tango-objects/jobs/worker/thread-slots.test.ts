import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { performance } from '../../../shared-memory/real-time.ts';
import type * as ThreadSlots from './thread-slots.ts';
import type { SlotOwner, TakeKind } from './thread-slots.ts';

// A private copy of the module, because other test files in this process share the state of the thread.
const copy = new URL('./thread-slots.js?copy', import.meta.url);
const { chooseTake, Slot, stopChoosing } = (await import(copy.href)) as typeof ThreadSlots;

const test = suite('thread slots');

const [caller, otherCaller] = [{}, {}];
const slots: ThreadSlots.Slot[] = [];

const { now } = performance;
let clockMs = 0;

test.before.each(() => {
  // Advance past the ordinary phase that the previous test started.
  clockMs += 100_000;
  performance.now = () => clockMs;
});
test.after.each(() => {
  releaseAll();
  for (const one of [caller, otherCaller]) stopChoosing(one);
  performance.now = now;
});

function releaseAll(): void {
  for (const slot of slots.splice(0)) slot.release();
}

function newOwner(): SlotOwner & { flags: number } {
  return {
    flags: 0,
    flagConcurrent() {
      this.flags++;
      return Promise.resolve();
    },
    flagCrashed() {},
  };
}

function reserve(kind: TakeKind, owner = newOwner()): ThreadSlots.Slot {
  slots.push(new Slot(owner, kind));
  return slots.at(-1)!;
}

test('batches of isolated jobs double, and ordinary jobs run between them', () => {
  const sizes = [1, 2, 3, 4].map(() => {
    while (chooseTake(caller, false, true) === 'isolated') reserve('isolated').start();
    const { length } = slots;
    assert.is(chooseTake(otherCaller, true, false), undefined);
    clockMs += 200;
    releaseAll();
    assert.is(chooseTake(caller, false, true), undefined);
    assert.is(chooseTake(otherCaller, true, false), 'ordinary');
    assert.is(chooseTake(caller, true, true), 'ordinary');
    clockMs += 200;
    assert.is(chooseTake(otherCaller, true, false), undefined);
    return length;
  });
  assert.equal(sizes, [1, 2, 4, 8]);
});

test('a busy thread takes nothing, for any object, until it can take the isolated job', () => {
  const slot = reserve('ordinary');
  assert.is(chooseTake(caller, true, true), undefined);
  assert.is(chooseTake(otherCaller, true, false), undefined);
  slot.release();
  assert.is(chooseTake(otherCaller, true, false), undefined);
  assert.is(chooseTake(caller, true, true), 'isolated');
});

test('isolated jobs join a long job one at a time, and the other slots keep working', () => {
  reserve('ordinary');
  clockMs += 1000;
  assert.is(chooseTake(caller, true, true), 'joining');
  reserve('joining');
  assert.is(chooseTake(caller, true, true), 'ordinary');
  clockMs += 10_000;
  assert.is(chooseTake(caller, true, true), 'joining');
});

test('a long isolated job blocks other jobs for a time that doubles with each shared crash', () => {
  reserve('isolated').extendHold(2);
  const choices = (): unknown[] => [
    chooseTake(otherCaller, true, false),
    chooseTake(otherCaller, false, true),
  ];
  clockMs += 39_999;
  assert.equal(choices(), [undefined, undefined]);
  clockMs++;
  assert.equal(choices(), ['ordinary', 'joining']);
});

test('one owner is flagged when its jobs overlap, but not for a take that may find nothing', () => {
  const owner = newOwner();
  const [first, second] = [1, 2].map(() => reserve('ordinary', owner));
  assert.equal([first.start(), owner.flags], [undefined, 0]);
  assert.ok(second.start());
  assert.is(owner.flags, 1);
});

test('several owners are flagged before their takes overlap', () => {
  const owners = [newOwner(), newOwner()];
  for (const owner of owners) reserve('ordinary', owner);
  assert.equal(
    owners.map(({ flags }) => flags),
    [1, 1],
  );
});

test.run();
