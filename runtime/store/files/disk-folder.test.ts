import * as fs from 'node:fs';
import { constants, tmpdir } from 'node:os';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { DiskFolder, makeFolder, type SystemCalls } from './disk-folder.ts';
import { isFull, writeFully } from './file-system.ts';

const disk = suite('disk folder');

let path = '';

disk.before.each(() => {
  path = temporaryDirectory();
});

function bytes(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

function contents(name: string): string {
  return fs.readFileSync(join(path, name), 'latin1');
}

/** Returns the real system calls with some replaced. `calls` records the name of every call made. */
function withCalls(changed: Partial<SystemCalls>): { system: SystemCalls; calls: string[] } {
  const calls: string[] = [];
  const system = new Proxy({ ...fs, ...changed } as SystemCalls, {
    get(target, name: keyof SystemCalls) {
      calls.push(name);
      return target[name];
    },
  });
  return { system, calls };
}

function systemError(code: string): Error {
  return Object.assign(new Error(code), { code });
}

disk('reads what was written, also from and into shared memory', () => {
  const folder = new DiskFolder(path);
  const file = folder.create('log');
  const shared = new Uint8Array(new SharedArrayBuffer(4)).fill(7);
  writeFully(file, bytes('abcdef'), 0);
  writeFully(file, shared, 4);
  assert.is(file.size(), 8);
  file.sync();
  file.close();
  const again = folder.open('log');
  assert.ok(again);
  shared.fill(0);
  assert.is(again.read(shared, 2), 4);
  assert.equal([...shared], [99, 100, 7, 7]);
  again.close();
});

disk('reads fewer bytes only at the end of the file', () => {
  const file = new DiskFolder(path).create('log');
  writeFully(file, bytes('abc'), 0);
  const found = new Uint8Array(8);
  assert.is(file.read(found, 1), 2);
  assert.is(file.read(found, 3), 0);
  assert.is(file.read(found, 100), 0);
  file.close();
});

disk('fills the gap with zeros when writing past the end of the file', () => {
  const file = new DiskFolder(path).create('log');
  writeFully(file, bytes('a'), 3);
  assert.is(contents('log'), '\0\0\0a');
  file.close();
});

disk('ignores the file position of a shared descriptor', () => {
  const { system } = withCalls({
    openSync: (...args) => {
      const descriptor = fs.openSync(...args);
      fs.writeSync(descriptor, 'other');
      return descriptor;
    },
  });
  const file = new DiskFolder(path, system).create('log');
  writeFully(file, bytes('ab'), 0);
  writeFully(file, bytes('c'), 2);
  assert.is(contents('log'), 'abcer');
  file.close();
});

disk('rejects an invalid offset, which Node would treat as the current position', () => {
  const file = new DiskFolder(path).create('log');
  for (const at of [-1, 0.5, Number.NaN, 2 ** 53]) {
    assert.throws(() => file.write(bytes('a'), at), /a file offset/);
    assert.throws(() => file.read(new Uint8Array(1), at), /a file offset/);
  }
  assert.is(file.size(), 0);
  file.close();
});

disk('continues after short reads, short writes and EINTR', () => {
  let interrupted = 0;
  const { system } = withCalls({
    readSync: ((descriptor: number, into: Uint8Array, from: number, length: number, at: number) => {
      if (interrupted++ % 2 === 0) throw systemError('EINTR');
      return fs.readSync(descriptor, into, from, Math.min(length, 3), at);
    }) as typeof fs.readSync,
    writeSync: ((descriptor: number, of: Uint8Array, from: number, length: number, at: number) =>
      fs.writeSync(descriptor, of, from, Math.min(length, 2), at)) as typeof fs.writeSync,
  });
  const file = new DiskFolder(path, system).create('log');
  assert.is(file.write(bytes('abcdefgh'), 0), 2);
  writeFully(file, bytes('abcdefgh'), 0);
  const found = new Uint8Array(10);
  assert.is(file.read(found, 0), 8);
  assert.equal(found.subarray(0, 8), bytes('abcdefgh'));
  assert.is(interrupted, 8);
  file.close();
});

disk('tolerates a missing file in open and remove, and throws any other error', () => {
  const folder = new DiskFolder(path);
  assert.is(folder.open('log'), undefined);
  folder.remove('log');
  assert.throws(
    () => folder.rename('log.new', 'log'),
    (error: NodeJS.ErrnoException) => error.code === 'ENOENT',
  );
  fs.mkdirSync(join(path, 'log'));
  for (const call of ['open', 'create', 'remove'] as const) {
    assert.throws(
      () => folder[call]('log'),
      (error: NodeJS.ErrnoException) => /^E(?!NOENT)/.test(error.code ?? ''),
    );
  }
});

disk('replaces a file without affecting its open descriptors', () => {
  const folder = new DiskFolder(path);
  const old = folder.create('log');
  writeFully(old, bytes('old'), 0);
  const created = folder.create('log');
  assert.is(created.size(), 0);
  assert.is(old.size(), 3);
  old.close();
  created.close();
});

disk('renames over another file, and removes', () => {
  const folder = new DiskFolder(path);
  for (const name of ['log', 'log.new']) {
    const file = folder.create(name);
    writeFully(file, bytes(name), 0);
    file.close();
  }
  folder.rename('log.new', 'log');
  assert.equal(fs.readdirSync(path), ['log']);
  assert.is(contents('log'), 'log.new');
  folder.remove('log');
  assert.equal(fs.readdirSync(path), []);
});

disk('syncs files with fdatasync and the folder with fsync', () => {
  const { system, calls } = withCalls({});
  const folder = new DiskFolder(path, system, 'linux');
  const file = folder.create('log');
  calls.length = 0;
  file.sync();
  assert.equal(calls, ['fdatasyncSync']);
  folder.sync();
  assert.equal(calls.slice(1), ['openSync', 'fsyncSync', 'closeSync']);
  calls.length = 0;
  new DiskFolder(path, system, 'win32').sync();
  assert.equal(calls, []);
  file.close();
});

disk('ignores EINVAL when syncing a folder, but no other error', () => {
  for (const code of ['EINVAL', 'EIO']) {
    const { system, calls } = withCalls({
      fsyncSync: () => {
        throw systemError(code);
      },
    });
    const folder = new DiskFolder(path, system, 'linux');
    if (code === 'EINVAL') folder.sync();
    else assert.throws(() => folder.sync(), /EIO/);
    assert.is(calls.at(-1), 'closeSync');
  }
});

disk('closes a descriptor once, and does not use it afterwards', () => {
  const { system, calls } = withCalls({});
  const file = new DiskFolder(path, system).create('log');
  calls.length = 0;
  file.close();
  file.close();
  assert.is(calls.filter((name) => name === 'closeSync').length, 1);
  // This file gets the descriptor number of the closed file.
  const other = fs.openSync(join(path, 'other'), 'w');
  assert.throws(() => file.write(bytes('a'), 0), /"fd" is out of range/);
  assert.throws(() => file.sync(), /"fd" is out of range/);
  fs.closeSync(other);
  assert.is(contents('other'), '');
});

disk('creates a folder with its parents, and returns the outermost one created', () => {
  const outermost = join(path, 'a');
  const inner = join(outermost, 'b', 'c');
  assert.is(makeFolder(inner), outermost);
  assert.ok(fs.statSync(inner).isDirectory());
  assert.is(makeFolder(inner), undefined);
});

disk('throws if a folder cannot be created', () => {
  fs.writeFileSync(join(path, 'file'), '');
  const places = [join(path, 'file'), join(path, 'file', 'a')];
  if (process.platform === 'linux') places.push('/proc/a', '/proc/a/b');
  for (const place of places) assert.throws(() => makeFolder(place), /^E[A-Z]+: /);
});

disk('syncs the parents of a folder before it creates the first store there', () => {
  const inner = join(path, 'a', 'b');
  makeFolder(inner);
  const [opened, synced]: string[][] = [[], []];
  const { system } = withCalls({
    openSync: (name, flags, mode) => {
      // A parent that cannot be read is skipped.
      if (name === tmpdir()) throw systemError('EACCES');
      opened.push(String(name));
      return fs.openSync(name, flags, mode);
    },
    fsyncSync: () => void synced.push(opened[opened.length - 1]),
  });
  const folder = new DiskFolder(inner, system);
  folder.create('log').close();
  assert.equal(synced.splice(0).slice(0, 2), [join(path, 'a'), path]);
  folder.create('log.new').close();
  assert.equal(synced, []);
});

disk("gives a new file the owner and mode of the folder's store", () => {
  const folder = new DiskFolder(path);
  folder.create('log').close();
  if (process.getuid?.() === 0) fs.chownSync(join(path, 'log'), 1234, 5678);
  const ownership = (name: string): number[] => {
    const { uid, gid, mode } = fs.statSync(join(path, name));
    return [uid, gid, mode];
  };
  for (const mode of [0o600, 0o640, 0o666]) {
    fs.chmodSync(join(path, 'log'), mode);
    folder.create('log.new').close();
    assert.equal(ownership('log.new'), ownership('log'));
  }
});

disk('recognizes a quota by its number, for which Node has no code', () => {
  const errno = -constants.errno.EDQUOT;
  assert.ok(isFull(Object.assign(systemError('UNKNOWN'), { errno })));
  assert.not(isFull(Object.assign(systemError('EIO'), { errno: -constants.errno.EIO })));
});

disk.run();
