/** The process or thread behind a Peer. It runs the functions that the test sends as source text. */
import { existsSync, writeFileSync } from 'node:fs';
import { parentPort } from 'node:worker_threads';
import type { Tango } from 'tangolog';
import * as library from 'tangolog';
import { block, blockUntilNotified } from '../../../shared-memory/testing/block.ts';
import { interruptNextWrite } from './interrupt-write.ts';

/** The first argument of each function. It is the same object in every call. */
export interface PeerScope {
  readonly library: typeof library;
  /** Set by Peer.open() and Peer.attach(). */
  tango: Tango;
  /** Values that one function leaves for a later function. */
  readonly saved: Record<string, unknown>;
  readonly interruptNextWrite: typeof interruptNextWrite;
  readonly blockUntilNotified: typeof blockUntilNotified;
  load<Module = unknown>(url: string): Promise<Module>;
  /** Adds a value to `Peer.reports`, even if the thread blocks afterwards. */
  report(value?: unknown): void;
  /** Resolves to the code of the `TangoError` that `call` throws, or to 'none'. */
  codeOf(call: () => unknown): Promise<string>;
  /** Accepts no more calls, so that the peer exits once it has nothing else to do. */
  stopServing(): void;
  /** Creates a file, and blocks the thread until the test deletes it. */
  blockOn(path: string): void;
}

export interface PeerRequest {
  readonly id: number;
  readonly source: string;
  readonly args: readonly unknown[];
}

export interface PeerReply {
  /** Absent in a report. */
  readonly id?: number;
  readonly value?: unknown;
  readonly error?: { readonly code: unknown; readonly message: string };
}

const POLL_MS = 2;

const scope = {
  library,
  saved: {},
  interruptNextWrite,
  blockUntilNotified,
  load: (url) => import(url),
  report: (value) => send({ value }),
  codeOf: async (call) => {
    try {
      await call();
      return 'none';
    } catch (error) {
      if (error instanceof library.TangoError) return error.code;
      throw error;
    }
  },
  stopServing: () => void (parentPort ?? process).off('message', serve),
  blockOn: (path) => {
    for (writeFileSync(path, ''); existsSync(path);) block(POLL_MS);
  },
} as PeerScope;

async function serve({ id, source, args }: PeerRequest): Promise<void> {
  let reply: PeerReply;
  try {
    reply = { id, value: await new Function(`return ${source}`)()(scope, ...args) };
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    reply = { id, error: { code, message } };
  }
  send(reply);
}

function send(reply: PeerReply): void {
  if (parentPort === null) process.send?.(reply);
  else parentPort.postMessage(reply);
}

(parentPort ?? process).on('message', serve);
// Do not outlive a test that has crashed.
process.on('disconnect', () => process.exit());
