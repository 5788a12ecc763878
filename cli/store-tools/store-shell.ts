/** `tangolog shell`: a Node REPL in which `tango` is the log of an existing store. */

import { once } from 'node:events';
import { statSync } from 'node:fs';
import { createInterface, type Key } from 'node:readline';
import { type REPLServer, start } from 'node:repl';
import { PassThrough } from 'node:stream';
import { setImmediate, setTimeout } from 'node:timers/promises';
import { show } from '../../common/arguments.ts';
import { interruptible, SIGNALS } from '../../common/interrupts.ts';
// Use the package's bundle, from which the application's custom classes import their base class.
import { open, type Tango, TangoError } from '../../index.ts';
import { printTemporalText } from '../../runtime/objects/values/temporal-inspection.ts';
import { AS_TOOL } from '../../runtime/options/open-options.ts';
import { canShare } from '../../runtime/store/files/network-file-systems.ts';
import { ReadOnlyStore } from '../../runtime/store/read-only-store.ts';

interface Script {
  readonly stop: AbortSignal;
  /** Called if a statement or a callback throws. The REPL then prints the error. */
  onError(): 'print';
  hasFailed(): boolean;
  /** Called after the last line, or after `.exit`. */
  finish(): Promise<void>;
}

/** A script may leave a timer or a server behind, so the shell exits after this time without a change. */
const IDLE_MS = 1000;
/** Without `useGlobal`, the REPL has its own `Map` and `Date`, which fail tangolog's `instanceof` tests. */
const REPL_OPTIONS = { useGlobal: true, ignoreUndefined: true };

export type ShellFlags = Partial<Record<'readOnly' | 'partial', boolean>>;

/**
 * Runs the shell until its input ends or a signal arrives, and closes the log. Resolves to false if piped
 * input throws, ends within a statement, or is interrupted. Rejects like open(), with ERR_INVALID_ARGUMENT if
 * there is no store, or with ERR_ABORTED if piped input leaves a rejection unhandled.
 */
export async function runShell(directory: string, flags: ShellFlags): Promise<boolean> {
  const { readOnly = false, partial = false } = flags;
  // Reports a missing store with the same code as the other commands.
  new ReadOnlyStore(directory)[Symbol.dispose]();
  // A store of format 4 or earlier does not record `historyBytes` or `compaction`, so any automatic trim
  // could remove history that the application retains.
  await using tango = await open({
    ...AS_TOOL,
    directory,
    readOnly,
    processes: canShare(directory),
    compaction: false,
  });
  Object.assign(globalThis, { tango });
  using _ = printTemporalText();
  const mode = readOnly
    ? 'It is read-only, and does not show later changes'
    : 'Changes take effect at once';
  if (process.stdin.isTTY) console.log(`\`tango\` is the open log. ${mode}. Press Ctrl-D to exit.`);
  const read = process.stdin.isTTY
    ? readTerminal
    : (stop: AbortSignal) => runScript(tango, partial, stop);
  return await interruptible(SIGNALS, read);
}

/** Evaluates standard input, waits for the changes that it has begun, and closes the log. */
async function runScript(tango: Tango, isPartial: boolean, stop: AbortSignal): Promise<boolean> {
  let [hasThrown, hasRejection] = [false, false];
  process.on('unhandledRejection', (reason) => {
    hasRejection = true;
    console.error('Uncaught', reason);
  });
  const onError = (): 'print' => {
    hasThrown = true;
    return 'print';
  };
  const hasFailed = (): boolean => hasThrown || (hasRejection && !isPartial);
  const finish = async (): Promise<void> => {
    await untilIdle(tango, () => hasFailed() || stop.aborted);
    // Closing rejects the calls that still wait. Node reports that after the current task.
    await tango.close();
    await setImmediate();
  };
  const isComplete = await readPipe({ stop, onError, hasFailed, finish });
  if (!hasRejection || isPartial) return isComplete && !hasThrown;
  const text = 'a call that the script does not await was rejected, so changes may be missing';
  throw new TangoError('ERR_ABORTED', `${text}; handle its error, or accept that with --partial`);
}

/** Waits until the event loop is empty, or until what remains in it has stopped using the log. */
async function untilIdle(tango: Tango, isStopped: () => boolean): Promise<void> {
  const isEmpty = once(process, 'beforeExit');
  for (let appends = -1; !isStopped();) {
    const before = appends;
    appends = tango.stats().thread.appends;
    if (appends === before && !tango.isBusy) return;
    if (await Promise.race([isEmpty, setTimeout(IDLE_MS, false, { ref: false })])) return;
  }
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
async function readPipe({ stop, onError, hasFailed, finish }: Script): Promise<boolean> {
  const input = new PassThrough();
  const server = start({
    ...REPL_OPTIONS,
    input,
    output: process.stdout,
    prompt: '',
    terminal: false,
    handleError: onError,
  });
  let onEvaluated = (): void => {};
  // The REPL prompts once it has evaluated a line, or needs another line to complete the statement.
  server.prompt = () => onEvaluated();
  const evaluateLines = async (): Promise<boolean> => {
    for await (const line of createInterface({ input: process.stdin, crlfDelay: Infinity })) {
      if (hasFailed()) return false;
      if (server.getPrompt() === '') checkCommand(server, line);
      await new Promise<void>((resolve) => {
        onEvaluated = resolve;
        input.write(`${line}\n`);
      });
      if (hasFailed()) return false;
    }
    if (server.getPrompt() === '') return true;
    console.error('the input ends in the middle of a statement');
    return false;
  };
  try {
    const exited = exitOf(server, stop).then(() => !stop.aborted);
    const isComplete = await Promise.race([evaluateLines(), exited]);
    if (isComplete) await finish();
    return isComplete && !stop.aborted;
  } finally {
    server.close();
  }
}

/** The REPL takes a line that starts with a dot for a command, and only prints a note if that fails. */
function checkCommand({ commands }: REPLServer, line: string): void {
  const [, name, file] = /^\s*\.(?![.\d])(\S+)\s*(.*?)\s*$/.exec(line) ?? [];
  const isMissing = name === 'load' && !statSync(file, { throwIfNoEntry: false })?.isFile();
  if (name === undefined || (name in commands && !isMissing)) return;
  const text = isMissing ? 'there is no such file' : 'a line must not start with a dot';
  const remedy = isMissing ? '' : '; join it to the line before it';
  throw new TangoError('ERR_INVALID_ARGUMENT', `${text}: line=${show(line)}${remedy}`);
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
