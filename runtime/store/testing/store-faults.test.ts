/** Tests a store on a disk that fails each call in turn, and on a disk that damages stored data. */

import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../../actors/simulation/random.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { IS_LONG, inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { STORE_NAME } from '../files/file-system.ts';
import { Absent, BATCH_HEADER_BYTES } from '../format/batch.ts';
import { Mark } from '../format/header-marks.ts';
import { EMPTY } from '../format/segment-writer.ts';
import { segmentOffset } from '../format/segments.ts';
import { openStore, type StoreFile } from '../format/store-file.ts';
import { StoreScanner } from '../format/store-scanner.ts';
import { FORMAT, SHAPE_BYTES } from '../format/store-shape.ts';
import { StoreRewriter } from '../store-rewriter.ts';
import type { DiskFault } from './disk-calls.ts';
import { SimulatedDisk } from './simulated-disk.ts';
import { createStore, entryWith, payloadFor, smallShape } from './store-entries.ts';
import { Collected, type Step, StoreModel } from './store-model.ts';
import { StoreRun } from './store-run.ts';

const SHAPE = smallShape(512);
const SECTOR_BYTES = 512;
/** The size of a record for a run of positions without entries. */
const RUN_BYTES = 8;
/** One error of each kind: a broken disk, a full disk, an interrupted call and a denied call. */
const KINDS = ['EIO', 'ENOSPC', 'EINTR', 'EACCES'];
const CODES = IS_LONG
  ? [...KINDS, 'EDQUOT', 'EFBIG', 'EROFS', 'EMFILE', 'EAGAIN']
  : KINDS.slice(0, 1);

const faults = suite('store faults');

/** Runs the store three times, each until its first error. Returns the names of the failed calls. */
function runThreeTimes(disk: SimulatedDisk, model: StoreModel): string[] {
  const random = new Random(3);
  const failed: string[] = [];
  for (let runs = 3; runs > 0; runs--) {
    const run = new StoreRun(disk, model, SHAPE);
    try {
      run.open();
      for (let writes = 6; writes > 0; writes--) run.writeAny(random);
    } catch (error) {
      const { syscall } = error as NodeJS.ErrnoException;
      if (syscall === undefined) throw error;
      failed.push(syscall);
    }
    close(run);
    assert.is(disk.calls.openFiles, 0, 'no file is left open');
  }
  return failed;
}

/** Closes the store, tolerating an injected failure of the close call. */
function close(run: StoreRun): void {
  try {
    run.close();
  } catch (error) {
    assert.is((error as NodeJS.ErrnoException).syscall, 'close');
  }
}

function failInTurn(fault: Omit<DiskFault, 'call'>, shortWrites?: Random): Set<string> {
  const failed = new Set<string>();
  for (let call = 1; ; call++) {
    const disk = new SimulatedDisk();
    const model = new StoreModel();
    disk.calls.shortWrites = shortWrites;
    disk.calls.fail({ ...fault, call });
    for (const syscall of runThreeTimes(disk, model)) failed.add(syscall);
    for (const later of [disk.crashed(new Random(call)), disk.restarted()]) {
      runThreeTimes(later, model.copy());
    }
    if (disk.calls.failures === 0) return failed;
  }
}

for (const code of CODES) {
  faults(`every call fails in turn with ${code}, and nothing is lost`, () => {
    const failed = failInTurn({ code });
    assert.ok(failed.size > 0);
    assert.equal(failInTurn({ code, isPermanent: true }), failed);
  });
}

inLongRun(faults)('short writes followed by a failure lose nothing', () => {
  assert.equal([...failInTurn({ code: 'ENOSPC', calls: ['write'] }, new Random(1))], ['write']);
});

faults('a store that cannot be created for lack of space is removed', () => {
  const disk = new SimulatedDisk();
  disk.calls.fail({ code: 'ENOSPC', calls: ['write'], call: 2 });
  assert.throws(() => createStore(disk, SHAPE), /ENOSPC/);
  assert.is(disk.open('log.new'), undefined);
});

faults('the spare segment is used for a batch that frees another segment', () => {
  const disk = new SimulatedDisk();
  const run = new StoreRun(disk, new StoreModel(), SHAPE);
  run.open();
  const largest = new Uint8Array(payloadFor(SHAPE.segmentBytes - BATCH_HEADER_BYTES));
  run.write([entryWith(0, largest)]);
  disk.calls.fail({ code: 'ENOSPC', calls: ['write'], call: 2, isPermanent: true });
  run.write([entryWith(1, largest)], { trimMark: 1 });
  assert.is(disk.calls.failures, 0);
});

faults('a trim record is copied to a larger store even if the segment is nearly full', () => {
  const disk = new SimulatedDisk();
  const copy = new StoreRewriter(createStore(disk, SHAPE));
  copy.begin(0);
  const entry = entryWith(
    0,
    new Uint8Array(payloadFor(SHAPE.segmentBytes - 2 * BATCH_HEADER_BYTES)),
  );
  copy.entry(0, entry, 0, entry.length);
  copy.trimmed(0);
  copy.end({
    end: { ...EMPTY, mark: 1 },
    threads: 0,
    window: 0,
    cutBytes: 0,
    recordBytes: [],
    mayHaveTrims: true,
  });
  const { file } = openStore(disk) as StoreFile;
  const found = new Collected();
  new StoreScanner(file, STORE_NAME, SHAPE).read(found);
  assert.equal(found.contents, [Absent.TRIMMED]);
});

/** Creates a store that has reused its segments. Each batch has one entry. */
function usedStore(
  shape = SHAPE,
  payloadBytes = (batch: number) => 30 + 3 * batch,
): { disk: SimulatedDisk; model: StoreModel } {
  const disk = new SimulatedDisk();
  const model = new StoreModel();
  const run = new StoreRun(disk, model, shape);
  run.open();
  for (let batches = 0; batches < 14; batches++) {
    const { mark } = run.writer;
    const entry = entryWith(mark, new Uint8Array(payloadBytes(batches)).fill(batches));
    run.write([entry, Absent.JUNK, Absent.JUNK], { trimMark: Math.max(0, mark - 14) });
  }
  return { disk, model };
}

/** 'cut' means that the last batch was discarded and reported, 'gone' that it left no trace. */
type Outcome = 'right' | 'cut' | 'gone' | 'corrupt';

/** Opens a damaged store and classifies the result. Undetected damage fails the test. */
function outcomeOf(disk: SimulatedDisk, model: StoreModel): Outcome {
  const last = model.synced;
  // Only the last batch may be missing.
  const either = new StoreModel(last.before as Step);
  either.allow(last);
  try {
    const { cutBytes } = new StoreRun(disk, either, SHAPE).open();
    if (either.synced === last) return 'right';
    return cutBytes >= BATCH_HEADER_BYTES ? 'cut' : 'gone';
  } catch (error) {
    if (!(error instanceof TangoError)) throw error;
    assert.is(error.code, 'ERR_CORRUPT');
    assert.match(error.message, /: file=log, offset=\d+; .*`tangolog recover /);
    return 'corrupt';
  }
}

function count(outcomes: readonly Outcome[]): Record<Outcome, number> {
  const counts = { right: 0, cut: 0, gone: 0, corrupt: 0 };
  for (const outcome of outcomes) counts[outcome]++;
  return counts;
}

const FORMAT_AT = 12;

faults('a flipped bit is harmless, discards the last batch, or is reported', () => {
  const { disk, model } = usedStore();
  const { length } = disk.contents(STORE_NAME);
  const outcomes: Outcome[] = [];
  for (let at = 0; at < length; at++) {
    for (let bit = IS_LONG ? 0 : at % 8; bit < 8; bit += IS_LONG ? 1 : 8) {
      const damaged = disk.restarted();
      damaged.flip(STORE_NAME, at, bit);
      const outcome = outcomeOf(damaged, model);
      // A damaged mark is ignored.
      const isInMark = at >= Mark.ORIGIN && at < SECTOR_BYTES;
      // An earlier format with the current checksum is an interrupted upgrade.
      const format = FORMAT ^ (1 << bit);
      const isEarlierFormat = at === FORMAT_AT && format > 0 && format < FORMAT;
      const expected = isInMark || isEarlierFormat ? 'right' : 'corrupt';
      if (at < SHAPE_BYTES) assert.is(outcome, expected, `in the first block: offset=${at}`);
      outcomes.push(outcome);
    }
  }
  const { right, cut, corrupt } = count(outcomes);
  const last = model.synced.contents[0] as Uint8Array;
  const bits = IS_LONG ? 8 : 1;
  assert.is(cut, (BATCH_HEADER_BYTES + last.length + 8) * bits, 'all of the last batch');
  assert.ok(right > 0 && corrupt > SHAPE_BYTES * bits);
});

faults('a file truncated at any length is reported as corrupt', () => {
  const { disk, model } = usedStore();
  const { length } = disk.contents(STORE_NAME);
  for (let size = 0; size < length; size++) {
    const damaged = disk.restarted();
    damaged.truncate(STORE_NAME, size);
    assert.is(outcomeOf(damaged, model), 'corrupt', `size=${size}`);
  }
});

faults('a zeroed or misdirected sector is harmless or reported', () => {
  // No sector spans two batches, because damage to both of the last two batches is undetectable.
  const payloadBytes = payloadFor(2 * SECTOR_BYTES - BATCH_HEADER_BYTES - RUN_BYTES);
  const { disk, model } = usedStore(smallShape(4 * SECTOR_BYTES), () => payloadBytes);
  const bytes = disk.contents(STORE_NAME);
  const outcomes: Outcome[] = [];
  for (let to = 0; to < bytes.length; to += SECTOR_BYTES) {
    for (let from = -SECTOR_BYTES; from < bytes.length; from += SECTOR_BYTES) {
      if (from === to) continue;
      const damaged = new SimulatedDisk();
      const sector =
        from < 0 ? new Uint8Array(SECTOR_BYTES) : bytes.subarray(from, from + SECTOR_BYTES);
      const copy = bytes.slice();
      copy.set(sector, to);
      damaged.put(STORE_NAME, copy);
      outcomes.push(outcomeOf(damaged, model));
    }
  }
  const { right, corrupt } = count(outcomes);
  assert.ok(right > 0 && corrupt > 0);
});

faults('extra bytes at the end of the file are harmless', () => {
  const { disk, model } = usedStore();
  const bytes = disk.contents(STORE_NAME);
  for (const more of [1, 511, 512, 4096]) {
    const longer = new SimulatedDisk();
    const copy = new Uint8Array(bytes.length + more).fill(7);
    copy.set(bytes);
    longer.put(STORE_NAME, copy);
    assert.is(outcomeOf(longer, model), 'right');
  }
  assert.ok(bytes.length > segmentOffset(2, SHAPE.segmentBytes), 'it has grown');
});

faults.run();
