/**
 * Keeps a thread alive while one of its calls waits for a change, and warns if no thread is left that could
 * make that change, as with a forgotten take() in a test. The main thread warns once. If the waiting call is
 * on the main thread, the warning includes its stack.
 *
 * A worker records in the thread table that only a wait keeps it alive. Once all workers have been in that
 * state for a while, the main thread unrefs its timer, and `beforeExit` shows whether it has any other work.
 * It must not do so earlier: other `beforeExit` listeners, in a test framework or in a program that closes
 * its log, would assume that the process is exiting.
 */
import { isMainThread } from 'node:worker_threads';
import { LISTS_ACTIVE_RESOURCES } from '../../common/other-runtimes.ts';
import { stackOf } from '../../common/tango-error.ts';
import { clearInterval, setInterval, type Timer } from '../../shared-memory/real-time.ts';

const POLL_MS = 1000;
/**
 * The number of consecutive idle polls before a warning. The delay allows for threads that are about to
 * attach, and for unreferenced timers that may still end a wait.
 */
const IDLE_POLLS_MAX = 4;

/** One connection of this thread to a log. */
export interface WaitingClient {
  /** Identifies the log. It is the same for all clients of one log. */
  readonly log: string;
  /** Whether another process may make the change that a call waits for. */
  readonly hasOtherProcesses: boolean;
  /** Returns the number of clients that are attached to the log, including this one. */
  attached(): number;
  /** Returns how many of those clients are kept alive only by a wait. */
  onlyWaiting(): number;
  setOnlyWaiting(isOn: boolean): void;
}

const clients = new Set<WaitingClient>();
/** The pending waits, oldest first. `callSite` holds the stack of the call, if a warning may need it. */
const waits = new Set<{ readonly hasSignal: boolean; readonly callSite: Error | undefined }>();
/** The poll timer. It is referenced during a wait, which keeps the thread alive. */
let pollTimer: Timer | undefined;
/** The number of consecutive polls that found nothing but waits. */
let idlePolls = 0;
let hasWarned = false;

export function addClient(client: WaitingClient): void {
  clients.add(client);
  pollTimer ??= setInterval(poll, POLL_MS).unref();
}

export function removeClient(client: WaitingClient): void {
  clients.delete(client);
  releaseTimer();
}

/**
 * Unrefs the timer if no wait is left, and stops it if no client is left either. Call it after removing a
 * client or a wait: a wait can briefly outlive its log.
 */
function releaseTimer(): void {
  if (waits.size > 0) return;
  pollTimer?.unref();
  if (clients.size > 0) return;
  clearInterval(pollTimer);
  pollTimer = undefined;
}

/** Registers a call that starts to wait. Returns the function to call when the wait ends. */
export function beginWait(signal: AbortSignal | undefined): () => void {
  const hasSignal = signal !== undefined;
  const needsStack = isMainThread && !hasWarned && !hasSignal;
  const wait = { hasSignal, callSite: needsStack ? new Error('waits') : undefined };
  if (waits.size === 0) pollTimer?.ref();
  waits.add(wait);
  return () => {
    if (!waits.delete(wait)) return;
    resetIdlePolls();
    releaseTimer();
  };
}

function poll(): void {
  // A wait with a signal does not count as forgotten, because the signal may still end it.
  const isForgotten = [...waits].some(({ hasSignal }) => !hasSignal);
  if (!isMainThread) {
    if (!isForgotten || !isIdle()) return resetIdlePolls();
    idlePolls++;
    for (const client of clients) client.setOnlyWaiting(true);
  } else if (!hasWarned) {
    if ((waits.size > 0 && !isForgotten) || !areOthersOnlyWaiting()) return resetIdlePolls();
    idlePolls++;
    if (idlePolls === IDLE_POLLS_MAX && waits.size > 0) {
      process.on('beforeExit', warn);
      pollTimer?.unref();
    }
    // `beforeExit` does not fire while workers keep the main thread alive. In that case, warn directly.
    if (idlePolls > IDLE_POLLS_MAX && isIdle()) warn();
  }
}

/** Resets the count of idle polls, because there is other work or a wait has ended. */
function resetIdlePolls(): void {
  if (idlePolls === 0) return;
  idlePolls = 0;
  if (!isMainThread) for (const client of clients) client.setOnlyWaiting(false);
  process.off('beforeExit', warn);
  if (waits.size > 0) pollTimer?.ref();
}

/** Returns whether all other threads only wait, in every log that this thread has open. */
function areOthersOnlyWaiting(): boolean {
  let waiting = waits.size;
  for (const client of clients) {
    const own = [...clients].filter(({ log }) => log === client.log).length;
    if (client.hasOtherProcesses || client.onlyWaiting() + own < client.attached()) return false;
    waiting += client.onlyWaiting();
  }
  return waiting > 0;
}

/** Returns whether this thread has no active resource, as listed by Node, that could run code by itself. */
function isIdle(): boolean {
  if (!LISTS_ACTIVE_RESOURCES) return false;
  // Count the streams FIRST: accessing a standard stream creates it, which changes the list below.
  const idleStreams = isMainThread ? standardStreams() : 0;
  const left = process.getActiveResourcesInfo().filter((resource) => resource !== 'CloseReq');
  // With an IPC channel, the main thread may still get a message from another process.
  if (isMainThread) return !process.connected && left.length === idleStreams;
  // The one remaining resource is the poll timer.
  return left.filter((resource) => resource !== 'MessagePort').length <= 1;
}

/** Counts the active resources that are idle standard streams. Returns Infinity if stdin is being read. */
function standardStreams(): number {
  const { stdin, stdout, stderr } = process;
  const isRead = stdin.readableFlowing !== null && !stdin.isPaused() && !stdin.readableEnded;
  if (isRead) return Number.POSITIVE_INFINITY;
  const streams = [stdin, stdout, stderr] as { _handle?: { hasRef?(): boolean } }[];
  const handles = streams.map(({ _handle }) => _handle);
  return new Set(handles.filter((handle) => handle?.hasRef?.())).size;
}

function warn(): void {
  hasWarned = true;
  resetIdlePolls();
  const text =
    'this process is kept alive only by calls that wait for a change, and no thread is left to make one; ' +
    'abort the calls with a signal, terminate their threads, or close the log';
  const callSite = [...waits].find((wait) => wait.callSite !== undefined)?.callSite;
  const detail = (stackOf(callSite ?? {}) ?? '').replace(/^.*\n/, '');
  process.emitWarning(text, { type: 'TangoWarning', code: 'TANGO_ENDLESS_WAIT', detail });
}
