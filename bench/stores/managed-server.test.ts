import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { temporaryDirectory, thrownBy } from '../../shared-memory/testing/fixtures.ts';
import { within } from '../../shared-memory/testing/within.ts';
import { startServer } from './managed-server.ts';

const TEST_MS_MAX = 60_000;
/** An echo server that also prints a lot of output. */
const ECHO = `
  const { createServer } = require('node:net');
  console.log('word '.repeat(1e5));
  createServer((socket) => socket.pipe(socket)).listen(process.argv[1]);`;

/** A script whose last two lines fit into the retained output. */
const VERBOSE_FAILURE = 'printf "%0900d\\n" 1 2; echo bad option --xyz >&2; exit 3';

const server = suite('managed-server');

function start(command: (socket: string) => readonly string[]) {
  const folder = temporaryDirectory();
  const path = join(folder, 'socket');
  const plan = { name: 'echo', folder, address: { path }, probe: 'PING', readyReply: 'PING' };
  const started = startServer({ ...plan, command: command(path) });
  return { folder, started: within(TEST_MS_MAX, 'the start of a server', started) };
}

server('starts a server and removes its folder afterwards', async () => {
  const { folder, started } = start((socket) => [process.execPath, '-e', ECHO, socket]);
  await (await started)[Symbol.asyncDispose]();
  assert.not(existsSync(folder));
});

server('rejects with the last output of a server that exits immediately', async () => {
  const { folder, started } = start(() => ['sh', '-c', VERBOSE_FAILURE]);
  const { message } = (await thrownBy(started)) as Error;
  assert.is(message, `echo exited: ${'2'.padStart(900, '0')}\nbad option --xyz`);
  assert.not(existsSync(folder));
});

server.run();
