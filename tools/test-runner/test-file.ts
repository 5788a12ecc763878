/**
 * Runs test files in one process, and a process group: whatever a file does to itself or leaves behind, the
 * runner lives to tell.
 *
 * A file may take as long as it likes while it gets on: with each test that ends, and each line that a test
 * prints. A file that says nothing for `deadlineS` seconds, more on a busy machine, is asked what it has
 * open, and killed.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Patience } from '../../shared-memory/testing/patience.ts';
import { ASKS_WHAT_IS_OPEN, EVENT_FD, NEXT_FILE, parseEvents } from './test-events.ts';
import { judge, type Verdict } from './verdict.ts';

export interface TestFileReport extends Verdict {
  readonly file: string;
  /** The files that its process has run before it. */
  readonly after: readonly string[];
  readonly output: string;
}

/** How long a process may go on after its last test, for threads and sockets that wind down. */
const LINGER_MS_MAX = 10_000;
/** A process in an endless loop does not answer. */
const ANSWER_MS_MAX = 5_000;
/** The pipes close with the last process that holds them; one that left the group is not waited for. */
const PIPES_CLOSE_MS_MAX = 2_000;
const OUTPUT_CHARS_MAX = 1 << 20;

const testProcess = fileURLToPath(
  new URL(`./test-process-worker${extname(import.meta.url)}`, import.meta.url),
);

const running = new Set<ChildProcess>();
// Test processes are in groups of their own: a Ctrl-C or the end of the runner must reach them too.
process.on('exit', () => running.forEach(killGroup));
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => process.exit(1));

/** Reports of the first files, at least one: the process may have ended before it came to the others. */
export async function runTestFiles(
  files: readonly string[],
  deadlineS: number,
): Promise<TestFileReport[]> {
  const deadlineMs = deadlineS * 1000;
  const child = spawn(process.execPath, [testProcess, ...files], {
    // No test leaves the machine, and parsing these triples the time that Node takes to start.
    env: { ...process.env, NODE_EXTRA_CA_CERTS: undefined },
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
  });
  running.add(child);
  let isStuck = false;
  const patience = new Patience(deadlineMs, () => {
    isStuck = true;
    child.kill(ASKS_WHAT_IS_OPEN);
    setTimeout(killGroup, Math.min(ANSWER_MS_MAX, deadlineMs), child).unref();
  });
  let isFinished = false;
  const output = collect(child, [1, 2], () => {
    if (!isFinished) patience.renew(deadlineMs);
  });
  const events = collect(child, [EVENT_FD], () => {
    isFinished = events().lastIndexOf('"Finished"') > events().lastIndexOf(NEXT_FILE);
    patience.renew(isFinished ? Math.min(LINGER_MS_MAX, deadlineMs) : deadlineMs);
  });

  const closed = new Promise((resolve) => child.once('close', resolve));
  const { code, signal } = await exitOf(child);
  patience.end();
  // What the file left running would hold its pipes open, and disturb the next file.
  killGroup(child);
  await Promise.race([closed, sleep(PIPES_CLOSE_MS_MAX)]);
  running.delete(child);

  const ofFiles = events().split(NEXT_FILE);
  const outputs = output().split(NEXT_FILE);
  return ofFiles.map((text, i) => {
    const isLast = i === ofFiles.length - 1;
    const end = isLast ? { code, signal, isStuck } : { code: 0, signal: null, isStuck: false };
    const verdict = judge(parseEvents(text), { ...end, deadlineS });
    const after = files.slice(0, i);
    return { ...verdict, file: files[i], after, output: outputs.at(i - ofFiles.length) ?? '' };
  });
}

function killGroup(child: ChildProcess): void {
  if (child.pid === undefined) return;
  try {
    process.kill(-child.pid, 'SIGKILL');
  } catch {
    // No process of the group is left.
  }
}

/** Returns a function that answers the text so far, its head cut where it is too long. */
function collect(
  child: ChildProcess,
  descriptors: readonly number[],
  onText: () => void,
): () => string {
  let text = '';
  for (const descriptor of descriptors) {
    const stream = child.stdio[descriptor] as NodeJS.ReadableStream;
    stream.setEncoding('utf8');
    stream.on('data', (chunk: string) => {
      text += chunk;
      if (descriptor !== EVENT_FD && text.length > OUTPUT_CHARS_MAX) {
        text = `… ${text.slice(-OUTPUT_CHARS_MAX / 2)}`;
      }
      onText();
    });
  }
  return () => text;
}

function exitOf(child: ChildProcess): Promise<{ code: number | null; signal: string | null }> {
  return new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('exit', (code, signal) => {
      resolve({ code, signal });
    });
  });
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, ms).unref();
  });
}
