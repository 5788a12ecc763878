/** `tangolog top URL`: shows the dashboard of a running log in a terminal. */
import { Command } from 'commander';
import { interruptible, SIGNALS } from '../../common/interrupts.ts';
import type { ProgressStream } from '../../common/text/progress.ts';
import type { DashboardStats } from '../../runtime/dashboard/dashboard-stats.ts';
import { screen, WIDTH } from './screen.ts';
import { statsUrl, streamStats } from './stats-stream.ts';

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
