/** Tests `tangolog top` against a local log. */
import { createServer, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { UsageError } from '../../common/text/option-values.ts';
import type { DashboardStats } from '../../runtime/dashboard/dashboard-stats.ts';
import { Tango } from '../../runtime/tango.ts';
import { openLight } from '../../runtime/testing/in-thread-log.ts';
import { within } from '../../shared-memory/testing/within.ts';
import { screen, WIDTH } from './screen.ts';
import { statsUrl, streamStats, top } from './top-command.ts';

const DEADLINE_MS = 10_000;
const tops = suite('top');
let tango: Tango;
let url = '';

tops.before(async () => {
  tango = await openLight(Tango, { logBytes: 1024 * 1024, entryBytesMax: 64, attachMax: 4 });
  url = (await tango.dashboard()).url;
  for (let i = 0; i < 5; i++) await tango.log.append(new Uint8Array(8));
});
tops.after(() => within(DEADLINE_MS, 'a close', tango.close()));

/** A fake terminal that records its output. */
class Screen {
  readonly isTTY: boolean;
  readonly rows: number;
  text = '';
  #onText = (): void => {};

  constructor(isTTY: boolean, rows = 10) {
    this.isTTY = isTTY;
    this.rows = rows;
  }

  write(text: string): void {
    this.text += text;
    this.#onText();
  }

  /** Resolves once the output contains `words`. */
  shows(words: string): Promise<void> {
    const shown = new Promise<void>((resolve) => {
      this.#onText = () => this.text.includes(words) && resolve();
    });
    this.#onText();
    return within(DEADLINE_MS, words, shown);
  }
}

/** Starts a fake dashboard that sends `stats` once, and then passes the response to `go`. */
async function serving(
  stats: DashboardStats,
  go: (response: ServerResponse) => void,
): Promise<{ readonly address: string; readonly server: Server }> {
  const server = createServer((_request, response) => {
    response.writeHead(200, { 'Content-Type': 'text/event-stream' });
    response.write(`data: ${JSON.stringify(stats)}\n\n`);
    go(response);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, server };
}

async function firstStats(): Promise<DashboardStats> {
  const ending = new AbortController();
  for await (const stats of streamStats(statsUrl(url), ending.signal)) {
    ending.abort();
    return stats;
  }
  throw new Error('the stream delivered no statistics');
}

tops('prints once if the output is not a terminal', async () => {
  const page = new Screen(false);
  await within(DEADLINE_MS, 'one screen', top(url, page));
  assert.match(page.text, /^tangolog: serving, epoch 1, tail 5, 0 streams\n/);
  assert.match(page.text, /Appends +0\/s/);
  assert.not.match(page.text, /NaN|undefined/);
  assert.not.ok(page.text.includes('\x1b'));
});

tops('restores the terminal after an interrupt', async () => {
  const terminal = new Screen(true);
  const ended = top(url, terminal);
  await terminal.shows('tail');
  process.emit('SIGINT');
  await within(DEADLINE_MS, 'the end', ended);
  assert.ok(terminal.text.startsWith('\x1b[?1049h\x1b[?25l'));
  assert.ok(terminal.text.endsWith('\x1b[?25h\x1b[?1049l'));
  assert.is(terminal.text.split('\n').length, terminal.rows);
  assert.is(process.listenerCount('SIGINT'), 0);
});

tops('reports that the dashboard has closed while the log stays open', async () => {
  const dashboard = await tango.dashboard();
  const terminal = new Screen(true);
  const ended = top(dashboard.url, terminal);
  await terminal.shows('tail');
  await dashboard.close();
  await within(DEADLINE_MS, 'the end', ended);
  assert.ok(terminal.text.endsWith('the dashboard has closed\n'));
});

tops('shows recent events and a thread on a 24-row terminal', async () => {
  const changes = ['epoch 2: a new sequencer', 'thread 0 exited'];
  const stats: DashboardStats = {
    ...(await firstStats()),
    changes: changes.map((what) => ({ secondsAgo: 1, what })),
  };
  const { address, server } = await serving(stats, (response) => response.end());
  const terminal = new Screen(true, 24);
  await within(DEADLINE_MS, 'the end', top(address, terminal));
  server.close();
  for (const what of [...changes, 'owner']) assert.ok(terminal.text.includes(what), what);
});

tops('warns when a blocked thread stops sending', async () => {
  const { address, server } = await serving(await firstStats(), () => {});
  const terminal = new Screen(true);
  const ended = top(address, terminal, 1);
  await terminal.shows('no answer: the thread that serves the dashboard is busy');
  process.emit('SIGINT');
  await within(DEADLINE_MS, 'the end', ended);
  server.close();
  server.closeAllConnections();
});

tops('fits in 80 columns, and replaces control characters from the server', async () => {
  const stats = await firstStats();
  const threads = [{ ...stats.threads[0], roles: [`\x1b[2J${'attached, '.repeat(20)}`] }];
  const lines = screen({ ...stats, threads, tail: 2 ** 52 });
  assert.equal(
    lines.filter((line) => line.length > WIDTH || line.includes('\x1b')),
    [],
  );
  assert.ok(lines.some((line) => line.includes('?[2J')));
});

tops('accepts only dashboard URLs on this machine', () => {
  const expected = 'http://127.0.0.1:81/figures';
  for (const text of ['http://127.0.0.1:81/', '127.0.0.1:81', 'http://127.0.0.1:81/figures']) {
    assert.is(statsUrl(text).href, expected);
  }
  for (const text of ['http://example.com/', 'https://localhost/', 'localhost:81/a', '', 'a b']) {
    assert.throws(
      () => statsUrl(text),
      (error: unknown) => error instanceof UsageError,
    );
  }
});

tops('fails if the server is not a dashboard, or is not running', async () => {
  const server = createServer((_request, response) => response.end('hello'));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  const error = await top(`127.0.0.1:${port}`, new Screen(true)).catch((thrown) => thrown);
  server.close();
  server.closeAllConnections();
  assert.match(error.message, /is not a dashboard of this tangolog version/);
  const connectError = await top(`127.0.0.1:${port}`, new Screen(true)).catch((thrown) => thrown);
  assert.match(connectError.message, /^no dashboard answers at .*ECONNREFUSED/);
});

tops.run();
