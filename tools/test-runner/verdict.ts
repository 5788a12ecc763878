/**
 * Decides whether a test file passed, based on its process's events and exit status.
 *
 * uvu reports success for several kinds of broken file. Here each of them fails with a message that names
 * the reason: a `before` or `after` hook that throws, a thrown non-Error, a missing `.run()`, a file
 * without tests, an early exit, and a process that does not exit.
 */
import type { TestEvent } from './test-events.ts';

/**
 * How the process exited. `isStuck` means that the runner ended it, because it was silent for `deadlineS`
 * seconds or stayed alive too long after its last test.
 */
export interface ProcessEnd {
  readonly code: number | null;
  readonly signal: string | null;
  readonly isStuck: boolean;
  readonly deadlineS: number;
}

export interface Verdict {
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

interface SuiteState {
  readonly title: string;
  defined: number;
  skipped: number;
  started: number;
  passed: number;
  hookFailures: number;
  /** The number of tests defined since the last `.run()`, which uvu will never run. */
  waitingForRun: number;
  runs: number;
}

interface FileState {
  readonly suites: SuiteState[];
  readonly problems: string[];
  running: string | undefined;
  finished: boolean;
  /** The active resources of a stuck process, if it reported them. */
  open: readonly string[] | undefined;
  seconds: number;
  cpuS: number;
  slowest: Verdict['slowest'];
  /** True once an event has explained why the process exited early. */
  explained: boolean;
}

export function judge(events: readonly TestEvent[], end: ProcessEnd): Verdict {
  const state: FileState = {
    suites: [],
    problems: [],
    running: undefined,
    finished: false,
    open: undefined,
    seconds: 0,
    cpuS: 0,
    slowest: { name: '', ms: 0 },
    explained: false,
  };
  for (const event of events) applyEvent(state, event);

  const { suites, problems } = state;
  explainEnd(state, end);
  // If the process died early, suites that never ran are not a separate problem.
  if (state.finished)
    suites.forEach((suite) => {
      explainSuite(suite, problems);
    });
  const defined = sum(suites, (suite) => suite.defined);
  const skipped = sum(suites, (suite) => suite.skipped);
  const passed = sum(suites, (suite) => suite.passed);
  if (state.finished && defined + skipped === 0) problems.push('no test: the file defines none');
  if (problems.length === 0 && end.code !== 0) {
    problems.push(`crashed: exit code ${end.code} although every test passed`);
  }
  const failed = Math.max(defined - passed, problems.length > 0 ? 1 : 0);
  const { seconds, cpuS, slowest } = state;
  return { passed, failed, skipped, problems, seconds, cpuS, slowest };
}

function applyEvent(state: FileState, event: TestEvent): void {
  const { suites, problems } = state;
  switch (event.type) {
    case 'SuiteDefined':
      suites[event.suite] = newSuite(event.title);
      return;
    case 'TestDefined':
      suites[event.suite].defined++;
      suites[event.suite].waitingForRun++;
      return;
    case 'TestSkipped':
      suites[event.suite].skipped++;
      return;
    case 'SuiteRun':
      suites[event.suite].runs++;
      suites[event.suite].waitingForRun = 0;
      return;
    case 'TestStarted':
      suites[event.suite].started++;
      state.running = `test "${event.name}" of suite "${suites[event.suite].title}"`;
      return;
    case 'TestPassed':
      suites[event.suite].passed++;
      if (event.ms > state.slowest.ms) state.slowest = event;
      state.running = undefined;
      return;
    case 'TestFailed':
      problems.push(
        `test "${event.name}" of suite "${suites[event.suite].title}" failed: ${event.message}`,
      );
      state.running = undefined;
      return;
    case 'HookFailed':
      suites[event.suite].hookFailures++;
      problems.push(
        `hook "${event.hook}" of suite "${suites[event.suite].title}" threw: ${event.message}`,
      );
      return;
    case 'LoadFailed':
      problems.push(`crashed while loading: ${event.message}`);
      state.explained = true;
      return;
    case 'Crashed':
      problems.push(`crashed: ${event.origin}: ${event.message}`);
      state.explained = true;
      return;
    case 'Finished':
      state.finished = true;
      return;
    case 'Stuck':
      state.open = event.resources;
      return;
    case 'Ended':
      state.seconds = event.seconds;
      state.cpuS = event.cpuS;
      return;
    default:
      event satisfies never;
  }
}

function newSuite(title: string): SuiteState {
  return {
    title,
    defined: 0,
    skipped: 0,
    started: 0,
    passed: 0,
    hookFailures: 0,
    waitingForRun: 0,
    runs: 0,
  };
}

function explainEnd(state: FileState, end: ProcessEnd): void {
  const { problems, open } = state;
  const place = state.running ?? 'between tests';
  // Node lists a worker only by its pipes, so the message names the likely causes.
  const stillOpen = open && `a worker, timer or socket; active: ${open.join(', ') || 'unknown'}`;
  if (end.isStuck && state.finished) {
    const what = stillOpen ?? 'an endless loop';
    problems.push(`hung: all tests ended, but something kept the process alive (${what})`);
  } else if (end.isStuck) {
    const what = stillOpen ?? 'no reply: an endless loop or a blocking call';
    problems.push(`hung: no progress for ${end.deadlineS} s, ${place} (${what})`);
  } else if (state.explained) {
    return;
  } else if (end.signal !== null) {
    problems.push(
      `crashed: killed by ${end.signal}, ${state.finished ? 'after its tests ended' : place}`,
    );
  } else if (!state.finished) {
    problems.push(`crashed: the process exited early, with code ${end.code}, ${place}`);
  }
}

function explainSuite(suite: SuiteState, problems: string[]): void {
  if (suite.waitingForRun > 0 || suite.runs === 0) {
    problems.push(`suite "${suite.title}" never ran: its .run() was forgotten`);
    return;
  }
  const unrun = suite.defined - suite.started;
  // A hook failure is already reported, and explains why tests never started.
  if (unrun > 0 && suite.hookFailures === 0) {
    problems.push(`${unrun} tests of suite "${suite.title}" never started (an .only elsewhere?)`);
  }
}

function sum(suites: readonly SuiteState[], count: (suite: SuiteState) => number): number {
  return suites.reduce((total, suite) => total + count(suite), 0);
}
