/** The parts of a thread that all its objects work with. Views has them. */
import type { LogClient, MailboxLink, OpenGate, Position, Procedure } from '../records/log.ts';
import type { Holds } from './holds.ts';
import type { Playback } from './playback.ts';
import type { Precedence } from './precedence.ts';

export interface ThreadContext {
  readonly link: ViewsLink;
  readonly client: LogClient;
  readonly gate: OpenGate;
  readonly playback: Playback;
  readonly holds: Holds;
  readonly precedence: Precedence;
  readonly run: <T>(procedure: Procedure<T>) => Promise<T>;
  /** All three play to the tail: play() blocks, and only sync() waits for a cluster. */
  readonly play: () => void;
  readonly follow: () => Promise<Position>;
  readonly sync: () => Promise<Position>;
}

export type ViewsLink = Omit<
  MailboxLink,
  'holding' | 'called' | 'drained' | 'leave' | 'pollOwner' | 'acknowledgesEarly'
>;
