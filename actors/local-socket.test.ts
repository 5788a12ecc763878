import { spawnSync } from 'node:child_process';
import { readdirSync, writeFileSync } from 'node:fs';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { TangoError } from '../common/tango-error.ts';
import { onlyIf } from '../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../shared-memory/testing/fixtures.ts';
import { until, within } from '../shared-memory/testing/within.ts';
import { isBacklogFull, listen, newAddress, readLine } from './local-socket.ts';
import { removeStaleSockets } from './socket-file.ts';

const DEADLINE_MS = 5000;

const localSocket = suite('local socket');

const servers: Server[] = [];

/** The two ends of a connection. */
async function pair(): Promise<{ speaker: Socket; listener: Socket }> {
  const { path } = newAddress();
  const server = createServer();
  servers.push(server);
  const accepted = new Promise<Socket>((resolve) => server.once('connection', resolve));
  await new Promise<void>((resolve) => server.listen(path, resolve));
  const speaker = connect(path);
  speaker.on('error', () => {});
  const listener = await within(DEADLINE_MS, 'a connection', accepted);
  listener.on('error', () => {});
  return { speaker, listener };
}

localSocket.after.each(() => {
  for (const server of servers.splice(0)) server.close();
});

localSocket('creates a unique address and a secret each time', () => {
  const addresses = Array.from({ length: 100 }, newAddress);
  assert.is(new Set(addresses.map(({ path }) => path)).size, 100);
  assert.is(new Set(addresses.map(({ secret }) => secret)).size, 100);
  for (const { path, secret } of addresses) {
    assert.not(path.includes(secret), 'the path does not reveal the secret');
    assert.not(secret.includes('\n'));
  }
  assert.equal(structuredClone(addresses[0]), addresses[0]);
});

localSocket('leaves nothing in the file system where the system has abstract names', () => {
  if (process.platform === 'linux') assert.is(newAddress().path[0], '\0');
});

localSocket('has paths that fit where sockets are files', () => {
  const { TMPDIR } = process.env;
  try {
    for (const folder of [
      '/tmp',
      `/var/folders/zz/${'z'.repeat(30)}/T`,
      `/${'long/'.repeat(40)}`,
    ]) {
      process.env.TMPDIR = folder;
      for (const platform of ['darwin', 'freebsd'] as const) {
        const { path } = newAddress(platform);
        // Allow for the numeric suffix of the monitor's path.
        assert.ok(path.length + 11 <= 103, path);
        assert.ok(path.startsWith(folder.length < 60 ? folder : '/tmp/'), path);
      }
    }
  } finally {
    if (TMPDIR === undefined) delete process.env.TMPDIR;
    else process.env.TMPDIR = TMPDIR;
  }
});

onlyIf(process.platform !== 'win32', localSocket)(
  'removes the files of processes that are gone, and nothing else',
  async () => {
    const folder = temporaryDirectory();
    const dead = spawnSync(process.execPath, ['--version']).pid;
    const [left, leftToo, foreign, note, alive] = [
      `tangolog-${dead}-0123456789ab`,
      `tangolog-${dead}-0123456789ab-12`,
      `other-${dead}-0123456789ab`,
      `tangolog-${dead}-ba9876543210`,
      `tangolog-${process.pid}-0123456789ab`,
    ];
    for (const name of [left, leftToo, foreign, alive]) {
      const server = createServer();
      servers.push(server);
      await listen(server, join(folder, name));
    }
    writeFileSync(join(folder, note), 'no socket');
    removeStaleSockets(folder);
    assert.equal(readdirSync(folder).sort(), [foreign, alive, note].sort());
  },
);

localSocket('retries after Windows has waited in vain for a busy listener', () => {
  const { path } = newAddress('win32');
  assert.ok(isBacklogFull({ code: 'ETIMEDOUT' }, path));
  assert.not(isBacklogFull({ code: 'ENOENT' }, path));
});

localSocket('reports why listening failed', async () => {
  const listenError = async (path: string): Promise<unknown> =>
    listen(createServer(), path).then(
      () => undefined,
      (error) => error,
    );
  const error = await listenError('/no/such/folder/socket');
  assert.instance(error, TangoError);
  assert.is((error as TangoError).code, 'ERR_UNSUPPORTED');
  assert.match((error as TangoError).message, '/no/such/folder/socket');
});

localSocket('reads exactly one line, however it is fragmented', async () => {
  for (const pieces of [['hello\n'], ['he', 'llo', '\n'], ['hello\nand', ' more\nlines\n']]) {
    const { speaker, listener } = await pair();
    const lines: string[] = [];
    readLine(listener, (line) => lines.push(line));
    for (const piece of pieces) {
      const bytes = listener.bytesRead + piece.length;
      speaker.write(piece);
      await until('the piece arrives', () => listener.bytesRead === bytes);
    }
    await until('a line', () => lines.length > 0);
    listener.resume();
    speaker.end('last\n');
    await new Promise<void>((resolve) => listener.once('close', () => resolve()));
    assert.equal(lines, ['hello']);
  }
});

localSocket('reads an empty line, and no line from a peer that disconnects first', async () => {
  const { speaker, listener } = await pair();
  const lines: string[] = [];
  readLine(listener, (line) => lines.push(line));
  speaker.write('\n');
  await until('a line', () => lines.length > 0);
  assert.equal(lines, ['']);
  speaker.destroy();
  const other = await pair();
  readLine(other.listener, (line) => lines.push(line));
  other.speaker.end('half a line');
  await new Promise<void>((resolve) => other.listener.once('close', () => resolve()));
  assert.equal(lines, ['']);
});

localSocket('disconnects a peer that never ends its line', async () => {
  const { speaker, listener } = await pair();
  const lines: string[] = [];
  readLine(listener, (line) => lines.push(line));
  const cut = new Promise<void>((resolve) => listener.once('close', () => resolve()));
  for (let i = 0; i < 5; i++) speaker.write('x'.repeat(1000));
  await within(DEADLINE_MS, 'the end of the connection', cut);
  assert.equal(lines, []);
});

localSocket.run();
