/** Tests `tangolog inspect`, `verify`, `backup`, `export` and `import` through the command line. */

import { spawn, spawnSync } from 'node:child_process';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { extname, join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { gunzipSync } from 'node:zlib';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import type { ApplyContext } from '../../runtime/objects/base/player.ts';
import { TangoObject } from '../../runtime/objects/base/tango-object.ts';
import { onlyIf } from '../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { within } from '../../shared-memory/testing/within.ts';
import { inStore } from '../../tango-objects/testing/support/any-store.ts';
import { describeStore, type StoreReport } from './inspect-store.ts';
import { CLI, type CommandResult, run, withoutProgress } from './testing/run-command.ts';

const RUN_MS_MAX = 20_000;

let folder: string;
let store: string;

const commands = suite('store commands');

commands.before(async () => {
  folder = temporaryDirectory();
  store = join(folder, 'store');
  await inStore(store, async (tango) => {
    const accounts = await tango.map('accounts');
    for (const [name, sum] of Object.entries({ alice: 1, bob: 2 })) await accounts.set(name, sum);
    await tango.counter('a name');
  });
});

/** Returns the contents and metadata of all files, except for their access times. */
function stateOf(directory: string): unknown {
  return readdirSync(directory, { recursive: true, withFileTypes: true }).map((entry) => {
    const path = join(entry.parentPath, entry.name);
    const { mtimeMs, ctimeMs, size, ino } = statSync(path);
    const bytes = entry.isFile() ? readFileSync(path, 'latin1') : '';
    return { path, mtimeMs, ctimeMs, size, ino, bytes };
  });
}

const EXPORT = [
  '{"tangolog":2,"logBytes":262144,"entryBytesMax":4096,"storageUnits":1,"replicas":1,"backpointers":4}',
  '{"object":"accounts","class":"map","key":"alice","value":1}',
  '{"object":"accounts","class":"map","key":"bob","value":2}',
  '{"object":"a name","class":"counter","value":0}',
  '{"tangolog":2,"end":true,"lines":3}',
  '',
].join('\n');

commands('inspect, verify and export report the contents, and change nothing', async () => {
  const before = stateOf(store);
  const { code, out } = await run('inspect', store);
  assert.is(code, 0);
  assert.match(out, /^closed {6}yes$/m);
  assert.match(out, /^accounts +map +2 +\d+$/m);
  assert.match(out, /^"a name" +counter +- +\d+$/m);
  const report = JSON.parse((await run('inspect', store, '--json')).out) as StoreReport;
  const strange = { name: 'a\u009b\u202eb', class: 'map', elements: 0, bytes: 1 };
  assert.match(describeStore({ ...report, objects: [strange] }), '"a\\u{9b}\\u{202e}b"');
  assert.is(report.openIn, null);
  assert.is(report.objects?.[0].elements, 2);
  assert.is(report.fileBytes, statSync(join(store, 'log')).size);
  assert.match((await run('verify', store)).out, /^ok: \d+ positions, 2 objects, 3 elements\n$/);
  assert.equal(await run('export', store), { code: 0, out: EXPORT, err: '' });
  assert.equal(stateOf(store), before);
});

commands('reads an open store and a crashed store, and changes neither', async () => {
  const crashed = join(folder, 'crashed');
  await inStore(store, async (tango) => {
    await (await tango.map('crashed')).set('carol', 3);
    await tango.flush();
    mkdirSync(crashed);
    for (const name of ['log', 'lock']) copyFileSync(join(store, name), join(crashed, name));
    await tango.drop('crashed');
    await tango.flush();
    const { code, out } = await run('inspect', store);
    assert.is(code, 0);
    assert.match(out, new RegExp(`^open {8}in process ${process.pid} on `, 'm'));
    assert.match(out, /^accounts +map +2 +\d+$/m);
    assert.match((await run('verify', store)).out, /^ok: \d+ positions, 2 objects, 3 elements\n$/);
    assert.equal(await run('export', store), { code: 0, out: EXPORT, err: '' });
  });
  const before = stateOf(crashed);
  const { out } = await run('inspect', crashed);
  assert.match(out, /^closed {6}no: its process exited first$/m);
  assert.match(out, /^crashed +map +1 +\d+$/m);
  const restored = join(folder, 'restored');
  assert.match((await run('backup', crashed, restored)).out, /^copied \d+ positions to /);
  assert.match((await run('inspect', restored)).out, /^closed {6}yes$/m);
  assert.is(await inStore(restored, async (copy) => (await copy.map('crashed')).get('carol')), 3);
  assert.equal(stateOf(crashed), before, 'the lock of the dead process is there as well');
});

commands('backup copies a closed store, and never writes to a directory with a store', async () => {
  const copy = join(folder, 'backups', 'monday');
  const before = stateOf(store);
  assert.is((await run('backup', store, copy)).code, 0);
  assert.equal(readdirSync(copy), ['log']);
  assert.equal(await run('verify', copy), await run('verify', store));
  assert.is((await run('export', copy)).out, EXPORT);
  for (const from of [copy, store]) {
    const { code, err } = await run('backup', from, store);
    assert.is(code, 1);
    assert.match(err, /^ERR_INVALID_ARGUMENT: .* already contains a store/);
  }
  assert.equal(stateOf(store), before);
});

commands('export counts the entries from log.append, with or without streams', async () => {
  const raw = join(folder, 'raw');
  await inStore(raw, async (tango) => {
    await (await tango.map('map')).set(1, 1);
    await tango.checkpoint();
    await tango.log.append(Uint8Array.of(1));
    await tango.log.append(Uint8Array.of(2), { streams: [7] });
  });
  const { code, err } = await run('export', raw, '--partial');
  assert.equal([code, err], [0, 'not exported: 2 entries from log.append, outside any object\n']);
});

/** A custom object that cannot be exported, because it defines references(). */
class Places extends TangoObject<number> {
  static readonly typeName = 'places';
  protected apply(): void {}
  protected checkpoint(): null {
    return null;
  }
  protected restore(): void {}
  protected override references(): Iterable<ApplyContext> {
    return [];
  }
  protected override relocation(): undefined {}
  add(): Promise<unknown> {
    return this.update(1);
  }
}

commands('an export that skips an object does not replace a file', async () => {
  const [places, file] = [join(folder, 'places'), join(folder, 'places.jsonl')];
  await inStore(places, async (tango) => (await tango.object(Places, 'places')).add());
  assert.is((await run('export', places, file)).code, 1);
  assert.match(readFileSync(file, 'utf8'), /^\{"tangolog":2,[^\n]*\n$/, 'a new file lacks its end');
  writeFileSync(file, 'an older one');
  const before = readdirSync(folder);
  const { code, out, err } = await run('export', places, file);
  assert.equal([code, out], [1, '']);
  assert.match(err, /^not exported: "places".*\nERR_UNSUPPORTED: an incomplete export does not/);
  assert.is(readFileSync(file, 'utf8'), 'an older one');
  assert.equal(readdirSync(folder), before);
});

commands('import explains the order of its arguments if they are swapped', async () => {
  const [file, target] = [join(folder, 'swapped.jsonl'), join(folder, 'swapped')];
  writeFileSync(file, '');
  const remedy = 'the order is tangolog import <dir> [file]';
  const swapped = await run('import', file, target);
  assert.match(swapped.err, `it is a file: dir=${file} file=${target}; ${remedy}`);
  const fileOnly = await run('import', file);
  assert.match(fileOnly.err, `it is a file: dir=${file}; ${remedy}`);
  assert.equal([swapped.code, fileOnly.code, existsSync(target)], [2, 1, false]);
});

commands('verify reports the location of damage, and changes nothing', async () => {
  const damaged = join(folder, 'damaged');
  await inStore(damaged, async (tango) => {
    const list = await tango.list('list');
    for (let i = 0; i < 5; i++) await list.push('some text'.repeat(20));
  });
  const log = join(damaged, 'log');
  const good = readFileSync(log);
  const at = good.indexOf('some text') + 3;
  good[at] ^= 1;
  writeFileSync(log, good);
  const before = stateOf(damaged);
  const { code, err } = await run('verify', damaged);
  assert.is(code, 1);
  const [, offset] =
    /^ERR_CORRUPT: the store is damaged: file=log, offset=(\d+); .*`tangolog recover .*\n$/.exec(
      err,
    ) ?? [];
  // The reported offset is the start of the damaged batch.
  assert.ok(at - Number(offset) > 0 && at - Number(offset) < 400, err);
  assert.equal(stateOf(damaged), before);
  assert.is((await run('export', damaged, join(folder, 'none'))).code, 1);
  assert.not(existsSync(join(folder, 'none')), 'a failed export leaves no file');
  assert.equal(await run('backup', damaged, join(folder, 'no-backup')), { code, out: '', err });
  assert.equal(readdirSync(join(folder, 'no-backup')), []);
});

commands('import reads UTF-16 from standard input, and export writes a file', async () => {
  const copy = join(folder, 'new', 'copy');
  const file = join(folder, 'export.jsonl');
  const child = spawn(process.execPath, [CLI, 'import', copy], {
    stdio: ['pipe', 'pipe', 'pipe'],
  });
  try {
    let printed = '';
    for (const output of [child.stdout, child.stderr])
      output.on('data', (text) => (printed += text));
    const ended = new Promise((resolve) => child.once('close', resolve));
    child.stdin.end(Buffer.from(`\ufeff${EXPORT.replaceAll('\n', '\r\n')}`, 'utf16le'));
    assert.is(await within(RUN_MS_MAX, 'an import', ended), 0, printed);
    assert.is(withoutProgress(printed), `imported 2 objects into ${copy}\n`);
  } finally {
    child.kill('SIGKILL');
  }
  writeFileSync(file, 'an older one');
  assert.is((await run('export', copy, file)).out, `exported 2 objects to ${file}\n`);
  assert.is(readFileSync(file, 'utf8'), EXPORT);
  const again = await run('import', copy, file);
  assert.is(again.code, 1);
  assert.match(again.err, /^ERR_INVALID_ARGUMENT: the directory already contains a store/);
});

/** Runs a shell command, in which $TANGOLOG expands to the program. */
function inShell(command: string): CommandResult {
  const env = { ...process.env, TANGOLOG: `${process.execPath} ${CLI}`, STORE: store };
  const { status, stdout, stderr } = spawnSync('bash', ['-c', command], {
    cwd: folder,
    env,
    encoding: 'utf8',
    timeout: RUN_MS_MAX,
  });
  return { code: status, out: stdout, err: withoutProgress(stderr) };
}

onlyIf(existsSync('/dev/full'), commands)('reports an output error, and exits with 1', () => {
  const [full, closed] = [
    inShell('$TANGOLOG export $STORE > /dev/full'),
    // `true` has exited, so the pipe has no reader.
    inShell('exec 3> >(true); wait $!; $TANGOLOG --version >&3'),
  ];
  const text = 'the output cannot be written: ';
  assert.equal(full, {
    code: 1,
    out: '',
    err: `${text}ENOSPC: no space left on device, write\n`,
  });
  assert.equal(closed, { code: 1, out: '', err: `${text}the reader closed the pipe\n` });
  const { code, err } = inShell('$TANGOLOG export $STORE /dev/full');
  assert.is(code, 1);
  const reason = 'ENOSPC: no space left on device';
  assert.is(err, `the file cannot be written: file=/dev/full: ${reason}\n`);
});

commands('a .gz name or --gzip compresses an export, and import detects it', async () => {
  const file = join(folder, 'night.jsonl.gz');
  assert.is((await run('export', store, file)).code, 0);
  assert.is(gunzipSync(readFileSync(file)).toString(), EXPORT);
  const { out } = await run('export', store, '--gzip');
  assert.is(gunzipSync(Buffer.from(out, 'latin1')).toString(), EXPORT);
  const { code, err } = await run('import', join(folder, 'unzipped'), file);
  assert.equal({ code, err }, { code: 0, err: '' });
});

commands(
  'an interrupted export preserves the older file, and leaves no temporary file',
  async () => {
    const nights = join(folder, 'nights');
    mkdirSync(nights);
    writeFileSync(join(nights, 'night.jsonl'), 'an older one');
    const target = new URL(`./export-target${extname(import.meta.url)}`, import.meta.url);
    const program = `
    import { exportTarget } from ${JSON.stringify(target.href)};
    await exportTarget('store', 'night.jsonl')(async (write) => {
      await write('half of a new one');
      process.kill(process.pid, 'SIGTERM');
      await new Promise((resolve) => setTimeout(resolve, ${RUN_MS_MAX}));
    });`;
    const args = ['--input-type=module', '--eval', program];
    const { signal } = spawnSync(process.execPath, args, { cwd: nights, timeout: 2 * RUN_MS_MAX });
    assert.is(signal, 'SIGTERM');
    assert.equal(readdirSync(nights), ['night.jsonl']);
    assert.is(readFileSync(join(nights, 'night.jsonl'), 'utf8'), 'an older one');
  },
);

commands(
  'an import that is interrupted while waiting for input leaves nothing behind',
  async () => {
    const copy = join(folder, 'interrupted');
    const child = spawn(process.execPath, [CLI, 'import', copy], {
      stdio: ['pipe', 'ignore', 'pipe'],
    });
    try {
      let err = '';
      child.stderr.on('data', (text) => (err += text));
      const ended = new Promise((resolve) => child.once('close', resolve));
      child.stdin.write(EXPORT.slice(0, -10));
      const begun = async (): Promise<void> => {
        while (!existsSync(join(copy, 'import.unfinished'))) await setTimeout(10);
      };
      await within(RUN_MS_MAX, 'an import', begun());
      child.kill('SIGTERM');
      assert.is(await within(RUN_MS_MAX, 'its end', ended), 1, err);
      assert.is(withoutProgress(err), 'ERR_ABORTED: the import was interrupted\n');
    } finally {
      child.kill('SIGKILL');
    }
    assert.not(existsSync(copy));
  },
);

commands('a missing store or file is an error, and nothing is created', async () => {
  const before = readdirSync(folder);
  const none = join(folder, 'none');
  for (const command of ['inspect', 'verify', 'export', 'backup', 'shell']) {
    for (const directory of [none, folder]) {
      const to = command === 'backup' ? [join(folder, 'to')] : [];
      const { code, err } = await run(command, directory, ...to);
      assert.is(code, 1);
      assert.match(err, 'ERR_INVALID_ARGUMENT: there is no such directory, or no store in it: ');
    }
  }
  for (const directory of [none, store]) {
    const file = join(folder, 'no-file');
    const { code, err } = await run('import', directory, file);
    assert.is(code, 2);
    const reason = 'ENOENT: no such file or directory';
    assert.is(err, `the file cannot be read: file=${file}: ${reason}\n`);
  }
  assert.equal(readdirSync(folder), before);
});

commands('reports a usage error in one sentence', async () => {
  for (const [args, message] of [
    [['verify'], 'verify needs an argument: directory of a store, or of an incremental backup'],
    [['inspect', ''], 'the directory path must not be empty'],
    [['import', '', 'a'], 'the directory path must not be empty'],
    [['verify', 'a', 'b'], 'verify takes one argument, but got "a" "b"'],
    [['export', 'a', 'b', 'c'], 'export takes 2 arguments, but got "a" "b" "c"'],
    [['inspect', 'a', '--jsn'], 'inspect has no option --jsn: did you mean --json?'],
    [['import', 'a', folder], `the file cannot be read: file=${folder}: it is a directory`],
    [['export', store, folder], `the file cannot be written: file=${folder}: EISDIR: illegal`],
    [
      ['export', store, '/none/a'],
      'the file cannot be written: file=/none/a: ENOENT: no such file',
    ],
    [['export', store, join(CLI, 'a')], `the file cannot be written: file=${CLI}/a: ENOTDIR`],
    [['export', store, join(store, 'log')], "the file must be outside the store's directory: "],
  ] as const) {
    const { code, err } = await run(...args);
    assert.is(code, 2);
    assert.ok(err.startsWith(message), err);
  }
});

commands.run();
