/** Tests `tangolog recover`, and `tangolog export` of a damaged store, through the command line. */
import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { extname, join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { inLongRun, onlyIf } from '../../../shared-memory/testing/amounts.ts';
import { open } from '../../../tango-objects/tango.ts';
import { findRoot } from '../../../tools/tidy/source-tree.ts';
import { tangolog } from '../../tangolog.ts';
import type { RecoveryReport } from './recovery-report.ts';
import { type DamagedFile, flipped, garbled, zeroed } from './testing/damaged-stores.ts';

const HERE = import.meta.dirname;
const CLI = join(HERE, `../../../bench/tangolog${extname(import.meta.url)}`);
const REMEDY = 'run `tangolog recover DIR TO`';

let folder: string;
/** A store with a checkpoint, its whole history, and two later changes. */
let file: Buffer;

/** Runs the command line in this process. */
async function run(...args: readonly string[]) {
  const { stdout, stderr } = process;
  const [writeOut, writeErr] = [stdout.write, stderr.write];
  let [out, err] = ['', ''];
  stdout.write = (text) => (out += text) !== undefined;
  stderr.write = (text) => (err += text) !== undefined;
  try {
    return { code: await tangolog(args), out, err: err.replace(/^progress: .*\n/gm, '') };
  } finally {
    [stdout.write, stderr.write] = [writeOut, writeErr];
  }
}

function storeWith({ bytes }: DamagedFile): string {
  const directory = fs.mkdtempSync(join(folder, 'store-'));
  fs.writeFileSync(join(directory, 'log'), bytes);
  return directory;
}

function keysIn(exported: string): number {
  return exported.split('\n').filter((line) => line.includes('"key"')).length;
}

const command = suite('tangolog recover');

command.before(async () => {
  folder = fs.mkdtempSync(join(tmpdir(), 'tangolog-'));
  const directory = join(folder, 'original');
  {
    await using tango = await open({ directory, logBytes: 2 ** 21 });
    const [orders, users] = [await tango.map('orders'), await tango.map('users')];
    await users.set('ann', 'a user');
    await Promise.all(Array.from({ length: 998 }, (_, i) => orders.set(i, `order ${i};`)));
    await tango.checkpoint();
    // Otherwise the next change may share a batch with the checkpoint.
    await tango.flush();
    await orders.set(998, 'a later order');
    await orders.set(999, 'the last order');
  }
  file = fs.readFileSync(join(directory, 'log'));
});

command.after(() => fs.rmSync(folder, { recursive: true, force: true }));

command('export gives all data if only a checkpoint is damaged', async () => {
  const { code, out, err } = await run(
    'export',
    storeWith(flipped(file, file.lastIndexOf('order 500;'))),
  );
  assert.equal([code, keysIn(out), out.includes('"end":true')], [0, 1001, true], err);
  assert.match(err, 'warning: the objects are complete, but the store cannot be opened');
  assert.match(err, REMEDY);
});

command('export gives the changes that share a batch with a flipped bit in a state', async () => {
  // A backup packs all entries into one batch.
  const backup = join(folder, 'backup');
  assert.is((await run('backup', storeWith({ bytes: file }), backup)).code, 0);
  const packed = fs.readFileSync(join(backup, 'log'));
  const at = packed.lastIndexOf('order 500;');
  const { code, out, err } = await run('export', storeWith(flipped(packed, at)));
  assert.equal([code, keysIn(out), out.includes('"order 500;"')], [0, 1001, true], err);
  assert.match(err, `damaged bytes: ${at}\n`);
  // Nothing confirms the other entries of the batch after any other damage.
  for (const damaged of [garbled(packed, at), flipped(packed, packed.indexOf('a later order'))]) {
    const failed = await run('export', storeWith(damaged));
    assert.equal([failed.code, failed.out], [1, '']);
  }
});

inLongRun(command)(
  'export gives all data if the first block or a free segment is damaged',
  async () => {
    const free = Buffer.from(file).fill('not a batch', file.length - 8192);
    for (const damaged of [zeroed(file, 0), { bytes: free }]) {
      const { code, out, err } = await run('export', storeWith(damaged));
      assert.equal([code, keysIn(out)], [0, 1001], err);
    }
  },
);

inLongRun(command)('export says so if it cannot show that it is complete', async () => {
  // The zeros destroy the headers of entries, which might have been changes of "users".
  const bytes = Buffer.from(file);
  const end = file.indexOf('a later order') - 250;
  const store = storeWith({ bytes: bytes.fill(0, file.lastIndexOf('order 500;'), end) });
  const { code, out, err } = await run('export', store);
  assert.equal([code, keysIn(out), out.includes('"end":true')], [1, 1001, false], err);
  assert.match(err, /^uncertain: "users" \(map\)/m);
  assert.match(err, /\nERR_CORRUPT: the export may lack changes.*\n$/);
  const older = join(folder, 'older.jsonl');
  fs.writeFileSync(older, 'an older export');
  assert.is((await run('export', store, older)).code, 1);
  assert.is(fs.readFileSync(older, 'utf8'), 'an older export');
});

command(
  'reports a lost change, rescues the later change, and leaves the source alone',
  async () => {
    const at = file.indexOf('a later order');
    const damaged = garbled(file, at);
    const [store, to] = [storeWith(damaged), join(folder, 'new', 'rescued')];
    const failed = await run('export', store);
    assert.equal([failed.code, failed.out], [1, '']);
    assert.match(failed.err, /^ERR_CORRUPT: the store is damaged: .*`tangolog recover DIR TO`/);
    fs.chmodSync(join(store, 'log'), 0o400);
    const { code, out, err } = await run('recover', store, to, '--json');
    assert.equal(
      [code, err],
      [1, `ERR_CORRUPT: the new store lacks data, or may lack data: to=${to}\n`],
    );
    const { damagedBytes, lostPositions, objects }: RecoveryReport = JSON.parse(out);
    assert.ok(damagedBytes.length === 1 && damagedBytes[0].start < at && at < damagedBytes[0].end);
    assert.is(lostPositions[0].end - lostPositions[0].start, 1);
    assert.equal(objects, [
      { name: 'orders', class: 'map', status: 'damaged', positions: lostPositions },
      { name: 'users', class: 'map', status: 'complete', positions: [] },
    ]);
    assert.equal(fs.readdirSync(store), ['log']);
    assert.ok(fs.readFileSync(join(store, 'log')).equals(damaged.bytes));
    const exported = await run('export', to);
    assert.equal([keysIn(exported.out), exported.out.includes('the last order')], [1000, true]);
  },
);

inLongRun(command)(
  'corrects a flipped bit, and replaces what an interrupted run has left',
  async () => {
    const at = file.indexOf('a later order');
    const to = fs.mkdtempSync(join(folder, 'to-'));
    for (const name of ['log.new', 'lock']) fs.writeFileSync(join(to, name), 'unfinished');
    const { code, out } = await run('recover', storeWith(flipped(file, at)), to);
    assert.is(code, 0);
    assert.match(
      out,
      new RegExp(
        `^corrected a flipped bit at offset ${at}\nrecovered 2 objects .*\nnothing is missing\n$`,
      ),
    );
    assert.equal(fs.readdirSync(to), ['log']);
  },
);

command(
  'rejects a target that has a store or is inside the source, and a source that is no store',
  async () => {
    const [store, other] = [
      storeWith({ bytes: file }),
      storeWith({ bytes: Buffer.from('some text') }),
    ];
    const link = join(folder, 'link');
    fs.symlinkSync(store, link, 'junction');
    for (const to of [store, join(store, 'a', 'b'), join(link, 'a')])
      assert.is((await run('recover', store, to)).code, 2);
    assert.match(
      (await run('recover', store, other)).err,
      /^ERR_INVALID_ARGUMENT: .* already contains a store/,
    );
    const to = join(folder, 'unused');
    assert.match(
      (await run('recover', join(folder, 'missing'), to)).err,
      /^ERR_INVALID_ARGUMENT: /,
    );
    assert.match(
      (await run('recover', other, to)).err,
      /^ERR_CORRUPT: .* nothing can be recovered/,
    );
    assert.equal([fs.readdirSync(store), fs.readdirSync(to)], [['log'], []]);
  },
);

onlyIf(process.platform === 'linux', inLongRun(command))(
  'leaves no store if the target runs out of space',
  () => {
    const to = join(folder, 'full');
    const args = [process.execPath, CLI, 'recover', storeWith({ bytes: file }), to];
    const { status, stderr } = spawnSync('bash', ['-c', 'ulimit -f 32; exec "$@"', '-', ...args]);
    assert.match(String(stderr), /^ERR_DISK_FULL: /m);
    assert.equal([status, fs.readdirSync(to)], [1, []]);
  },
);

for (const processes of [false, true]) {
  inLongRun(command)(`reads a store that is open, with processes: ${processes}`, async () => {
    const directory = storeWith({ bytes: file });
    await using tango = await open({ directory, processes });
    await (await tango.map('users')).set('bob', 'a new user');
    await (await tango.map('users')).set('eve', 'the newest user');
    assert.is((await run('recover', directory, `${directory}-intact`)).code, 0);
    const log = fs.openSync(join(directory, 'log'), 'r+');
    fs.writeSync(log, 'damage', fs.readFileSync(log).indexOf('a new user'));
    fs.closeSync(log);
    assert.match((await run('recover', directory, `${directory}-new`)).out, 'damaged: "users"');
    assert.match((await run('export', `${directory}-new`)).out, 'the newest user');
  });
}

for (const format of [1, 2]) {
  inLongRun(command)(`rebuilds every object of a store in format ${format}`, async () => {
    const path = join(findRoot(HERE), `cli/store-tools/formats/format-${format}.log.gz`);
    const bytes = gunzipSync(fs.readFileSync(path));
    const expected = await run('export', storeWith({ bytes }));
    const store = storeWith(zeroed(bytes, 0));
    const elementsOf = (text: string): string[] => text.split('\n').slice(1);
    assert.equal(elementsOf((await run('export', store)).out), elementsOf(expected.out));
    assert.is((await run('recover', store, `${store}-new`)).code, 0);
    assert.equal(elementsOf((await run('export', `${store}-new`)).out), elementsOf(expected.out));
  });
}

command.run();
