/** `tangolog shell`: a Node REPL in which `tango` is the log of an existing store. */

import { createInterface, type Key } from 'node:readline';
import { type REPLServer, start } from 'node:repl';
import { PassThrough } from 'node:stream';
import { interruptible, SIGNALS } from '../../common/interrupts.ts';
// Use the package's bundle, from which the application's custom classes import their base class.
import { open } from '../../index.ts';
import { canShare } from '../../runtime/store/files/network-file-systems.ts';
import { ReadOnlyStore } from '../../runtime/store/read-only-store.ts';

/** Without `useGlobal`, the REPL has its own `Map` and `Date`, which fail tangolog's `instanceof` tests. */
const REPL_OPTIONS = { useGlobal: true, ignoreUndefined: true };

/**
 * Runs the shell until its input ends or a signal arrives, and closes the log. Resolves to false if piped
 * input throws, ends within a statement, or is interrupted. Rejects like open(), or with
 * ERR_INVALID_ARGUMENT if there is no store.
 */
export async function runShell(directory: string, readOnly: boolean): Promise<boolean> {
  // Reports a missing store with the same code as the other commands.
  new ReadOnlyStore(directory)[Symbol.dispose]();
  // A store does not record `historyBytes` or `compaction`, so any automatic trim could remove history that
  // the application retains. The store supplies the sizes.
  await using tango = await open({
    directory,
    readOnly,
    processes: canShare(directory),
    compaction: false,
  });
  Object.assign(globalThis, { tango });
  const mode = readOnly
    ? 'It is read-only, and does not show later changes'
    : 'Changes take effect at once';
  if (process.stdin.isTTY) console.log(`\`tango\` is the open log. ${mode}. Press Ctrl-D to exit.`);
  return await interruptible(SIGNALS, process.stdin.isTTY ? readTerminal : readPipe);
}

async function readTerminal(stop: AbortSignal): Promise<boolean> {
  const server = start({ ...REPL_OPTIONS, prompt: 'tangolog> ' });
  let isBusy = false;
  server.prependListener('line', () => {
    isBusy = true;
  });
  const showPrompt = server.prompt.bind(server);
  server.prompt = (preserveCursor) => {
    isBusy = false;
    showPrompt(preserveCursor);
  };
  // The REPL ignores keys during an `await`. Its option `breakEvalOnSigint` is not safe, because it can
  // terminate code that holds the store's write lock.
  process.stdin.prependListener('keypress', (_text, key: Key) => {
    if (isBusy && key.ctrl && key.name === 'c') server.close();
  });
  await exitOf(server, stop);
  return true;
}

/**
 * Evaluates standard input, and stops at the first error. It passes the lines to the REPL one at a time,
 * because the REPL would begin the next line while an `await` is pending.
 */
async function readPipe(stop: AbortSignal): Promise<boolean> {
  const input = new PassThrough();
  const server = start({
    ...REPL_OPTIONS,
    input,
    output: process.stdout,
    prompt: '',
    terminal: false,
  });
  let onEvaluated = (): void => {};
  // The REPL prompts once it has evaluated a line, or needs another line to complete the statement.
  server.prompt = () => onEvaluated();
  const evaluateLines = async (): Promise<boolean> => {
    for await (const line of createInterface({ input: process.stdin, crlfDelay: Infinity })) {
      await new Promise<void>((resolve) => {
        onEvaluated = resolve;
        input.write(`${line}\n`);
      });
      // The REPL prints an uncaught error, and assigns it to `_error`.
      if (server.context._error !== undefined) return false;
    }
    if (server.getPrompt() === '') return true;
    console.error('the input ends in the middle of a statement');
    return false;
  };
  try {
    return await Promise.race([evaluateLines(), exitOf(server, stop).then(() => !stop.aborted)]);
  } finally {
    server.close();
  }
}

/** Resolves when the REPL exits. Aborting `stop` closes the REPL. */
function exitOf(server: REPLServer, stop: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    server.once('close', () => {
      // Closing the log rejects a pending `await`. The REPL must neither print that nor prompt again.
      Object.assign(server, { output: new PassThrough().resume(), prompt: () => {} });
      resolve();
    });
    stop.addEventListener('abort', () => server.close());
  });
}
