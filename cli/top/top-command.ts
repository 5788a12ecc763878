/** `tangolog top URL`: shows the dashboard of a running log in a terminal. */

import { get, type IncomingMessage } from 'node:http';
import { Command } from 'commander';
import { show } from '../../common/arguments.ts';
import { interruptible, SIGNALS } from '../../common/interrupts.ts';
import { UsageError } from '../../common/text/option-values.ts';
import type { ProgressStream } from '../../common/text/progress.ts';
import type { DashboardStats } from '../../runtime/dashboard/dashboard-stats.ts';
import { STATS_FORMAT } from '../../runtime/dashboard/dashboard-stats.ts';
import { screen, WIDTH } from './screen.ts';

/** Switches to the alternate screen and hides the cursor. LEAVE restores both. */
const ENTER = '\x1b[?1049h\x1b[?25l';
const LEAVE = '\x1b[?25h\x1b[?1049l';
const HOME = '\x1b[H';
const END_OF_LINE = '\x1b[K';
const END_OF_SCREEN = '\x1b[J';
const DEFAULT_ROWS = 24;
/**
 * Statistics arrive once per second. After this long without any, BUSY_WARNING is shown. The connection stays
 * open while the server thread is blocked, so only a timeout can detect that.
 */
const SILENCE_MS_MAX = 3000;
const BUSY_WARNING = 'no answer: the thread that serves the dashboard is busy';

/** The output: standard output, or a test double. */
export type Terminal = ProgressStream & { readonly rows?: number };

export function topCommand(): Command {
  return new Command('top')
    .summary('watch a running log in the terminal')
    .description('shows the statistics of tango.dashboard() once per second, until interrupted')
    .argument('<url>', 'URL returned by tango.dashboard(), such as http://127.0.0.1:4321/')
    .addHelpText(
      'after',
      '\nIf standard output is not a terminal, the command prints once and exits.',
    )
    .action((url: string) => top(url, process.stdout));
}

/**
 * Redraws the terminal until the dashboard closes or a signal arrives. If the output is not a terminal,
 * prints once and resolves.
 */
export async function top(
  address: string,
  terminal: Terminal,
  silenceMsMax = SILENCE_MS_MAX,
): Promise<void> {
  const url = statsUrl(address);
  await interruptible(SIGNALS, async (stop) => {
    try {
      const statsStream = streamStats(url, stop);
      if (terminal.isTTY) await redraw(statsStream, terminal, silenceMsMax);
      else if (await printOnce(statsStream, terminal)) return;
      if (!stop.aborted) terminal.write('the dashboard has closed\n');
    } catch (error) {
      if (!stop.aborted) throw error;
    }
  });
}

async function redraw(
  statsStream: AsyncIterable<DashboardStats>,
  terminal: Terminal,
  silenceMsMax: number,
): Promise<void> {
  let hasEntered = false;
  let silence: NodeJS.Timeout | undefined;
  try {
    for await (const stats of statsStream) {
      if (!hasEntered) terminal.write(ENTER);
      hasEntered = true;
      // Leave the last row empty: a newline there would scroll the screen.
      const lines = screen(stats).slice(0, (terminal.rows ?? DEFAULT_ROWS) - 1);
      // Truncate lines, because a longer line would wrap onto a second row.
      const width = terminal.columns || WIDTH;
      const text = lines.map((line) => `${line.slice(0, width)}${END_OF_LINE}\n`).join('');
      terminal.write(`${HOME}${text}${END_OF_SCREEN}`);
      clearTimeout(silence);
      const warning = `${HOME}${BUSY_WARNING.slice(0, width)}${END_OF_LINE}`;
      silence = setTimeout(() => terminal.write(warning), silenceMsMax);
    }
  } finally {
    clearTimeout(silence);
    if (hasEntered) terminal.write(LEAVE);
  }
}

/**
 * Prints the first sample that includes rates, which need two samples. Returns false if the dashboard
 * closes first.
 */
async function printOnce(
  statsStream: AsyncIterable<DashboardStats>,
  terminal: Terminal,
): Promise<boolean> {
  for await (const stats of statsStream) {
    if (stats.history.length === 0) continue;
    terminal.write(`${screen(stats).join('\n')}\n`);
    return true;
  }
  return false;
}

// Reads a dashboard's statistics from its event stream, which sends one event per second.

const RESPONSE_MS_MAX = 10_000;
const EVENT_CHARACTERS_MAX = 1024 * 1024;
const LOOPBACK = /^(?:localhost|127(?:\.\d{1,3}){3}|\[::1\])$/;

/**
 * Returns the URL of the statistics stream, given that URL or the dashboard's URL. `http://` is optional.
 * Throws UsageError if the host is not a loopback address.
 */
export function statsUrl(text: string): URL {
  const full = /^[a-z]+:\/\//i.test(text) ? text : `http://${text}`;
  const url = URL.canParse(full) ? new URL(full) : undefined;
  const isPath = url?.pathname === '/' || url?.pathname === '/figures';
  if (url?.protocol !== 'http:' || !isPath) {
    throw new UsageError(`top needs the URL returned by tango.dashboard(): ${show(text)}`);
  }
  if (!LOOPBACK.test(url.hostname)) {
    throw new UsageError(`top connects only to this machine: ${show(url.hostname)}`);
  }
  return new URL('/figures', url);
}

/** Yields the statistics until the dashboard closes. Throws if no dashboard is listening at the URL. */
export async function* streamStats(url: URL, signal: AbortSignal): AsyncGenerator<DashboardStats> {
  const response = await connect(url, signal);
  let text = '';
  try {
    for await (const part of response.setEncoding('utf8') as AsyncIterable<string>) {
      text += part;
      const events = text.split('\n\n');
      text = events.pop() ?? '';
      if (text.length > EVENT_CHARACTERS_MAX) throw notADashboardError(url);
      for (const event of events) yield parse(event, url);
    }
  } catch (error) {
    // Ignore the error if the dashboard closed in the middle of an event, or the command was interrupted.
    if ((error as NodeJS.ErrnoException).code !== 'ECONNRESET' && !signal.aborted) throw error;
  }
}

async function connect(url: URL, signal: AbortSignal): Promise<IncomingMessage> {
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const request = get(url, { signal, agent: false }, (message) => {
      request.setTimeout(0);
      resolve(message);
    });
    request.setTimeout(RESPONSE_MS_MAX, () => request.destroy(new Error('no answer')));
    request.on('error', (error) => {
      reject(new Error(`no dashboard answers at ${url.origin}: ${error.message}`));
    });
  });
  const isStream = response.headers['content-type'] === 'text/event-stream';
  if (response.statusCode === 200 && isStream) return response;
  response.destroy();
  if (response.statusCode === 503)
    throw new Error(`the dashboard at ${url.origin} has too many viewers`);
  throw notADashboardError(url);
}

function parse(event: string, url: URL): DashboardStats {
  let stats: Partial<DashboardStats> | null;
  try {
    stats = JSON.parse(event.replace(/^data: /, ''));
  } catch {
    throw notADashboardError(url);
  }
  if (stats?.format === STATS_FORMAT) return stats as DashboardStats;
  throw notADashboardError(url);
}

function notADashboardError(url: URL): Error {
  return new Error(`the server at ${url.origin} is not a dashboard of this tangolog version`);
}
