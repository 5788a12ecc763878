/**
 * The events that a test process sends to the runner, as JSON lines on file descriptor 3.
 *
 * Each event is written synchronously. However the process dies (SIGKILL when it hangs, `process.exit`, or
 * a crash of Node), the runner has all earlier events and can name the test that was running. verdict.ts
 * evaluates the events.
 */
import { writeSync } from 'node:fs';

/** Suites are numbered in the order of their definition in the process, because titles need not be unique. */
export type TestEvent =
  | { readonly type: 'SuiteDefined'; readonly suite: number; readonly title: string }
  | { readonly type: 'TestDefined'; readonly suite: number }
  | { readonly type: 'TestSkipped'; readonly suite: number }
  | { readonly type: 'SuiteRun'; readonly suite: number }
  | { readonly type: 'TestStarted'; readonly suite: number; readonly name: string }
  | {
      readonly type: 'TestPassed';
      readonly suite: number;
      readonly name: string;
      readonly ms: number;
    }
  | {
      readonly type: 'TestFailed';
      readonly suite: number;
      readonly name: string;
      readonly message: string;
    }
  | {
      readonly type: 'HookFailed';
      readonly suite: number;
      readonly hook: string;
      readonly message: string;
    }
  | { readonly type: 'LoadFailed'; readonly message: string }
  | { readonly type: 'Crashed'; readonly origin: string; readonly message: string }
  | { readonly type: 'Finished' }
  /** The reply to LIST_RESOURCES_SIGNAL. */
  | { readonly type: 'Stuck'; readonly resources: readonly string[] }
  /** The last event of a test file. `cpuS` includes the child processes that were waited for. */
  | { readonly type: 'Ended'; readonly seconds: number; readonly cpuS: number };

/** The signal with which the runner asks a stalled test process to report its active resources. */
export const LIST_RESOURCES_SIGNAL = 'SIGUSR2';

/** The descriptor of the event pipe in the test process; 0 to 2 are the standard streams. */
export const EVENT_FD = 3;

/** The separator between two test files of one process, in both its events and its output. */
export const NEXT_FILE = '\0next file\0';

/** Writes an event, blocking until the pipe has accepted all of it. */
export function emitEvent(event: TestEvent | typeof NEXT_FILE): void {
  const bytes = Buffer.from(event === NEXT_FILE ? event : `${JSON.stringify(event)}\n`);
  let written = 0;
  while (written < bytes.length) {
    try {
      written += writeSync(EVENT_FD, bytes, written);
    } catch (error) {
      // A full non-blocking pipe returns EAGAIN. Retry, because the runner is draining it.
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') throw error;
    }
  }
}

/** Parses the events, and ignores a last line that was truncated when the process died. */
export function parseEvents(text: string): TestEvent[] {
  const lines = text.split('\n');
  lines.pop();
  return lines.map((line) => JSON.parse(line) as TestEvent);
}
