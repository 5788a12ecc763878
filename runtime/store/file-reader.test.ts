/** Tests reads below the window mark on a simulated log, for cases that random seeds do not reach. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { NO_FAULTS } from '../../actors/simulation/faults.ts';
import { Random } from '../../actors/simulation/random.ts';
import { Simulation } from '../../actors/simulation/simulation.ts';
import { TangoError } from '../../common/tango-error.ts';
import { Deadline } from '../log/deadline.ts';
import { untilDurable } from '../log/durable-results.ts';
import type { Position } from '../log/log-entry.ts';
import { readComplete } from '../log/read.ts';
import { trimEntry } from '../log/requested-trim.ts';
import { buildSequencer } from '../recovery/sequencer-build.ts';
import { SimulatedLog } from '../simulation/simulated-log.ts';
import { replace } from '../simulation/simulated-memory.ts';
import { STORE_NAME } from './files/file-system.ts';
import { LogDisk } from './journal/testing/simulation/log-disk.ts';
import { SimulatedDisk } from './testing/simulated-disk.ts';
import { smallShape } from './testing/store-entries.ts';

const APPENDS_MAX = 1000;
const [WRITER, READER] = [0, 1];

class Bench {
  readonly disk: SimulatedDisk;
  readonly log: SimulatedLog;

  constructor(disk = new SimulatedDisk()) {
    const world = new Simulation({ seed: 1, faults: NO_FAULTS });
    const logDisk = new LogDisk(disk, world, smallShape(1024), new Random(1));
    logDisk.slowness = 0;
    logDisk.byteWeight = 1;
    this.disk = disk;
    this.log = new SimulatedLog(world, {
      kept: logDisk,
      links: ['direct'],
      slots: 256,
      chunks: 256,
    });
    this.log.ran(WRITER, (client) => buildSequencer(client, new Deadline(client)));
  }

  append(text: string): Position {
    const position = this.log.appended(WRITER, text);
    this.log.ran(WRITER, (client) => untilDurable(client, position + 1));
    return position;
  }

  /** Appends until the units have dropped `position`. */
  evict(position: Position): void {
    const { slots } = this.log.memory.unit(1);
    for (let i = 0; slots.watermark() <= position; i++) {
      assert.ok(i < APPENDS_MAX, 'the position is evicted');
      this.append('filler');
    }
  }

  /** Returns the entry's text, or the kind of the position if it has no entry. */
  read(position: Position): string | undefined {
    const entry = readComplete(this.log.clients[READER], position);
    return entry?.kind === 'data' ? Buffer.from(entry.payload).toString() : entry?.kind;
  }

  trim(position: Position): void {
    this.log.ran(WRITER, (client) => trimEntry(client, position));
  }

  /** Flips a bit of `text` in the store's file. */
  damage(text: string): void {
    this.disk.flip(STORE_NAME, Buffer.from(this.disk.contents(STORE_NAME)).indexOf(text), 0);
  }

  /** Reopens the log as after a process exit without close(). */
  restarted(): Bench {
    return new Bench(this.disk.restarted());
  }
}

const isCorrupt = (error: unknown) => error instanceof TangoError && error.code === 'ERR_CORRUPT';
const fileReader = suite('file reader');

fileReader('finds every entry, in any order and after a restart', () => {
  const bench = new Bench();
  const positions = Array.from({ length: 100 }, (_, i) => bench.append(`entry ${i}`));
  bench.evict(positions[99]);
  for (const one of [bench, bench.restarted()]) {
    for (let i = 0; i < 100; i++) {
      const number = (i * 37) % 100;
      assert.is(one.read(positions[number]), `entry ${number}`);
    }
  }
});

fileReader('finds an entry that is evicted during the read', () => {
  const bench = new Bench();
  const position = bench.append('first');
  replace(bench.log.clients[READER].memory, 'locate', (locate) => (...values) => {
    bench.evict(position);
    return locate(...values);
  });
  assert.is(bench.read(position), 'first');
  assert.ok(position < bench.log.memory.sequencer.windowMark());
});

fileReader('rejects a page that was damaged after it was indexed', () => {
  const bench = new Bench();
  bench.append('first');
  const position = bench.append('victim');
  // Far enough to be in another page.
  const later = Array.from({ length: 50 }, () => bench.append('later'))[49];
  bench.evict(later);
  assert.equal([bench.read(position), bench.read(later)], ['victim', 'later']);
  bench.damage('victim');
  assert.throws(() => bench.read(position), isCorrupt);
  assert.is(bench.read(later), 'later');
});

fileReader('hides an entry that was trimmed alone, before or after its eviction', () => {
  const bench = new Bench();
  const positions = ['stays', 'early', 'late'].map((text) => bench.append(text));
  const readAll = (one: Bench) => positions.map((position) => one.read(position));
  bench.trim(positions[1]);
  bench.evict(positions[2]);
  assert.equal(readAll(bench), ['stays', 'trimmed', 'late']);
  bench.trim(positions[2]);
  assert.equal(readAll(bench), ['stays', 'trimmed', 'trimmed']);
  assert.equal(readAll(bench.restarted()), ['stays', 'trimmed', 'trimmed']);
});

fileReader('reports trimmed junk as trimmed', () => {
  const crashed = new Bench();
  const junk = crashed.append('last') + 1;
  const bench = crashed.restarted();
  bench.evict(junk);
  assert.is(bench.read(junk), 'junk');
  bench.trim(junk);
  for (const one of [bench, bench.restarted()]) assert.is(one.read(junk), 'trimmed');
});

fileReader('finds a trim in a segment that holds no position yet', () => {
  const bench = new Bench();
  const positions = Array.from({ length: 40 }, () => bench.append('entry'));
  bench.evict(positions[39]);
  // Each trim is a batch of its own. Together they are larger than a segment.
  for (const position of positions) {
    bench.trim(position);
    assert.is(bench.read(position), 'trimmed');
  }
});

fileReader.run();
