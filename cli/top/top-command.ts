/** `tangolog top URL`: what the dashboard of a running log shows, in a terminal. */
import { Command } from 'commander';
import type { LogFigures } from '../../runtime/dashboard/log-figures.ts';
import { interruptible, SIGNALS } from '../interrupts.ts';
import type { ProgressStream } from '../run/progress.ts';
import { figuresAddress, figuresFrom } from './figures-stream.ts';
import { screen, WIDTH } from './screen.ts';

/** A screen of its own, without a cursor: what was there before comes back. */
const ENTER = '\x1b[?1049h\x1b[?25l';
const LEAVE = '\x1b[?25h\x1b[?1049l';
const HOME = '\x1b[H';
const END_OF_LINE = '\x1b[K';
const END_OF_SCREEN = '\x1b[J';
const ROWS_USUAL = 24;
/** Figures come once a second. A connection to a thread that blocks stays open: only the silence tells. */
const SILENCE_MS_MAX = 3000;
const SILENT = 'no answer: the thread that serves the dashboard is busy';

/** Where it is shown: standard output, or what a test has instead. */
export type Terminal = ProgressStream & { readonly rows?: number };

export function topCommand(): Command {
  return new Command('top')
    .summary('watch a running log in the terminal')
    .description('shows the log of tango.dashboard(), once a second, until interrupted')
    .argument('<url>', 'address that tango.dashboard() gives, as http://127.0.0.1:4321/')
    .addHelpText('after', '\nWhere standard output is no terminal, it shows one second and ends.')
    .action((url: string) => top(url, process.stdout));
}

/** Resolves once the dashboard has ended, or with an interrupt; after one look where there is no terminal. */
export async function top(
  address: string,
  terminal: Terminal,
  silenceMsMax = SILENCE_MS_MAX,
): Promise<void> {
  const url = figuresAddress(address);
  await interruptible(SIGNALS, async (stop) => {
    try {
      const figures = figuresFrom(url, stop);
      if (terminal.isTTY) await redraw(figures, terminal, silenceMsMax);
      else if (await printOnce(figures, terminal)) return;
      if (!stop.aborted) terminal.write('the dashboard has ended\n');
    } catch (error) {
      if (!stop.aborted) throw error;
    }
  });
}

async function redraw(
  figures: AsyncIterable<LogFigures>,
  terminal: Terminal,
  silenceMsMax: number,
): Promise<void> {
  let hasEntered = false;
  let silence: NodeJS.Timeout | undefined;
  try {
    for await (const now of figures) {
      if (!hasEntered) terminal.write(ENTER);
      hasEntered = true;
      // The last row stays free: a line that ends there would move the others.
      const lines = screen(now).slice(0, (terminal.rows ?? ROWS_USUAL) - 1);
      // One that is longer than the terminal is wide would take two.
      const width = terminal.columns || WIDTH;
      const text = lines.map((line) => `${line.slice(0, width)}${END_OF_LINE}\n`).join('');
      terminal.write(`${HOME}${text}${END_OF_SCREEN}`);
      clearTimeout(silence);
      const told = `${HOME}${SILENT.slice(0, width)}${END_OF_LINE}`;
      silence = setTimeout(() => terminal.write(told), silenceMsMax);
    }
  } finally {
    clearTimeout(silence);
    if (hasEntered) terminal.write(LEAVE);
  }
}

/** False: the dashboard has ended before. Rates take two looks. */
async function printOnce(figures: AsyncIterable<LogFigures>, terminal: Terminal): Promise<boolean> {
  for await (const now of figures) {
    if (now.history.length === 0) continue;
    terminal.write(`${screen(now).join('\n')}\n`);
    return true;
  }
  return false;
}
