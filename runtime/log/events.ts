/**
 * What is published on `node:diagnostics_channel`, each under `tangolog:` and its name
 * (docs/operations/metrics.md).
 */
import { type Channel, channel } from 'node:diagnostics_channel';
import type { TangoError } from '../../common/tango-error.ts';
import { queueMicrotask } from '../../shared-memory/real-time.ts';

/** The message of each channel: `TangoEvents['conflict']` is that of `tangolog:conflict`. */
export interface TangoEvents {
  /** An attempt of a transaction has lost. `attempt`: from 1. `key`: undefined for the whole object. */
  readonly conflict: {
    readonly attempt: number;
    readonly reads: readonly { readonly object: string; readonly key: unknown }[];
  };
  /** A call is refused with ERR_LOG_FULL. */
  readonly full: { readonly error: TangoError };
  /** This thread has written one. `position`: what it covers, exclusive. `bytes`: of all states. */
  readonly checkpoint: { readonly position: number; readonly bytes: number; readonly ms: number };
  /** This thread has learnt that its session has ended. `writer`: as in LockHolder. */
  readonly 'session-expired': { readonly writer: number };
  /** An attempt has failed. `error`: what the job threw, or an Error that says that its thread has ended. */
  readonly 'job-failed': {
    readonly object: string;
    readonly key: string;
    readonly attempt: number;
    readonly retriesLeft: number;
    readonly error: unknown;
  };
  /** This thread has learnt of a new projection. */
  readonly reconfigured: { readonly epoch: number };
}

/** A thread that only makes blocking calls never gets to its events: they must not fill its memory. */
const WAITING_MAX = 10_000;

const channels: Partial<Record<keyof TangoEvents, Channel>> = {};
let waiting = 0;

/**
 * `message` is called at once, and only if there are subscribers. These run AFTER the step that is under
 * way, so they may use the log.
 */
export function publish<N extends keyof TangoEvents>(name: N, message: () => TangoEvents[N]): void {
  const to = (channels[name] ??= channel(`tangolog:${name}`));
  if (!to.hasSubscribers || waiting === WAITING_MAX) return;
  const made = message();
  waiting++;
  queueMicrotask(() => {
    waiting--;
    to.publish(made);
  });
}
