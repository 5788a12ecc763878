/**
 * Runs test files in a child process with its own process group, so that the runner survives whatever a
 * file does or leaves running.
 *
 * A file has no time limit as long as it makes progress, which means sending an event or printing output. A
 * file that is silent for `deadlineS` seconds (longer on a busy machine) has its stacks recorded, is asked
 * for its active resources, and is then killed. After its last test, printing no longer counts, and the limit
 * is at most LINGER_MS_MAX.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { extname } from 'node:path';
import type { Duplex } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { LoadAwareDeadline } from '../../shared-memory/testing/load-aware-deadline.ts';
import { TIMEOUT_FD, watchTimeouts } from './child-timeouts.ts';
import {
  EVENT_FD,
  LIST_RESOURCES_SIGNAL,
  NEXT_FILE,
  parseEvents,
  type TestEvent,
} from './test-events.ts';
import { processesStartedBy, threadStacks } from './thread-stacks.ts';

export interface Limits {
  /** How long a file may be silent. */
  readonly deadlineS: number;
  /** How much CPU time a file may use. */
  readonly cpuSMax: number;
}

/** How the process exited. `isStuck` means that the runner ended it. */
interface ProcessEnd {
  readonly code: number | null;
  readonly signal: string | null;
  readonly isStuck: boolean;
}

interface Verdict {
  readonly passed: number;
  /** At least 1 if there is any problem, even if every test passed. */
  readonly failed: number;
  readonly skipped: number;
  /** One message per problem. Empty if and only if the file passed. */
  readonly problems: readonly string[];
  /** The file's elapsed time, or 0 if the process was killed. */
  readonly seconds: number;
  /** The file's CPU time in seconds, or 0 if the process was killed. */
  readonly cpuS: number;
  /** The slowest test. */
  readonly slowest: { readonly name: string; readonly ms: number };
}

export interface TestFileReport extends Verdict {
  readonly file: string;
  /** The files that ran earlier in the same process. */
  readonly earlierFiles: readonly string[];
  readonly output: string;
  /** The stacks of the processes that were late, or an empty string. */
  readonly stacks: string;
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
  limits: Limits,
): Promise<TestFileReport[]> {
  const deadlineMs = limits.deadlineS * 1000;
  const child = spawn(process.execPath, [testProcess, ...files], {
    // No test connects to another machine, and parsing extra certificates triples Node's startup time.
    env: { ...process.env, NODE_EXTRA_CA_CERTS: undefined },
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe', 'pipe', 'pipe'],
  });
  running.add(child);
  await once(child, 'spawn');
  const pid = child.pid as number;
  const stacksByFile = files.map((): Promise<string>[] => []);
  const record = async (...more: number[]): Promise<void> => {
    const stacks = threadStacks([...more, ...processesStartedBy(pid)]);
    stacksByFile[events().split(NEXT_FILE).length - 1].push(stacks);
    await stacks;
  };
  watchTimeouts(child.stdio[TIMEOUT_FD] as Duplex, record);
  let isStuck = false;
  const watchdog = new LoadAwareDeadline(deadlineMs, async () => {
    isStuck = true;
    // Stop the process, so that it cannot continue with the next file while gdb starts.
    child.kill('SIGSTOP');
    await record(pid);
    child.kill(LIST_RESOURCES_SIGNAL);
    child.kill('SIGCONT');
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
  const [code, signal] = await once(child, 'exit');
  watchdog.end();
  // Leftover processes would hold the pipes open and disturb the next file.
  killGroup(child);
  await Promise.race([closed, sleep(PIPES_CLOSE_MS_MAX, undefined, { ref: false })]);
  running.delete(child);

  const eventsByFile = events().split(NEXT_FILE);
  const outputs = output().split(NEXT_FILE);
  const stacks = await Promise.all(stacksByFile.map((texts) => Promise.all(texts)));
  return eventsByFile.map((text, i) => {
    const isLast = i === eventsByFile.length - 1;
    const end = isLast ? { code, signal, isStuck } : { code: 0, signal: null, isStuck: false };
    return {
      ...judge(parseEvents(text), end, limits),
      file: files[i],
      earlierFiles: files.slice(0, i),
      output: outputs.at(i - eventsByFile.length) ?? '',
      stacks: stacks[i].join(''),
    };
  });
}

/** Decides whether a file passed. */
function judge(events: readonly TestEvent[], end: ProcessEnd, limits: Limits): Verdict {
  const count = (wanted: TestEvent['type']) => events.filter(({ type }) => type === wanted).length;
  const [defined, skipped, passed] = [count('Defined'), count('Skipped'), count('Passed')];
  const { seconds = 0, cpuS = 0 } = events.find((event) => event.type === 'Ended') ?? {};
  const problems = events.flatMap((event) => ('problem' in event ? [event.problem] : []));
  const abnormalEnd = explainEnd(events, end, limits);
  if (abnormalEnd !== undefined) problems.push(abnormalEnd);
  if (count('Finished') > 0 && defined + skipped === 0)
    problems.push('no test: the file defines none');
  if (problems.length === 0 && end.code !== 0) {
    problems.push(`crashed: exit code ${end.code} although every test passed`);
  }
  if (cpuS > limits.cpuSMax) {
    problems.push(
      `too slow: the file used more than ${limits.cpuSMax} s of CPU; use inLongRun() or amount()`,
    );
  }
  const [slowest = { name: '', ms: 0 }] = events
    .filter((event) => event.type === 'Passed')
    .sort((a, b) => b.ms - a.ms);
  const failed = Math.max(defined - passed, problems.length > 0 ? 1 : 0);
  return { passed, failed, skipped, problems, seconds, cpuS, slowest };
}

/** Returns a message if the process hung or died, and no event has explained why. */
function explainEnd(
  events: readonly TestEvent[],
  end: ProcessEnd,
  limits: Limits,
): string | undefined {
  const isFinished = events.some(({ type }) => type === 'Finished');
  const last = events.findLast(({ type }) => ['Started', 'Passed', 'Failed'].includes(type));
  const place = last?.type === 'Started' ? last.test : 'between tests';
  if (end.isStuck) {
    const active = events.find((event) => event.type === 'Stuck')?.resources;
    // Node lists a worker only by its pipes, so the message names the likely causes.
    const cause = active
      ? `a worker, timer or socket; active: ${active.join(', ') || 'unknown'}`
      : 'no reply: an endless loop or a blocking call';
    return isFinished
      ? `hung: all tests ended, but something kept the process alive (${cause})`
      : `hung: no progress for ${limits.deadlineS} s, ${place} (${cause})`;
  }
  if (events.some(({ type }) => type === 'Crashed')) return undefined;
  if (end.signal !== null) {
    return `crashed: killed by ${end.signal}, ${isFinished ? 'after its tests ended' : place}`;
  }
  return isFinished
    ? undefined
    : `crashed: the process exited early, with code ${end.code}, ${place}`;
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
