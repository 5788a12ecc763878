import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../../actors/simulation/random.ts';
import { codeOfSync, temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { DiskFolder } from '../files/disk-folder.ts';
import { type Folder, type OpenFile, writeFully } from '../files/file-system.ts';
import { SimulatedDisk } from './simulated-disk.ts';

const SECTOR = 512;

const simulated = suite('simulated disk');

/** Builds one sector per letter, filled with that letter. A dot gives a sector of zeros. */
function sectors(letters: string, sectorBytes = SECTOR): Uint8Array {
  const bytes = new Uint8Array(letters.length * sectorBytes);
  [...letters].forEach((letter, index) => {
    const byte = letter === '.' ? 0 : letter.charCodeAt(0);
    bytes.fill(byte, index * sectorBytes, (index + 1) * sectorBytes);
  });
  return bytes;
}

/** The inverse of sectors(). A sector with mixed bytes is shown in full, in parentheses. */
function lettersOf(bytes: Uint8Array, sectorBytes = SECTOR): string {
  const text = Buffer.from(bytes).toString('latin1').replaceAll('\0', '.');
  const runs = text.match(new RegExp(`[^]{1,${sectorBytes}}`, 'g')) ?? [];
  return runs.map((run) => (run === run[0].repeat(sectorBytes) ? run[0] : `(${run})`)).join('');
}

/** Describes a folder's contents in the form `log=ab log.new=c`. */
function listing(disk: SimulatedDisk, names: readonly string[] = ['log', 'log.new']): string {
  const found = names.flatMap((name) => {
    const file = disk.open(name);
    file?.close();
    return file === undefined ? [] : [`${name}=${lettersOf(disk.contents(name))}`];
  });
  return found.join(' ');
}

function listingsOf(disks: Iterable<SimulatedDisk>): string[] {
  return [...new Set(Array.from(disks, (disk) => listing(disk)))].sort();
}

function diskWith(letters: string): { disk: SimulatedDisk; file: OpenFile } {
  const disk = new SimulatedDisk();
  disk.put('log', sectors(letters));
  return { disk, file: opened(disk) };
}

function opened(folder: Folder): OpenFile {
  const file = folder.open('log');
  assert.ok(file);
  return file;
}

simulated('behaves like a real folder', () => {
  const path = temporaryDirectory();
  const random = new Random(1);
  const folders: Folder[] = [new DiskFolder(path), new SimulatedDisk()];
  const names = ['a', 'b', 'c'];
  const seen = new Set<string>();
  /** Makes the same call on both folders and compares the results. */
  const both = (what: string, call: (folder: Folder) => unknown): void => {
    const [real, other] = folders.map((folder) => {
      let result: unknown;
      const code = codeOfSync(() => {
        result = call(folder);
      });
      return code === 'none' ? result : code;
    });
    assert.equal(other, real, what);
    seen.add(`${what} ${typeof real}`);
  };
  const inFile = (name: string, use: (file: OpenFile) => unknown) => (folder: Folder) => {
    const file = folder.open(name);
    const result = file && use(file);
    file?.close();
    return result;
  };
  for (let i = 0; i < 600; i++) {
    const [name, to] = [random.pick(names), random.pick(names)];
    const at = random.below(3000);
    const bytes = new Uint8Array(random.below(2000)).fill(i);
    const calls: Record<string, (folder: Folder) => unknown> = {
      create: (folder) => folder.create(name).close(),
      rename: (folder) => folder.rename(name, to),
      remove: (folder) => folder.remove(name),
      write: inFile(name, (file) => writeFully(file, bytes, at)),
      size: inFile(name, (file) => file.size()),
      read: inFile(name, (file) => [file.read(bytes, at), bytes.slice()]),
    };
    const what = random.pick([...Object.keys(calls), 'write', 'write', 'read', 'read']);
    both(what, calls[what]);
  }
  for (const what of ['rename string', 'rename undefined', 'read object', 'read undefined']) {
    assert.ok(seen.has(what), what);
  }
});

simulated('keeps what was synced, and any of the sectors that were not', () => {
  const { disk, file } = diskWith('abcd');
  file.write(sectors('X'), 0);
  file.sync();
  file.write(sectors('YZ'), SECTOR);
  assert.is(disk.crashCount(), 4);
  assert.equal(listingsOf(disk.everyCrash()), ['log=XYZd', 'log=XYcd', 'log=XbZd', 'log=Xbcd']);
  file.sync();
  assert.equal(listingsOf(disk.everyCrash()), ['log=XYZd']);
});

simulated('keeps growth in part, as zeros, or not at all', () => {
  const { disk, file } = diskWith('a');
  file.write(sectors('XY'), SECTOR);
  assert.is(disk.crashCount(), 7);
  assert.equal(listingsOf(disk.everyCrash()), [
    'log=a',
    'log=a.',
    'log=a..',
    'log=a.Y',
    'log=aX',
    'log=aX.',
    'log=aXY',
  ]);
});

simulated('may keep a sector as it was between two writes', () => {
  const { disk, file } = diskWith('a');
  file.write(sectors('X'), 0);
  file.write(sectors('Y'), 0);
  assert.equal(listingsOf(disk.everyCrash()), ['log=X', 'log=Y', 'log=a']);
});

simulated('tears a write between sectors of the size given, and nowhere else', () => {
  for (const [sectorBytes, images] of [
    [512, 256],
    [4096, 2],
  ] as const) {
    const disk = new SimulatedDisk(sectorBytes);
    disk.put('log', sectors('a', 4096));
    opened(disk).write(sectors('X', 4096), 0);
    const found = Array.from(disk.everyCrash(), (image) => lettersOf(image.contents('log')));
    assert.is(new Set(found).size, images);
    assert.ok(found.every((letters) => /^[aX]{8}$/.test(letters)));
  }
});

simulated('reads zeros past the size that a crash left, when the file grows again', () => {
  const disk = new SimulatedDisk();
  disk.put('log', new Uint8Array([1, 1]));
  const file = opened(disk);
  file.write(new Uint8Array([2]), 2);
  file.write(new Uint8Array([3]), 3);
  const found = Array.from(disk.everyCrash(), (image) => {
    const { length } = image.contents('log');
    opened(image).write(new Uint8Array([4]), 5);
    return `${length}: ${image.contents('log').join('')}`;
  });
  assert.equal(
    [...new Set(found)].sort(),
    ['2: 110004', '3: 110004', '3: 112004', '4: 110004', '4: 112004', '4: 112304'].sort(),
  );
});

simulated('may lose unsynced directory operations, but keeps their order for each name', () => {
  const disk = new SimulatedDisk();
  disk.put('log', sectors('a'));
  const file = disk.create('log.new');
  file.write(sectors('X'), 0);
  file.sync();
  assert.equal(listingsOf(disk.everyCrash()), ['log=a', 'log=a log.new=X']);
  disk.rename('log.new', 'log');
  assert.equal(listingsOf(disk.everyCrash()), ['log=X', 'log=a', 'log=a log.new=X']);
  disk.sync();
  assert.equal(listingsOf(disk.everyCrash()), ['log=X']);
  disk.remove('log');
  disk.create('log.new');
  assert.equal(listingsOf(disk.everyCrash()), ['', 'log.new=', 'log=X', 'log=X log.new=']);
});

simulated('may keep a new file but lose its contents', () => {
  const disk = new SimulatedDisk();
  disk.create('log').write(sectors('X'), 0);
  disk.sync();
  assert.equal(listingsOf(disk.everyCrash()), ['log=', 'log=.', 'log=X']);
});

simulated('crashes at random in each of the possible ways, and the same for the same seed', () => {
  const { disk, file } = diskWith('ab');
  file.write(sectors('XYZ'), 0);
  disk.create('log.new');
  const crashes = (seed: number): string[] => {
    const random = new Random(seed);
    return Array.from({ length: 1000 }, () => listing(disk.crashed(random)));
  };
  const found = crashes(1);
  assert.equal([...new Set(found)].sort(), listingsOf(disk.everyCrash()));
  assert.is([...disk.everyCrash()].length, disk.crashCount());
  assert.equal(crashes(1), found);
  assert.not.equal(crashes(2), found);
});

simulated('keeps unsynced data after a restart, but may lose it in a later power loss', () => {
  const { disk, file } = diskWith('a');
  file.write(sectors('X'), 0);
  disk.rename('log', 'log.new');
  const restarted = disk.restarted();
  assert.is(listing(restarted), 'log.new=X');
  assert.equal(listingsOf(restarted.everyCrash()), listingsOf(disk.everyCrash()));
  assert.is(restarted.crashCount(), 4);
});

simulated('is independent of its copies', () => {
  const { disk, file } = diskWith('ab');
  file.write(sectors('X'), 0);
  const copies = [disk.restarted(), ...disk.everyCrash()];
  const before = copies.map((copy) => listing(copy));
  file.write(sectors('YY'), 0);
  file.sync();
  disk.flip('log', 0, 0);
  assert.equal(
    copies.map((copy) => listing(copy)),
    before,
  );
  for (const copy of copies) opened(copy).write(sectors('Z'), SECTOR);
  assert.is(lettersOf(disk.contents('log').subarray(SECTOR)), 'Y');
});

simulated('fails the chosen call, once or permanently', () => {
  for (const isPermanent of [false, true]) {
    const { disk, file } = diskWith('a');
    disk.calls.fail({ code: 'EIO', call: 3, isPermanent: isPermanent });
    const codes = Array.from({ length: 5 }, () => codeOfSync(() => file.write(sectors('X'), 0)));
    const later = isPermanent ? 'EIO' : 'none';
    assert.equal(codes, ['none', 'none', 'EIO', later, later]);
    assert.is(disk.calls.failures, isPermanent ? 3 : 1);
    assert.is(disk.calls.counts.write, 5);
  }
});

simulated('reads from a full disk, and writes nothing to it', () => {
  const { disk, file } = diskWith('a');
  disk.calls.fail({ code: 'ENOSPC', call: 1, isPermanent: true });
  assert.is(file.read(new Uint8Array(SECTOR), 0), SECTOR);
  assert.is(
    codeOfSync(() => file.write(sectors('X'), 0)),
    'ENOSPC',
  );
  assert.is(
    codeOfSync(() => disk.create('log.new')),
    'ENOSPC',
  );
  disk.remove('log.new');
  assert.is(listing(disk), 'log=a');
});

simulated('fails only the chosen kinds of call', () => {
  const { disk, file } = diskWith('a');
  disk.calls.fail({ code: 'EIO', call: 2, calls: ['sync'] });
  file.sync();
  file.write(sectors('X'), 0);
  assert.is(
    codeOfSync(() => file.sync()),
    'EIO',
  );
});

simulated('does not repair a failed sync with a later sync', () => {
  const { disk, file } = diskWith('ab');
  file.write(sectors('XY'), 0);
  disk.calls.fail({ code: 'EIO', call: 1 });
  assert.throws(() => file.sync(), /EIO/);
  file.sync();
  assert.is(listing(disk), 'log=XY');
  const inDoubt = ['log=XY', 'log=Xb', 'log=aY', 'log=ab'];
  assert.equal(listingsOf(disk.everyCrash()), inDoubt);
  assert.equal(listingsOf(disk.restarted().everyCrash()), inDoubt);
  file.write(sectors('Z'), 0);
  file.sync();
  assert.equal(listingsOf(disk.everyCrash()), ['log=ZY', 'log=Zb']);
});

simulated('writes at least one byte in a short write', () => {
  const { disk, file } = diskWith('');
  disk.calls.shortWrites = new Random(1);
  const counts = Array.from({ length: 100 }, () => file.write(new Uint8Array(5), 0));
  assert.equal([...new Set(counts)].sort(), [1, 2, 3, 4, 5]);
  writeFully(file, sectors('XYZ'), 0);
  assert.is(listing(disk), 'log=XYZ');
  assert.is(file.write(new Uint8Array(0), 0), 0);
});

simulated('lets a test fail every call in turn, and check for files left open', () => {
  const replace = (disk: SimulatedDisk): void => {
    const file = disk.create('log.new');
    try {
      writeFully(file, sectors('X'), 0);
      file.sync();
    } finally {
      file.close();
    }
    disk.rename('log.new', 'log');
    disk.sync();
  };
  const failed: string[] = [];
  for (let call = 1; ; call++) {
    const { disk, file } = diskWith('a');
    file.close();
    disk.calls.fail({ code: 'EIO', call });
    try {
      replace(disk);
    } catch (error) {
      failed.push((error as NodeJS.ErrnoException).syscall ?? '');
    }
    assert.is(disk.calls.openFiles, 0);
    if (disk.calls.failures === 0) break;
  }
  assert.equal(failed, ['create', 'write', 'fdatasync', 'close', 'rename', 'syncFolder']);
});

simulated('lets a test inspect the disk or kill the process between any two calls', () => {
  const { disk, file } = diskWith('a');
  const seen: string[] = [];
  disk.calls.before = (call) => {
    seen.push(`${call} ${listingsOf(disk.restarted().everyCrash()).join(' ')}`);
    if (call === 'sync') throw new Error('killed');
  };
  file.write(sectors('X'), 0);
  assert.throws(() => file.sync(), /killed/);
  assert.equal(seen, ['write log=a', 'sync log=X log=a']);
  disk.calls.before = undefined;
  file.sync();
  assert.equal(listingsOf(disk.everyCrash()), ['log=X']);
});

simulated('flips bits and truncates files', () => {
  const { disk } = diskWith('ab');
  disk.flip('log', SECTOR + 1, 7);
  const bytes = sectors('ab');
  bytes[SECTOR + 1] ^= 0x80;
  assert.equal(disk.contents('log'), bytes);
  assert.is(disk.crashCount(), 1);
  disk.truncate('log', 3);
  assert.equal(disk.contents('log'), bytes.subarray(0, 3));
  assert.is(disk.crashCount(), 1);
  opened(disk).write(new Uint8Array([1]), 4);
  assert.equal([...disk.contents('log')], [97, 97, 97, 0, 1]);
});

simulated('rejects calls on a closed file, and closes a file only once', () => {
  const { disk, file } = diskWith('a');
  file.close();
  file.close();
  assert.is(disk.calls.openFiles, 0);
  assert.throws(() => file.write(sectors('X'), 0), /must be open/);
  assert.throws(() => file.sync(), /must be open/);
});

simulated.run();
