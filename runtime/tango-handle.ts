/** The handle by which further threads attach to an open log. */
import { types } from 'node:util';
import type { ActorSystem } from '../actors/actor-system.ts';
import type { SocketAddress } from '../actors/local-socket.ts';
import type { LogBuffers, LogMemory } from '../actors/log-memory.ts';
import type { Watched } from '../actors/watch.ts';
import { invalid } from '../common/arguments.ts';
import type { Backend, BackendClient, BackendHandle } from './backends/backend.ts';
import type { ClientTimes, LinkKind } from './log/client-options.ts';
import type { MailboxLink } from './log/mailbox-link.ts';
import type { LogThreadData } from './log-worker.ts';
import type { OpenOptions } from './options/open-options.ts';

/**
 * What another thread needs to attach: structured-cloneable, valid in this process only. Pass it
 * as it is, for example in `workerData`.
 */
export interface TangoHandle extends BackendHandle {
  readonly tangolog: 1;
  readonly buffers: LogBuffers;
  readonly link: LinkKind;
  readonly times: ClientTimes;
  /** The trigger of OpenOptions.compaction, or 0. */
  readonly compactAt: number;
  readonly registrar: SocketAddress;
  readonly watch: SocketAddress;
}

const BUFFERS = [
  'units',
  'sequencer',
  'layoutStore',
  'threads',
  'homes',
  'mailboxes',
  'counters',
  'views',
  'verdicts',
  'usage',
] as const;

/** Enough to recognise a handle, and one that went through JSON. */
export function checkHandle(handle: unknown): asserts handle is TangoHandle {
  const { tangolog, buffers, times, registrar, watch } = (handle ?? {}) as Partial<TangoHandle>;
  const whole =
    tangolog === 1 &&
    Array.isArray(buffers?.units) &&
    BUFFERS.flatMap((name) => buffers[name]).every(types.isSharedArrayBuffer) &&
    typeof times?.holeFillMs === 'number' &&
    typeof registrar?.path === 'string' &&
    typeof registrar.secret === 'string' &&
    typeof watch?.path === 'string';
  if (!whole) throw invalid('handle', handle, `the handle of an open log (${adviceOn(handle)})`);
}

function adviceOn(handle: unknown): string {
  const { tangolog, handle: inner } = (handle ?? {}) as { tangolog?: unknown; handle?: unknown };
  if (inner !== undefined) return 'did you mean its property `handle`?';
  if (tangolog === undefined) return 'pass `tango.handle`, for example in `workerData`';
  // JSON and other processes get copies of memory that threads share.
  return 'by `workerData` or `postMessage`; this one went through JSON, or is of another process';
}

/** What open() and attach() pass to the constructor of Tango. */
export interface TangoParts {
  readonly handle: TangoHandle;
  readonly memory: LogMemory;
  readonly link: MailboxLink;
  readonly backendClient: BackendClient;
  /** The actor threads. Only the owner has them. */
  readonly system?: ActorSystem<LogThreadData>;
  /** Present only in the thread that opened the log. */
  readonly owner?: {
    readonly backend: Backend;
    /** Opens another log as an instance of the same class, after a migration. */
    readonly reopen: (options: OpenOptions) => Promise<unknown>;
  };
  readonly watched: Watched;
  /** For attached threads. Needs no event loop. */
  readonly isOwnerGone?: () => boolean;
  readonly closeShared: () => Promise<void>;
}
