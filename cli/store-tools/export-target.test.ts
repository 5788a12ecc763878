/** Tests that an export which exits with 0 is complete, and that it harms no other file. */
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { extname, join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { onlyIf } from '../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { open } from '../../tango-objects/tango.ts';
import { exportTarget } from './export-target.ts';
import { CLI, type CommandResult, run, withoutProgress } from './testing/run-command.ts';

const RUN_MS_MAX = 120_000;
const SMALL = '{"key":1,"name":"Ann"}\n';
/** Several times the capacity of a pipe. */
const LARGE = `{"key":1,"name":"${'x'.repeat(300_000)}"}\n`;

const test = suite('export target');
const onLinux = onlyIf(existsSync('/proc/self/fd'), test);
const inNamespaces = onlyIf(spawnSync('unshare', ['-Urpfm', 'true']).status === 0, test);
let [store, folder] = ['', ''];

test.before(async () => {
  store = temporaryDirectory();
  await using tango = await open({ directory: store });
  for (const [name, line] of Object.entries({ small: SMALL, large: LARGE }))
    await (await tango.map(name)).set(1, { name: JSON.parse(line).name });
});

test.before.each(() => {
  folder = temporaryDirectory();
});

/** Runs a script in `folder`. `$SMALL` and `$LARGE` are commands that export the map of that name. */
function inShell(script: string, wrapper: readonly string[] = []): CommandResult {
  const tangolog = `${process.execPath} ${CLI}`;
  const exporting = `${tangolog} export ${store} --format jsonl --map`;
  const commands = { TANGOLOG: tangolog, SMALL: `${exporting} small`, LARGE: `${exporting} large` };
  const env = { ...process.env, ...commands, STORE: store, NODE: process.execPath };
  const [program, ...args] = [...wrapper, 'bash', '-o', 'pipefail', '-c', script];
  const options = { cwd: folder, env, encoding: 'utf8', timeout: RUN_MS_MAX } as const;
  const { status, stdout, stderr } = spawnSync(program, args, options);
  return { code: status, out: stdout, err: withoutProgress(stderr) };
}

const textOf = (name: string): string => readFileSync(join(folder, name), 'utf8');

onLinux('every command fails if its last write to a redirected file is short', () => {
  for (const command of [
    '$SMALL >> out',
    '$SMALL --gzip >> out',
    '$SMALL /dev/fd/3 3>> out',
    '$TANGOLOG inspect $STORE --json >> out',
    '$TANGOLOG bench --list >> out',
  ]) {
    // The limit on a file's size stands for a disk that has room for four more bytes.
    writeFileSync(join(folder, 'out'), 'x'.repeat(2 ** 20 - 4));
    const { code, err } = inShell(`ulimit -f 1024; ${command}`);
    assert.match(err, /^the (?:output|file) cannot be written: .*EFBIG/, command);
    assert.is(code, 1, command);
  }
});

onLinux('the path of a descriptor continues a redirected file', () => {
  const paths = ['/dev/stdout', 'link', '/dev/stderr 2>&1', '/proc/self/fd/3 3>&1'];
  const exports = paths.map((path) => `$SMALL ${path}; echo next;`).join(' ');
  const script = `set -e; ln -s /dev/stdout link; { echo first; ${exports} } > out`;
  assert.equal(inShell(script), { code: 0, out: '', err: '' });
  assert.is(textOf('out'), `first\n${`${SMALL}next\n`.repeat(paths.length)}`);
  for (const path of ['/dev/fd/3', '/proc/$$/fd/3']) {
    const { out } = inShell(`{ echo first >&3; $SMALL ${path}; echo last >&3; } 3> out`);
    assert.match(out, /^exported 1 record to /);
    assert.is(textOf('out'), `first\n${SMALL}last\n`);
  }
  inShell('exec 4>> out; $SMALL /proc/$$/fd/4 4>&-; true');
  assert.is(textOf('out'), `first\n${SMALL}last\n${SMALL}`, 'the descriptor of another process');
});

onLinux('an export to standard error has no notes in it', () => {
  inShell(`echo '{"a":"=1"}' | $TANGOLOG import formula --map m; ln -s /dev/stderr all.csv`);
  assert.match(inShell('$TANGOLOG export formula all.csv --map m 2> out').out, /^note: /);
  assert.match(textOf('out'), /^key,a\r?\n1,[^\n]*=1"?\r?\n$/);
});

onLinux('bench --json also continues a redirected file', () => {
  const script = 'echo first > out; $TANGOLOG bench random-read --quick --json /dev/fd/3 3>> out';
  const { code, err } = inShell(script);
  assert.is(code, 0, err);
  assert.ok(textOf('out').startsWith('first\n'));
  assert.is(JSON.parse(textOf('out').slice('first'.length)).results[0].name, 'random-read');
});

onLinux('the path of a descriptor reaches a socket, a slow pipe and a deleted file', () => {
  for (const script of [
    '$LARGE /dev/stdout',
    '$LARGE /dev/fd/3 3>&1 | { dd bs=1 count=20000 status=none; cat; }',
    'exec 3>&1; $LARGE >(cat >&3) > /dev/null',
    'exec 3> out 4< out; rm out; $LARGE /dev/stdout >&3 && cat <&4',
  ]) {
    const { code, out, err } = inShell(script);
    assert.equal([code, err, out === LARGE], [0, '', true], script);
  }
  inShell('$SMALL /dev/stdout > out.gz');
  assert.is(String(gunzipSync(readFileSync(join(folder, 'out.gz')))), SMALL);
});

onLinux("rejects a descriptor that is closed, Node's own, read-only or a store's file", () => {
  const target = new URL(`../../common/descriptors${extname(import.meta.url)}`, import.meta.url);
  const program = `
    import { readlinkSync } from 'node:fs';
    import { descriptorAt } from ${JSON.stringify(target.href)};
    for (let fd = 3; fd < 40; fd++)
      try {
        console.log(readlinkSync('/dev/fd/' + descriptorAt('/dev/fd/' + fd)));
      } catch {}`;
  writeFileSync(join(folder, 'accepted.mjs'), program);
  const accepted = inShell(
    'for fd in {3..39}; do eval "exec $fd>&-"; done; $NODE accepted.mjs 5> out',
  );
  assert.match(accepted.out, /\/out\n/);
  assert.not.match(accepted.out, /pipe|anon_inode/);
  writeFileSync(join(folder, 'in'), 'input');
  const log = readFileSync(join(store, 'log'));
  for (const [script, exitCode, message] of [
    ['ln -s /dev/fd/99 link; $SMALL link', 2, /^the descriptor is not open .*\/dev\/fd\/99; npx/],
    ['$SMALL /dev/stdin < in', 2, /^the descriptor is not open for writing/],
    ['$SMALL >> $STORE/log', 2, /outside the store's directory/],
    ['$TANGOLOG bench seal --quick --json /dev/fd/3 3<> $STORE/log', 2, /holds a store/],
  ] as const) {
    const { code, err } = inShell(script);
    assert.match(err, message);
    assert.is(code, exitCode, script);
  }
  assert.equal([textOf('in'), readFileSync(join(store, 'log')).equals(log)], ['input', true]);
});

test('overlapping exports with the same pid each install a complete file', async () => {
  const file = join(folder, 'out');
  const toFile = exportTarget(store, file);
  await toFile(async (write) => {
    await write('slow, ');
    await toFile((other) => other('a fast and longer export'));
    assert.is(textOf('out'), 'a fast and longer export');
    await write('complete');
  });
  assert.equal([textOf('out'), readdirSync(folder)], ['slow, complete', ['out']]);
});

onLinux('the name of the file may have the greatest length', async () => {
  const name = '.jsonl'.padStart(255, 'n');
  assert.is((await run('export', store, join(folder, name), '--map', 'small')).code, 0);
  assert.is(textOf(name), SMALL);
});

inNamespaces('a signal ends an export that is process 1', () => {
  const target = new URL(`./export-target${extname(import.meta.url)}`, import.meta.url);
  const program = `
    import { exportTarget } from ${JSON.stringify(target.href)};
    await exportTarget('store', 'out')(async (write) => {
      await write('half of a new one');
      await new Promise((resolve) => {
        const timer = setTimeout(resolve, ${RUN_MS_MAX});
        process.once('SIGTERM', () => resolve(clearTimeout(timer)));
        process.kill(1, 'SIGTERM');
      });
    });`;
  writeFileSync(join(folder, 'export.mjs'), program);
  const { code } = inShell('echo old > out; unshare -Urpf $NODE export.mjs');
  assert.equal([code, textOf('out'), readdirSync(folder)], [1, 'old\n', ['export.mjs', 'out']]);
});

inNamespaces('for a file that cannot be replaced, the message names -', () => {
  for (const [folderMode, exitCode, reason] of [
    ['rw', 1, 'EBUSY'],
    ['ro', 2, 'EROFS'],
  ] as const) {
    const script = `
      mkdir -p box; touch box/out; echo old > host
      mount --bind -o ${folderMode} box box; mount --bind host box/out
      $SMALL box/out; echo $? $(ls -A box) $(cat host)
      $SMALL - > box/out`;
    const { code, out, err } = inShell(script, ['unshare', '-Urm']);
    assert.match(err, new RegExp(`^the file cannot be written: .*${reason}.* export to - and`));
    assert.equal([out, code, textOf('host')], [`${exitCode} out old\n`, 0, SMALL]);
  }
});

test.run();
