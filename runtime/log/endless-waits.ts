/**
 * Keeps a thread alive while a call of it waits for a change, and warns of waits that no thread is left to
 * end: a forgotten take() in a test. The main thread warns once, with the place of the call if it is its own.
 *
 * Other threads say in the thread table that they only wait. Once all of them have said so for a while, the
 * main thread is no longer held, and Node tells whether anything else is left to it. Not before: other
 * listeners for `beforeExit`, as in a test framework or a program that closes its log, take it for the end.
 */
import { isMainThread } from 'node:worker_threads';
import { stackOf } from '../../common/tango-error.ts';
import { clearInterval, setInterval, type Timer } from '../../shared-memory/real-time.ts';

const LOOK_MS = 1000;
/** In a row before there is a warning: threads may still come, and what holds none may still end a wait. */
const LOOKS = 4;

/** A client of a log in this thread. */
export interface WaitingClient {
  /** The same for all clients of one log. */
  readonly log: string;
  /** Threads and further clients that are attached to it, this one included. */
  attached(): number;
  /** Those of them that only a wait keeps alive. */
  held(): number;
  setHeld(isHeld: boolean): void;
}

const clients = new Set<WaitingClient>();
/** In order; `place` has the stack of the call. */
const waits = new Set<{ readonly hasSignal: boolean; readonly place: Error | undefined }>();
/** Holds the thread while it waits. */
let looking: Timer | undefined;
/** In a row at which only waits were left. */
let looks = 0;
let isTold = false;

export function addClient(client: WaitingClient): void {
  clients.add(client);
  looking ??= setInterval(look, LOOK_MS).unref();
}

export function removeClient(client: WaitingClient): void {
  clients.delete(client);
  letGo();
}

/** Call once there is a client or a wait less: a wait goes on for a moment after its log was closed. */
function letGo(): void {
  if (waits.size > 0) return;
  looking?.unref();
  if (clients.size > 0) return;
  clearInterval(looking);
  looking = undefined;
}

/** Call when a call begins to wait; what is returned ends that. */
export function beginWait(signal: AbortSignal | undefined): () => void {
  const hasSignal = signal !== undefined;
  const isNamed = isMainThread && !isTold && !hasSignal;
  const wait = { hasSignal, place: isNamed ? new Error('waits') : undefined };
  if (waits.size === 0) looking?.ref();
  waits.add(wait);
  return () => {
    if (!waits.delete(wait)) return;
    goOn();
    letGo();
  };
}

function look(): void {
  // A signal may still end the others.
  const isForgotten = [...waits].some(({ hasSignal }) => !hasSignal);
  if (!isMainThread) {
    if (!isForgotten || !isIdle()) return goOn();
    looks++;
    for (const client of clients) client.setHeld(true);
  } else if (!isTold) {
    if ((waits.size > 0 && !isForgotten) || !areOthersHeld()) return goOn();
    looks++;
    if (looks === LOOKS && waits.size > 0) {
      process.on('beforeExit', tell);
      looking?.unref();
    }
    // Other threads hold this one, and Node will not tell.
    if (looks > LOOKS && isIdle()) tell();
  }
}

/** Something else than waiting is left to do, or a wait has ended. */
function goOn(): void {
  if (looks === 0) return;
  looks = 0;
  if (!isMainThread) for (const client of clients) client.setHeld(false);
  process.off('beforeExit', tell);
  if (waits.size > 0) looking?.ref();
}

/** Whether waits are all that is left to the other threads, in all logs that are open here. */
function areOthersHeld(): boolean {
  let held = waits.size;
  for (const client of clients) {
    const own = [...clients].filter(({ log }) => log === client.log).length;
    if (client.held() + own < client.attached()) return false;
    held += client.held();
  }
  return held > 0;
}

/** Whether this thread has nothing that could do something by itself, as far as Node lists that. */
function isIdle(): boolean {
  // FIRST: looking at a stream makes it.
  const atRest = isMainThread ? standardStreams() : 0;
  const left = process.getActiveResourcesInfo().filter((resource) => resource !== 'CloseReq');
  // The main thread may be told something by threads that are not attached.
  if (isMainThread) return !process.connected && left.length === atRest;
  // The timer that holds the thread.
  return left.filter((resource) => resource !== 'MessagePort').length <= 1;
}

/** How many of the resources that Node lists are standard streams at rest; Infinity: input is awaited. */
function standardStreams(): number {
  const { stdin, stdout, stderr } = process;
  const isRead = stdin.readableFlowing !== null && !stdin.isPaused() && !stdin.readableEnded;
  if (isRead) return Number.POSITIVE_INFINITY;
  const streams = [stdin, stdout, stderr] as { _handle?: { hasRef?(): boolean } }[];
  const handles = streams.map(({ _handle }) => _handle);
  return new Set(handles.filter((handle) => handle?.hasRef?.())).size;
}

function tell(): void {
  isTold = true;
  goOn();
  const text =
    'only calls that wait for a change keep this process alive, and no thread is left to make one: ' +
    'end them with a signal, end their threads, or close the log';
  const place = [...waits].find((wait) => wait.place !== undefined)?.place;
  const detail = (stackOf(place ?? {}) ?? '').replace(/^.*\n/, '');
  process.emitWarning(text, { type: 'TangoWarning', code: 'TANGO_ENDLESS_WAIT', detail });
}
