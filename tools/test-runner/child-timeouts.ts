/**
 * Lets the runner record the stacks of a test's child processes before a timeout kills them. The test process
 * cannot do that itself, because a call such as `spawnSync()` blocks it until the child has exited. So it
 * reports its timeouts to the runner, as JSON lines on file descriptor 4.
 */
import childProcess, { ChildProcess } from 'node:child_process';
import { subscribe } from 'node:diagnostics_channel';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { createInterface } from 'node:readline';
import type { Duplex } from 'node:stream';
import { promisify } from 'node:util';
import { TIMEOUT_CHANNEL } from '../../shared-memory/testing/within.ts';
import { type RunningProcess, runningProcesses } from './thread-stacks.ts';

type Message =
  /** A call has the `timeout` option. A synchronous call does not know its child's `pid`. */
  | {
      readonly type: 'Set';
      readonly id: number;
      readonly ms: number;
      readonly pid: number | undefined;
    }
  | { readonly type: 'Cleared'; readonly id: number }
  /** `within()` has timed out. The test process blocks until the runner replies with one byte. */
  | { readonly type: 'Expired' };

type Call = (...args: unknown[]) => unknown;

export const TIMEOUT_FD = 4;

/** Stacks are recorded after this share of a timeout, so that gdb has time to attach on a busy machine. */
const RECORD_AT = 3 / 4;
/** `exec()` is missing because it calls the exported `execFile()`. */
const ASYNC_CALLS = ['spawn', 'fork', 'execFile'] as const;
const SYNC_CALLS = ['spawnSync', 'execFileSync', 'execSync'] as const;

// Some tests replace the functions of `node:fs`.
const { readSync, writeSync } = fs;
let lastId = 0;

/** Makes the main thread of a test process report its timeouts. The calls behave as before. */
export function reportTimeouts(): void {
  const calls = childProcess as unknown as Record<string, Call & { [promisify.custom]?: Call }>;
  for (const name of SYNC_CALLS) calls[name] = watchSync(calls[name]);
  for (const name of ASYNC_CALLS) {
    const promised = calls[name][promisify.custom];
    calls[name] = watchAsync(calls[name]);
    if (promised !== undefined) calls[name][promisify.custom] = watchAsync(promised);
  }
  syncBuiltinESMExports();
  subscribe(TIMEOUT_CHANNEL, () => {
    send({ type: 'Expired' });
    readSync(TIMEOUT_FD, Buffer.alloc(1));
  });
}

/** Reads the reports of the test process `testPid` in the runner, and calls `record` for late children. */
export function watchTimeouts(
  pipe: Duplex,
  testPid: number,
  record: (children: RunningProcess[]) => Promise<void>,
): void {
  const timers = new Map<number, NodeJS.Timeout>();
  const children = (): RunningProcess[] =>
    runningProcesses().filter(({ parent }) => parent === testPid);
  // The child of a synchronous call is the newest.
  const recordOne = (wanted: number | undefined): Promise<void> =>
    record(wanted ? children().filter(({ pid }) => pid === wanted) : children().slice(0, 1));
  pipe.once('close', () => timers.forEach(clearTimeout));
  createInterface(pipe)
    // The reply fails if the test process has been killed, which the runner reports by itself.
    .on('error', () => {})
    .on('line', async (line) => {
      const message = JSON.parse(line) as Message;
      if (message.type === 'Set') {
        timers.set(message.id, setTimeout(recordOne, message.ms * RECORD_AT, message.pid).unref());
      } else if (message.type === 'Cleared') clearTimeout(timers.get(message.id));
      else {
        await record(children());
        if (pipe.writable) pipe.write('\n');
      }
    });
}

function watchSync(call: Call): Call {
  return (...args) => {
    const clear = reportTimeout(args, undefined);
    try {
      return call(...args);
    } finally {
      clear?.();
    }
  };
}

function watchAsync(call: Call): Call {
  return (...args) => {
    const result = call(...args) as ChildProcess | { readonly child?: ChildProcess };
    const child = result instanceof ChildProcess ? result : result.child;
    const clear = child?.pid === undefined ? undefined : reportTimeout(args, child.pid);
    if (clear !== undefined) child?.once('exit', clear);
    return result;
  };
}

/** Reports the `timeout` option among the arguments, if any, and returns a function that clears it. */
function reportTimeout(args: unknown[], pid: number | undefined): (() => void) | undefined {
  const ms = args.map((arg) => (arg as { timeout?: number } | undefined)?.timeout).find(Boolean);
  if (ms === undefined) return undefined;
  const id = ++lastId;
  send({ type: 'Set', id, ms, pid });
  return () => send({ type: 'Cleared', id });
}

function send(message: Message): void {
  writeSync(TIMEOUT_FD, `${JSON.stringify(message)}\n`);
}
