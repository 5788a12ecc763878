/** The process or thread behind a Peer. It runs the functions that the test sends as source text. */
import { existsSync, writeFileSync } from 'node:fs';
import { parentPort } from 'node:worker_threads';
import type { Tango } from 'tangolog';
import * as library from 'tangolog';
import { block } from '../../../shared-memory/testing/block.ts';
import { interruptNextWrite } from './interrupt-write.ts';

/** The first argument of each function. It is the same object in every call. */
export interface PeerScope {
  readonly library: typeof library;
  /** Set by Peer.open(). */
  tango: Tango;
  /** Values that one function leaves for a later function. */
  readonly saved: Record<string, unknown>;
  readonly interruptNextWrite: typeof interruptNextWrite;
  load(url: string): Promise<unknown>;
  /** Creates a file, and blocks the thread until the test deletes it. */
  blockOn(path: string): void;
}

export interface PeerRequest {
  readonly id: number;
  readonly source: string;
  readonly args: readonly unknown[];
}

export interface PeerReply {
  readonly id: number;
  readonly value?: unknown;
  readonly error?: { readonly code: unknown; readonly message: string };
}

const POLL_MS = 2;

const scope = {
  library,
  saved: {},
  interruptNextWrite,
  load: (url) => import(url),
  blockOn: (path) => {
    for (writeFileSync(path, ''); existsSync(path); ) block(POLL_MS);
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
  if (parentPort === null) process.send?.(reply);
  else parentPort.postMessage(reply);
}

(parentPort ?? process).on('message', serve);
// Do not outlive a test that has crashed.
process.on('disconnect', () => process.exit());
