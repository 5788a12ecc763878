/** How an attached thread learns that the owner has ended while its own event loop is blocked. */
import type { MailboxLink } from './mailbox-link.ts';
import type { OpenGate } from './open-gate.ts';

/** `leave` ends all operations of this thread. It may be called more than once. */
export function pollOwnerWhileBlocked(
  link: MailboxLink,
  gate: OpenGate,
  isOwnerGone: () => boolean,
  leave: () => void,
): void {
  link.pollOwner = () => {
    if (isOwnerGone()) leave();
  };
  // A thread cannot leave in the middle of an append, so this only refuses its next calls.
  link.client.onTimedAppend = () => {
    if (isOwnerGone()) gate.ownerEnded();
  };
}
