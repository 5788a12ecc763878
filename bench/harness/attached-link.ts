/** Attaches to a log below the public API, for benchmarks of its internal client. */
import { LogMemory } from '../../actors/log-memory.ts';
import { Attachment } from '../../actors/registrar.ts';
import type { LinkKind } from '../../runtime/log/client-options.ts';
import type { LogClient } from '../../runtime/log/log-client.ts';
import { MailboxLink } from '../../runtime/log/mailbox-link.ts';
import { repair } from '../../runtime/recovery/repair.ts';
import type { TangoHandle } from '../../runtime/tango-handle.ts';
import { Flight } from '../../shared-memory/flight.ts';

/** How long disposal waits for operations that are still in flight. */
const DRAIN_MS_MAX = 5000;

/**
 * A log client with its internals exposed. The caller can use callbacks instead of promises, and can call
 * `link.drive()`, which blocks and processes replies until a condition holds.
 */
export interface AttachedLink extends AsyncDisposable {
  readonly link: MailboxLink;
  readonly client: LogClient;
}

/** Attaches the calling thread as `attach` does, but returns the link and the client instead of a `Tango`. */
export async function attachLink(
  handle: TangoHandle,
  kind: LinkKind = handle.link,
): Promise<AttachedLink> {
  const attachment = await Attachment.register(handle.registrar, () => {});
  const { thread, incarnation } = attachment.registration;
  const memory = new LogMemory(handle.buffers);
  const { times } = handle;
  const flight = new Flight(memory.threads, thread);
  const link = new MailboxLink({ memory, kind, flight, thread, incarnation, times, repair });
  return {
    link,
    client: link.client,
    async [Symbol.asyncDispose]() {
      await link.drained(DRAIN_MS_MAX);
      link.leave();
      await attachment.leave();
    },
  };
}
