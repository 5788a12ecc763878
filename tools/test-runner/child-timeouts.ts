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
import { clearTimeout, setTimeout, type Timer } from '../../shared-memory/real-time.ts';
import { TIMEOUT_CHANNEL } from '../../shared-memory/testing/within.ts';

type Message =
  /** A synchronous call begins, and is late after `ms` milliseconds. */
  | { readonly type: 'Blocked'; readonly ms: number }
  | { readonly type: 'Returned' }
  /** Any other timeout has expired. The test process blocks until the runner replies with one byte. */
  | { readonly type: 'Expired' };

type Call = (...args: unknown[]) => unknown;

export const TIMEOUT_FD = 4;

/** Nothing can delay the kill in a synchronous call, so its timeout is extended to leave time for gdb. */
const SYNC_TIMEOUT_FACTOR = 1.5;
/** `exec()` is missing because it calls the exported `execFile()`. */
const ASYNC_CALLS = ['spawn', 'fork', 'execFile'] as const;
const SYNC_CALLS = ['spawnSync', 'execFileSync', 'execSync'] as const;

// Some tests replace the functions of `node:fs`.
const { readSync, writeSync } = fs;

/** Makes the main thread of a test process report its timeouts. */
export function reportTimeouts(): void {
  const calls = childProcess as unknown as Record<string, Call & { [promisify.custom]?: Call }>;
  for (const name of SYNC_CALLS) calls[name] = watchSync(calls[name]);
  for (const name of ASYNC_CALLS) {
    const promised = calls[name][promisify.custom];
    calls[name] = watchAsync(calls[name]);
    if (promised !== undefined) calls[name][promisify.custom] = watchAsync(promised);
  }
  syncBuiltinESMExports();
  subscribe(TIMEOUT_CHANNEL, reportExpiry);
}

/** Reads the reports of a test process in the runner, and calls `record` whenever a timeout expires. */
export function watchTimeouts(pipe: Duplex, record: () => Promise<void>): void {
  let timer: Timer | undefined;
  pipe.once('close', () => clearTimeout(timer));
  createInterface(pipe)
    // The reply fails if the test process has been killed, which the runner reports by itself.
    .on('error', () => {})
    .on('line', async (line) => {
      const message = JSON.parse(line) as Message;
      if (message.type === 'Blocked') timer = setTimeout(record, message.ms).unref();
      else if (message.type === 'Returned') clearTimeout(timer);
      else {
        await record();
        if (pipe.writable) pipe.write('\n');
      }
    });
}

function watchSync(call: Call): Call {
  return (...args) => {
    const options = args.find(hasTimeout);
    if (options === undefined) return call(...args);
    const extended = { ...options, timeout: Math.ceil(options.timeout * SYNC_TIMEOUT_FACTOR) };
    send({ type: 'Blocked', ms: options.timeout });
    try {
      return call(...args.with(args.indexOf(options), extended));
    } finally {
      send({ type: 'Returned' });
    }
  };
}

function watchAsync(call: Call): Call {
  return (...args) => {
    const options = args.find(hasTimeout);
    if (options === undefined) return call(...args);
    // Set this timer BEFORE Node sets its own. Timers of equal duration fire in that order.
    const timer = setTimeout(reportExpiry, options.timeout).unref();
    const result = call(...args) as ChildProcess | { readonly child?: ChildProcess };
    const child = result instanceof ChildProcess ? result : result.child;
    child?.once('close', () => clearTimeout(timer));
    return result;
  };
}

function hasTimeout(arg: unknown): arg is { readonly timeout: number } {
  return ((arg as { timeout?: number } | undefined)?.timeout ?? 0) > 0;
}

function reportExpiry(): void {
  send({ type: 'Expired' });
  readSync(TIMEOUT_FD, Buffer.alloc(1));
}

function send(message: Message): void {
  writeSync(TIMEOUT_FD, `${JSON.stringify(message)}\n`);
}
