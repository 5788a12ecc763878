import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { EntryKind } from './entry-layout.ts';
import { PayloadScratch } from './entry-writer.ts';
import { DECLINED, Lane, type LaneChain } from './lane.ts';
import { allocateSequencer, SequencerMemory } from './sequencer-memory.ts';
import { SlotOutcome, SlotWord } from './slots-layout.ts';
import { Staging } from './staging.ts';
import { Backpointers, streamOfHeader } from './stream-header.ts';
import { allocateThreadTable, ThreadTable } from './thread-table.ts';
import { allocateUnit, UnitMemory } from './unit-memory.ts';

const ANNE = 11;
const K = 4;
const SIZES = {
  streamHeaderWords: 3,
  slotCount: 64,
  chunkBytes: 4096,
  chunkCount: 4,
};
const FROM = 10;

const lanes = suite('lane');

class Bench {
  readonly units: UnitMemory[];
  readonly threads = new ThreadTable(allocateThreadTable(1));
  readonly sequencer = new SequencerMemory(
    allocateSequencer({ backpointers: K, streamsMax: 9 }),
    () => this.threads.notice(),
  );
  readonly lane: Lane;
  #sequence = 0;

  constructor(chains = 1, replicas = 2) {
    this.units = Array.from(
      { length: chains * replicas },
      () => new UnitMemory(allocateUnit(SIZES)),
    );
    const parts = this.units.map((unit) => ({
      unit,
      staging: new Staging(unit.chunks, ANNE),
      claimLimit: 0,
    }));
    const range: LaneChain[] = Array.from({ length: chains }, (_, i) => ({
      start: i,
      replicas: parts.slice(i * replicas, (i + 1) * replicas),
    }));
    const { threads, sequencer } = this;
    const thread = { incarnation: ANNE, threads, sequencer, scratch: new PayloadScratch() };
    this.lane = new Lane(thread, { epoch: 3, from: FROM, chains: range }, 8);
    sequencer.setBuilt(1);
    sequencer.setTail(FROM);
    this.reopen();
  }

  reopen(limit = FROM + 60): void {
    this.lane.open(this.threads.notices(), limit);
  }

  append(text: string, streams: readonly number[] = []): number {
    const payload = Buffer.from(text);
    return this.lane.append({
      payload,
      streams,
      kind: EntryKind.OBJECTS,
      sequence: ++this.#sequence,
    });
  }

  /** Returns an entry's text, its writer, and each of its streams followed by the backpointers. */
  read(unit: number, address: number, position: number): [string, number, number[][]] {
    const { reader, bytes } = this.units[unit];
    assert.is(reader.locate(address, position), SlotOutcome.WRITTEN);
    const text = Buffer.from(
      bytes.slice(reader.payloadOffset, reader.payloadOffset + reader.payloadBytes),
    );
    const streams = Array.from({ length: reader.streamCount }, (_, i) => {
      const at = reader.streamHeader(i);
      const pointers = new Backpointers(K);
      pointers.decode(reader.words, at, position);
      return [streamOfHeader(reader.words, at), ...pointers.positions.slice(0, pointers.count)];
    });
    return [text.toString(), reader.writerThread, streams];
  }
}

lanes('writes an entry to every replica, linked into its streams', () => {
  const bench = new Bench();
  assert.is(bench.append('one', [7]), FROM);
  assert.is(bench.append('two'), FROM + 1);
  const long = 'x'.repeat(500);
  assert.is(bench.append(long, [8, 7]), FROM + 2);
  for (const unit of [0, 1]) {
    assert.equal(bench.read(unit, 0, FROM), ['one', ANNE, [[7]]]);
    assert.equal(bench.read(unit, 1, FROM + 1), ['two', ANNE, []]);
    assert.equal(bench.read(unit, 2, FROM + 2), [long, ANNE, [[8], [7, FROM]]]);
  }
  assert.is(bench.sequencer.tail(), FROM + 3);
});

lanes('distributes entries across the chains round-robin', () => {
  const bench = new Bench(3, 1);
  for (let i = 0; i < 7; i++) assert.is(bench.append(`${i}`), FROM + i);
  // Chain i begins at address i.
  assert.is(bench.read(0, 2, FROM + 6)[0], '6');
  assert.is(bench.read(1, 2, FROM + 4)[0], '4');
  assert.is(bench.read(2, 3, FROM + 5)[0], '5');
});

lanes(
  'declines without side effects after a notice, at its limit, when closed, and when full',
  () => {
    const bench = new Bench();
    bench.threads.notice();
    assert.is(bench.append('one', [7]), DECLINED);
    bench.reopen(FROM);
    assert.is(bench.append('one', [7]), DECLINED);
    bench.lane.close();
    assert.is(bench.append('one', [7]), DECLINED);
    bench.reopen();
    assert.equal([bench.sequencer.tail(), bench.sequencer.streamsKnown], [FROM, 0]);
    let appended = 0;
    while (bench.append('x'.repeat(1000)) !== DECLINED) appended++;
    assert.is(appended, 12, 'three in each chunk');
    assert.is(bench.sequencer.tail(), FROM + appended);
    assert.is(bench.sequencer.lockOwner(), 0);
  },
);

lanes('declines positions below its range, which are written elsewhere', () => {
  const bench = new Bench(2);
  bench.sequencer.setTail(FROM - 1);
  assert.is(bench.append('one'), DECLINED);
  assert.is(bench.sequencer.tail(), FROM - 1);
});

lanes('declines once the disk rejects entries', () => {
  const bench = new Bench();
  bench.sequencer.setRejectReason(0);
  assert.is(bench.append('one'), FROM, 'the rejected appends used no position');
  bench.sequencer.setRejectReason(34);
  assert.is(bench.append('two'), DECLINED);
});

lanes('declines while another thread holds the lock', () => {
  const bench = new Bench();
  assert.ok(bench.sequencer.tryLock(99));
  assert.is(bench.append('one'), DECLINED);
  bench.sequencer.unlock();
  assert.is(bench.append('one'), FROM);
});

lanes('gives up a position that a filler has decided, and continues after it', () => {
  const bench = new Bench();
  assert.is(bench.units[0].slots.tryJunk(0), SlotOutcome.OK);
  const { chunks } = bench.units[0];
  for (let i = 0; i < 500; i++) {
    assert.is(bench.append('x'.repeat(1000)), DECLINED);
    bench.units[0].slots.tryTrim(0);
    bench.sequencer.setTail(FROM);
  }
  assert.ok(chunks.used(0) <= SIZES.chunkBytes && chunks.isFree(1), 'no bytes are lost');
  bench.sequencer.setTail(FROM + 1);
  assert.is(bench.units[1].slots.load(0), SlotWord.UNWRITTEN);
  assert.is(bench.append('two'), FROM + 1);
});

lanes('succeeds if a reader has already copied the entry to the next replica', () => {
  const bench = new Bench();
  assert.is(bench.units[1].slots.tryWrite(0, 4096), SlotOutcome.OK);
  assert.is(bench.append('one'), FROM);
});

lanes.run();
