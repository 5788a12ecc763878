import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { chooseTake, Slot, type SlotOwner, stopChoosing, type TakeKind } from './thread-slots.ts';

const test = suite('thread slots');

const [caller, otherCaller] = [{}, {}];
const slots: Slot[] = [];

test.after.each(() => {
  for (const slot of slots.splice(0)) slot.release();
  stopChoosing(caller);
});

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

/** A slot that is never old, or always is, however long the test takes. */
function reserve(kind: TakeKind, age: 'recent' | 'old', owner = newOwner()): Slot {
  const reservedMs = age === 'old' ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY;
  slots.push(Object.assign(new Slot(owner, kind), { reservedMs }));
  return slots.at(-1)!;
}

test('a busy thread takes nothing, for any object, until it can take the isolated job', () => {
  const slot = reserve('ordinary', 'recent');
  assert.is(chooseTake(caller, true, true), undefined);
  assert.is(chooseTake(otherCaller, true, false), undefined);
  slot.release();
  assert.is(chooseTake(otherCaller, true, false), undefined);
  assert.is(chooseTake(caller, true, true), 'isolated');
});

test('a thread with a long job keeps its other slots working', () => {
  reserve('ordinary', 'old');
  assert.is(chooseTake(caller, true, true), 'ordinary');
});

test('a long isolated job keeps the other slots empty only during its last attempt', () => {
  const recent = reserve('isolated', 'recent');
  assert.is(chooseTake(caller, true, false), undefined);
  recent.release();
  const old = reserve('isolated', 'old');
  assert.is(chooseTake(caller, true, false), 'ordinary');
  old.isExclusive = true;
  assert.is(chooseTake(caller, true, false), undefined);
});

test('one owner is flagged when its jobs overlap, but not for a take that may find nothing', () => {
  const owner = newOwner();
  const [first, second] = [1, 2].map(() => reserve('ordinary', 'recent', owner));
  assert.equal([first.start(), owner.flags], [undefined, 0]);
  assert.ok(second.start());
  assert.is(owner.flags, 1);
});

test('several owners are flagged before their takes overlap', () => {
  const owners = [newOwner(), newOwner()];
  for (const owner of owners) reserve('ordinary', 'recent', owner);
  assert.equal(
    owners.map(({ flags }) => flags),
    [1, 1],
  );
});

test.run();
