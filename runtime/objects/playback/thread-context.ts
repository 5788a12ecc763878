/** The per-thread components that all objects of a thread share. Views implements this interface. */
import type { LogClient, MailboxLink, OpenState, Position, Procedure } from '../records/log.ts';
import type { Holds } from './holds.ts';
import type { Playback } from './playback.ts';
import type { Priority } from './priority.ts';

export interface ThreadContext {
  readonly link: ViewsLink;
  readonly client: LogClient;
  /** Tracks whether the log is open, and rejects calls once it is closed. */
  readonly openState: OpenState;
  readonly playback: Playback;
  readonly holds: Holds;
  /** Decides which thread has priority after repeated conflicts. */
  readonly priority: Priority;
  readonly run: <T>(procedure: Procedure<T>) => Promise<T>;
  /** These three play the log to its tail. play() blocks, and only sync() waits for the cluster. */
  readonly play: () => void;
  readonly follow: () => Promise<Position>;
  readonly sync: () => Promise<Position>;
}

export type ViewsLink = Omit<
  MailboxLink,
  'keepAliveUntil' | 'noteBlockingCall' | 'drained' | 'leave' | 'pollOwner' | 'acknowledgesEarly'
>;
