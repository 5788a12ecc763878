/** Lets an attached thread detect that the owner has exited while its own event loop is blocked. */
import type { MailboxLink } from './mailbox-link.ts';
import type { OpenState } from './open-state.ts';

/** @param leave Fails all operations of this thread. It may be called more than once. */
export function pollOwnerWhileBlocked(
  link: MailboxLink,
  openState: OpenState,
  isOwnerGone: () => boolean,
  leave: () => void,
): void {
  link.pollOwner = () => {
    if (isOwnerGone()) leave();
  };
  // A thread cannot leave in the middle of an append, so this only rejects its later calls.
  link.client.onTimedAppend = () => {
    if (isOwnerGone()) openState.ownerEnded();
  };
}
