/** Tests stores and tools on a disk that rejects every write, or the creation of every file and folder. */

import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { extname, join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { FORMAT } from '../../../runtime/store/format/store-shape.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { Peer } from '../processes/peer.ts';
import { withCaseFilter } from '../support/case-filter.ts';
import { formatIn, setFormat } from './refused-opens.ts';
import { canPreload, WriteShim } from './write-shim.ts';

const noSpace = withCaseFilter(suite('a disk without any space'));
const root = temporaryDirectory();
const here = import.meta.dirname;
const peers: Peer[] = [];

/** Makes calls fail in every folder named `disk`, while the file `no-writes` or `no-files` exists. */
const shim = new WriteShim(
  `return strstr(path, "/disk/") && !access("${root}/no-writes", F_OK);`,
  `static int cannotCreate(const char *path) {
    if (!access(path, F_OK) || !strstr(path, "/disk/") || access("${root}/no-files", F_OK)) return 0;
    errno = EDQUOT;
    return 1;
  }
  int ftruncate64(int fd, off64_t size) {
    return fails(fd, size, 0) ? -1 : syscall(SYS_ftruncate, fd, size);
  }
  int ftruncate(int fd, off_t size) __attribute__((alias("ftruncate64")));
  int mkdir(const char *path, mode_t mode) {
    return cannotCreate(path) ? -1 : syscall(SYS_mkdirat, AT_FDCWD, path, mode);
  }
  int open64(const char *path, int flags, ...) {
    va_list rest;
    va_start(rest, flags);
    if ((flags & O_CREAT) && cannotCreate(path)) return -1;
    return syscall(SYS_openat, AT_FDCWD, path, flags, va_arg(rest, int));
  }
  int open(const char *path, int flags, ...) __attribute__((alias("open64")));`,
);

function test(name: string, body: () => Promise<void>): void {
  (canPreload ? inLongRun(noSpace) : noSpace.skip)(name, async () => {
    Object.assign(process.env, shim.environment());
    await body();
    shim.checkIntercepted();
  });
}

noSpace.after.each(async () => {
  await Promise.all(peers.splice(0).map((peer) => peer.kill()));
  setLimits();
});

function setLimits(...limits: ('no-writes' | 'no-files')[]): void {
  for (const flag of ['no-writes', 'no-files']) rmSync(join(root, flag), { force: true });
  for (const flag of limits) writeFileSync(join(root, flag), '');
}

function newDirectory(): string {
  const disk = join(temporaryDirectory(), 'disk');
  mkdirSync(disk);
  return join(disk, 'store');
}

function opened(directory: string, processes = true): Promise<Peer> {
  return peers[peers.push(Peer.inProcess()) - 1].open({ directory, processes });
}

/** Resolves to 'ok', or to the code of the error. */
function add(peer: Peer, key: string): Promise<string> {
  return peer.run(async ({ tango }, key) => {
    const map = await tango.map('m');
    return map.set(key, 1).then(
      () => 'ok',
      (error) => error.code,
    );
  }, key);
}

async function addEventually(peer: Peer, key: string): Promise<void> {
  for (let result: string; (result = await add(peer, key)) !== 'ok';)
    assert.is(result, 'ERR_DISK_FULL');
}

function keysOf(peer: Peer): Promise<string> {
  return peer.run(async ({ tango }) => [...(await tango.map('m')).keys()].join(''));
}

/** Creates a store that has the key `a`. */
async function created(ending: 'close' | 'kill', processes = true): Promise<string> {
  const directory = newDirectory();
  const peer = await opened(directory, processes);
  assert.is(await add(peer, 'a'), 'ok');
  await (ending === 'close' ? peer.closeLog() : peer.kill());
  return directory;
}

function tool(...args: string[]) {
  const entry = join(here, `../../../bench/tangolog${extname(import.meta.url)}`);
  return spawnSync(process.execPath, [entry, ...args], {
    encoding: 'utf8',
    timeout: 60_000,
  });
}

for (const ending of ['close', 'kill'] as const) {
  test(`several processes open a store at once after a ${ending}, and write later`, async () => {
    const directory = await created(ending, ending === 'kill');
    setLimits('no-writes', 'no-files');
    const all = await Promise.all([1, 2, 3].map(() => opened(directory)));
    for (const peer of all) assert.is(await add(peer, 'x'), 'ERR_DISK_FULL');
    for (const peer of all) assert.is(await keysOf(peer), 'a');
    const listed = await all[0].run(({ tango }) => tango.stats().processes ?? []);
    assert.is(new Set(listed.map(({ process }) => process)).size, 3);
    setLimits();
    for (const [i, peer] of all.entries()) {
      await addEventually(peer, `${i}`);
      for (const reader of all) assert.is(await keysOf(reader), 'a012'.slice(0, i + 2));
    }
    for (const peer of all) await peer.closeLog();
    assert.is(await keysOf(await opened(directory, false)), 'a012');
  });
}

test('a process joins running processes on a full disk, and they respect its locks later', async () => {
  const directory = newDirectory();
  const running = await opened(directory);
  await add(running, 'a');
  setLimits('no-writes', 'no-files');
  const joined = await opened(directory);
  assert.equal([await add(joined, 'x'), await keysOf(joined)], ['ERR_DISK_FULL', 'a']);
  setLimits('no-files');
  await addEventually(running, 'b');
  assert.is(await keysOf(joined), 'ab');
  await addEventually(joined, 'c');
  await joined.run(async ({ tango }) => void (await (await tango.lock('l')).acquire()));
  const isFree = () =>
    running.run(async ({ tango }) => !!(await (await tango.lock('l')).tryAcquire()));
  assert.not(await isFree());
  assert.is(await keysOf(running), 'abc');
});

test('a process that opened on a full disk does not write beside an earlier format', async () => {
  const directory = await created('close', true);
  const earlier = await opened(directory);
  setLimits('no-writes', 'no-files');
  const late = await opened(directory);
  setFormat(directory, FORMAT - 1);
  setLimits();
  assert.is(await add(late, 'x'), 'ERR_LOCKED');
  await earlier.kill();
  await addEventually(late, 'b');
  assert.is(formatIn(directory), FORMAT);
});

test('a later process upgrades a killed store of format 2 that was opened on a full disk', async () => {
  const directory = newDirectory();
  const sample = join(here, '../../../../cli/store-tools/formats/d4e95d9/killed.log.gz');
  const bytes = gunzipSync(readFileSync(sample));
  mkdirSync(directory);
  writeFileSync(join(directory, 'log'), bytes);
  const format = (): number => readFileSync(join(directory, 'log')).readUInt32LE(12);
  setLimits('no-writes', 'no-files');
  const first = await opened(directory);
  const tail = await first.run(({ tango }) => tango.log.tail());
  const second = await opened(directory);
  await first.kill();
  assert.is(format(), 2);
  setLimits();
  await addEventually(second, 'a');
  assert.is(format(), FORMAT);
  assert.ok((await second.run(({ tango }) => tango.log.tail())) > tail, 'the window is skipped');
});

for (const processes of [false, true]) {
  test(`a store opens without its side files: processes=${processes}`, async () => {
    const directory = await created('close', false);
    setLimits('no-files');
    const peer = await opened(directory, processes);
    assert.equal([await add(peer, 'b'), await keysOf(peer)], ['ok', 'ab']);
    const failure = await opened(directory, !processes).catch((error) => error.code);
    assert.is(failure, 'ERR_LOCKED');
    await peer.closeLog();
    setLimits('no-writes', 'no-files');
    const reader = await opened(directory, processes);
    assert.equal([await add(reader, 'x'), await keysOf(reader)], ['ERR_DISK_FULL', 'ab']);
  });
}

test('the tools read a store on a full disk, and create no store there', async () => {
  const directory = await created('kill');
  const other = temporaryDirectory();
  const exported = join(other, 'export.jsonl');
  setLimits('no-writes', 'no-files');
  for (const command of ['inspect', 'verify']) assert.is(tool(command, directory).status, 0);
  writeFileSync(exported, tool('export', directory).stdout);
  for (const command of ['backup', 'recover']) {
    assert.is(tool(command, directory, join(other, command)).status, 0);
    assert.is(await keysOf(await opened(join(other, command))), 'a');
  }
  for (const limit of ['no-writes', 'no-files'] as const) {
    for (const exists of [false, true]) {
      const to = newDirectory();
      if (exists) mkdirSync(to);
      setLimits(limit);
      for (const args of [
        ['backup', directory, to],
        ['recover', directory, to],
        ['import', to, exported],
      ]) {
        const { status, stderr } = tool(...args);
        assert.ok(status !== 0 && /no space|disk is full/.test(stderr), `${args}: ${stderr}`);
        assert.not(existsSync(join(to, 'log')) || existsSync(join(to, 'log.new')));
      }
    }
  }
});

noSpace.run();
