/**
 * The events that a test process sends to the runner, as JSON lines on file descriptor 3.
 *
 * Each event is written synchronously. However the process dies (SIGKILL when it hangs, `process.exit`, or
 * a crash of Node), the runner has all earlier events and can name the test that was running.
 */
import { writeSync } from 'node:fs';

export type TestEvent =
  | { readonly type: 'Defined' | 'Skipped' | 'Finished' }
  | { readonly type: 'Started'; readonly test: string }
  | { readonly type: 'Passed'; readonly name: string; readonly ms: number }
  /** After 'Failed' the process continues, and after 'Crashed' it exits. */
  | { readonly type: 'Failed' | 'Crashed'; readonly problem: string }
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
