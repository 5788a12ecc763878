/**
 * Runs test files in a child process with its own process group, so that the runner survives whatever a
 * file does or leaves running.
 *
 * A file has no time limit as long as it makes progress, which means sending an event or printing output. A
 * file that is silent for `deadlineS` seconds (longer on a busy machine) is asked for its active resources,
 * and then killed. After its last test, printing no longer counts, and the limit is at most LINGER_MS_MAX.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { LoadAwareDeadline } from '../../shared-memory/testing/load-aware-deadline.ts';
import { EVENT_FD, LIST_RESOURCES_SIGNAL, NEXT_FILE, parseEvents } from './test-events.ts';
import { judge, type Verdict } from './verdict.ts';

export interface TestFileReport extends Verdict {
  readonly file: string;
  /** The files that ran earlier in the same process. */
  readonly earlierFiles: readonly string[];
  readonly output: string;
}

/** How long a process may stay alive after its last test, while its threads and sockets shut down. */
const LINGER_MS_MAX = 10_000;
/** How long to wait for the list of active resources. A process in an endless loop never replies. */
const ANSWER_MS_MAX = 5_000;
/** How long to wait for the pipes to close. A process that left the group could hold them open forever. */
const PIPES_CLOSE_MS_MAX = 2_000;
const OUTPUT_CHARS_MAX = 1 << 20;

const testProcess = fileURLToPath(
  new URL(`./test-process-worker${extname(import.meta.url)}`, import.meta.url),
);

const running = new Set<ChildProcess>();
// Test processes have their own process groups, so kill them explicitly on Ctrl-C or when the runner exits.
process.on('exit', () => running.forEach(killGroup));
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => process.exit(1));

/**
 * Runs the files in one process. Returns a report for each file that started, which is at least the first:
 * the process may exit before it reaches the rest.
 */
export async function runTestFiles(
  files: readonly string[],
  deadlineS: number,
): Promise<TestFileReport[]> {
  const deadlineMs = deadlineS * 1000;
  const child = spawn(process.execPath, [testProcess, ...files], {
    // No test connects to another machine, and parsing extra certificates triples Node's startup time.
    env: { ...process.env, NODE_EXTRA_CA_CERTS: undefined },
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
  });
  running.add(child);
  let isStuck = false;
  const watchdog = new LoadAwareDeadline(deadlineMs, () => {
    isStuck = true;
    child.kill(LIST_RESOURCES_SIGNAL);
    setTimeout(killGroup, Math.min(ANSWER_MS_MAX, deadlineMs), child).unref();
  });
  let isFinished = false;
  const output = collect(child, [1, 2], () => {
    if (!isFinished) watchdog.renew(deadlineMs);
  });
  const events = collect(child, [EVENT_FD], () => {
    isFinished = events().lastIndexOf('"Finished"') > events().lastIndexOf(NEXT_FILE);
    watchdog.renew(isFinished ? Math.min(LINGER_MS_MAX, deadlineMs) : deadlineMs);
  });

  const closed = new Promise((resolve) => child.once('close', resolve));
  const { code, signal } = await exitOf(child);
  watchdog.end();
  // Leftover processes would hold the pipes open and disturb the next file.
  killGroup(child);
  await Promise.race([closed, sleep(PIPES_CLOSE_MS_MAX)]);
  running.delete(child);

  const eventsByFile = events().split(NEXT_FILE);
  const outputs = output().split(NEXT_FILE);
  return eventsByFile.map((text, i) => {
    const isLast = i === eventsByFile.length - 1;
    const end = isLast ? { code, signal, isStuck } : { code: 0, signal: null, isStuck: false };
    const verdict = judge(parseEvents(text), { ...end, deadlineS });
    const earlierFiles = files.slice(0, i);
    return {
      ...verdict,
      file: files[i],
      earlierFiles,
      output: outputs.at(i - eventsByFile.length) ?? '',
    };
  });
}

function killGroup(child: ChildProcess): void {
  if (child.pid === undefined) return;
  try {
    process.kill(-child.pid, 'SIGKILL');
  } catch {
    // The group has already exited.
  }
}

/**
 * Collects the child's output, and returns a function that returns the text so far. If the output is too
 * long, its beginning is dropped; events are never truncated.
 */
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
