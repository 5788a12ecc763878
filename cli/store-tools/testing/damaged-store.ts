/** Builds stores whose segments have been reused, and damages one block of them. */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { LogMemory } from '../../../actors/log-memory.ts';
import { DiskFolder } from '../../../runtime/store/files/disk-folder.ts';
import { type OpenFile, STORE_NAME } from '../../../runtime/store/files/file-system.ts';
import { HeaderMarks, Mark } from '../../../runtime/store/format/header-marks.ts';
import { StoreScanner } from '../../../runtime/store/format/store-scanner.ts';
import { readHeader } from '../../../runtime/store/format/store-shape.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { open, type Tango } from '../../../tango-objects/tango.ts';

export const BLOCK_BYTES = 4096;
export const DAMAGES = ['zeroed', 'stale', 'unreadable'] as const;
export type Damage = (typeof DAMAGES)[number];

/** These sizes give segments of 64 KiB. */
const SIZES = { logBytes: 2 ** 21, entryBytesMax: 2 ** 14, historyBytes: 0 };
const [KEYS, CHANGES, CHANGES_PER_CHECKPOINT, VALUE_LENGTH] = [20, 140, 50, 1500];

/** The bytes of a store's file, and for each block, the bytes that it had before its last write. */
export interface StoreImage {
  readonly bytes: Buffer;
  readonly stale: Buffer;
}

export interface UsedStore {
  /** The entries of the map `orders`. */
  readonly entries: readonly (readonly [number, string])[];
  /** The file while the store is open and idle, which is also what a killed process leaves. */
  readonly killed: StoreImage;
  readonly closed: StoreImage;
}

export function openSmall(directory: string, processes: boolean): Promise<Tango> {
  return open({ directory, processes, ...SIZES });
}

export async function makeUsedStore(directory: string, processes: boolean): Promise<UsedStore> {
  await using tango = await openSmall(directory, processes);
  const orders = await tango.map<number, string>('orders');
  let image = nextImage(directory);
  for (let change = 1; change <= CHANGES; change++) {
    await orders.set(change % KEYS, `${change};`.padEnd(VALUE_LENGTH, 'x'));
    image = nextImage(directory, image);
    if (change % CHANGES_PER_CHECKPOINT !== 0) continue;
    await tango.forget(await tango.checkpoint());
    // A shared store reuses a segment only once its processes have published the trim.
    const { storeProgress } = new LogMemory(tango.handle.buffers);
    const trimMark = storeProgress?.trimMark() ?? 0;
    await until('the trim is published', () => (storeProgress?.retainedFrom() ?? 0) >= trimMark);
  }
  const entries = [...orders.entries()];
  await untilMarked(directory);
  const killed = nextImage(directory, image);
  await tango.close();
  return { entries, killed, closed: nextImage(directory, killed) };
}

/** Resolves once the file's durable mark covers the last batch. */
export async function untilMarked(directory: string): Promise<void> {
  const file = new DiskFolder(directory).open(STORE_NAME, 'r') as OpenFile;
  try {
    const { shape } = readHeader(file, STORE_NAME);
    const { number } = new StoreScanner(file, STORE_NAME, shape).scan().end;
    const marks = new HeaderMarks(file, shape.id);
    await until('the last batch is marked', () => marks.load().get(Mark.DURABLE) >= number);
  } finally {
    file.close();
  }
}

/** Reads the store's file, which was `before` at the last call. */
export function nextImage(directory: string, before?: StoreImage): StoreImage {
  const bytes = fs.readFileSync(join(directory, STORE_NAME));
  const stale = Buffer.alloc(bytes.length);
  for (let at = 0; before !== undefined && at < before.bytes.length; at += BLOCK_BYTES) {
    const isSame = blockOf(bytes, at).equals(blockOf(before.bytes, at));
    blockOf(isSame ? before.stale : before.bytes, at).copy(blockOf(stale, at));
  }
  return { bytes, stale };
}

export function blockOf(bytes: Buffer, at: number): Buffer {
  return bytes.subarray(at, at + BLOCK_BYTES);
}

/** Returns the bytes that the damaged block at the offset `at` has. */
export function damagedBlock({ bytes, stale }: StoreImage, at: number, damage: Damage): Buffer {
  if (damage === 'zeroed') return Buffer.alloc(BLOCK_BYTES);
  return blockOf(damage === 'stale' ? stale : bytes, at);
}

/** Throws EIO if a read of `length` bytes at `offset` touches the block at `at`. */
export function failReadOf(at: number, offset: number, length: number): void {
  if (offset >= at + BLOCK_BYTES || offset + length <= at) return;
  throw Object.assign(new Error('EIO: injected'), { code: 'EIO', syscall: 'read' });
}

/** Damages a block of a store on disk. An unreadable block affects this thread, until it is disposed. */
export function damageBlock(
  directory: string,
  image: StoreImage,
  at: number,
  damage: Damage,
): Disposable {
  const descriptor = fs.openSync(join(directory, STORE_NAME), 'r+');
  const { ino } = fs.fstatSync(descriptor);
  fs.writeSync(descriptor, damagedBlock(image, at, damage), 0, BLOCK_BYTES, at);
  fs.closeSync(descriptor);
  const original = fs.readSync;
  const install = (readSync: unknown): void => {
    Object.assign(fs, { readSync });
    syncBuiltinESMExports();
  };
  if (damage === 'unreadable') {
    install((fd: number, bytes: Uint8Array, from: number, length: number, offset: number) => {
      if (fs.fstatSync(fd).ino === ino) failReadOf(at, offset, length);
      return original(fd, bytes, from, length, offset);
    });
  }
  return { [Symbol.dispose]: () => install(original) };
}
