import { closeSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { onlyIf } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { AttributeRoster } from './attribute-roster.ts';
import { NO_JOINING, PROCESS_MAX, type ProcessRoster } from './process-roster.ts';
import { RangeRoster } from './range-roster.ts';
import { addon, hasByteRanges } from './system-lock.ts';

const NOW_MS = Date.UTC(2030, 0, 1);
const LAST_DIRECTORY = 2 ** 32 - 1;

const rosters = suite('process roster');
const descriptors: number[] = [];
let folder = '';

rosters.before.each(() => {
  folder = temporaryDirectory();
});

rosters.after.each(() => {
  for (const descriptor of descriptors.splice(0)) closeSync(descriptor);
});

function openFile(): number {
  return descriptors[descriptors.push(openSync(join(folder, 'log'), 'a+')) - 1];
}

/** Some file systems of Linux have no extended attributes. */
function hasAttributes(descriptor: number): boolean {
  try {
    addon().setAttrSync(descriptor, 'user.other', new ArrayBuffer(1), 0, 1);
    return process.platform !== 'win32';
  } catch {
    return false;
  }
}

/** Checks a feature on a file in the folder for temporary files. */
function supports(hasFeature: (descriptor: number) => boolean): boolean {
  const probe = temporaryDirectory();
  const descriptor = openSync(join(probe, 'log'), 'a+');
  const isSupported = hasFeature(descriptor);
  closeSync(descriptor);
  return isSupported;
}

const withAttributes = onlyIf(supports(hasAttributes), rosters);

for (const [kind, Roster, define] of [
  ['ranges', RangeRoster, onlyIf(supports(hasByteRanges), rosters)],
  ['attributes', AttributeRoster, withAttributes],
] as const) {
  const test = (name: string, run: (create: () => ProcessRoster) => void): void =>
    define(`${kind}: ${name}`, () => run(() => new Roster(openFile())));

  test('lists the processes that have entered, through every descriptor', (create) => {
    const numbers = [1, 2, 777, PROCESS_MAX];
    const owners = numbers.map(() => create());
    for (const [i, owner] of owners.entries()) assert.ok(owner.tryEnter(numbers[i], 5));
    assert.ok(owners[0].tryEnter(NO_JOINING, 5));
    const reader = create();
    for (const roster of [...owners, reader]) assert.equal(roster.list(), numbers);
    assert.ok(reader.isAlive(NO_JOINING));
    owners[0].leave(NO_JOINING);
    owners[2].close();
    assert.equal(reader.list(), [1, 2, PROCESS_MAX]);
    assert.equal([reader.isAlive(NO_JOINING), reader.isAlive(777)], [false, false]);
  });

  test('attaches threads only while the owner has not left', (create) => {
    const [owner, reader, threads] = [create(), create(), [create(), create()]];
    owner.tryEnter(3, 0);
    for (const thread of threads) assert.ok(thread.attach(3));
    threads[0].close();
    assert.ok(reader.isAlive(3));
    owner.close();
    assert.not(threads[0].attach(3));
    threads[1].close();
    assert.equal(reader.list(), []);
  });

  test('detects a process that uses another directory', (create) => {
    const ids = [0, 1, 2, LAST_DIRECTORY];
    for (const used of ids) {
      const owner = create();
      owner.tryEnter(PROCESS_MAX, used);
      for (const id of ids) assert.is(create().hasOtherDirectory(id), id !== used);
      owner.close();
    }
  });

  test('counts a lease only if it ends within the given times', (create) => {
    const [holder, reader] = [create(), create()];
    const states = () =>
      [-2000, 0, 2000].map((ms) => reader.leaseOf(PROCESS_MAX, NOW_MS + ms, NOW_MS + ms + 1500));
    assert.equal(states(), ['unknown', 'unknown', 'unknown']);
    assert.ok(holder.tryRenew(PROCESS_MAX, NOW_MS + 1000));
    assert.equal(states(), ['expired', 'valid', 'expired']);
    assert.ok(holder.tryRenew(PROCESS_MAX, NOW_MS + 3000));
    assert.equal(states(), ['expired', 'expired', 'valid']);
    assert.is(reader.leaseOf(PROCESS_MAX, NOW_MS, Infinity), 'valid');
    assert.is(reader.leaseOf(PROCESS_MAX - 1, NOW_MS, Infinity), 'unknown');
  });
}

withAttributes('attributes: forgets exited processes, and all processes after a reset', () => {
  const descriptor = openFile();
  const { buffer } = Float64Array.of(2 ** 30, 0);
  addon().setAttrSync(descriptor, 'user.other', buffer, 0, 1);
  addon().setAttrSync(descriptor, 'user.tangolog.9', buffer, 0, buffer.byteLength);
  const roster = new AttributeRoster(descriptor);
  const names = () =>
    addon()
      .listAttrsSync(descriptor)
      .filter((name) => name.startsWith('user.'));
  assert.equal(roster.list(), []);
  roster.tryEnter(4, 0);
  assert.equal(names().sort(), ['user.other', 'user.tangolog.4']);
  roster.tryRenew(4, NOW_MS);
  roster.reset();
  assert.equal(names(), ['user.other']);
});

rosters.run();
