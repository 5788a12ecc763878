/** A client that fills holes: positions whose token was granted but that were never written. */

import { MessageType } from '../../../actors/message.ts';
import { SEQUENCER_BUSY } from '../../../actors/sequencer.ts';
import { attach, type TangoHandle } from '../../../index.ts';
import { trimPrefix } from '../../../runtime/log/chain.ts';
import type { LinkKind } from '../../../runtime/log/client-options.ts';
import type { LogClient } from '../../../runtime/log/log-client.ts';
import type { Position } from '../../../runtime/log/log-entry.ts';
import { call, type Procedure, pause } from '../../../runtime/log/procedure.ts';
import { SlotOutcome } from '../../../shared-memory/slots-layout.ts';
import { decidedEnd } from '../../harness/append-window.ts';
import { attachLink } from '../../harness/attached-link.ts';
import type { LoadClient } from '../load.ts';
import type { ThreadTime } from '../thread-time.ts';

export interface FillTask {
  readonly kind: 'fill';
  readonly handle: TangoHandle;
  readonly link: LinkKind;
}

/** Holes are created in large batches, so that the load is rarely interrupted. */
export const HOLES_PER_BATCH = 4096;
/** The pause before a token request is repeated because the sequencer was busy. */
const BUSY_RETRY_MS = 0.05;

/** Opens the client. Only the fills are timed, and not the creation of the holes. */
export async function openFillClient(
  { handle, link }: FillTask,
  time: Pick<ThreadTime, 'runUntimed'>,
): Promise<LoadClient> {
  const tango = await attach(handle, { link });
  const { log } = tango;
  const bench = await attachLink(handle, 'direct');
  let holes: Position[] = [];
  let next = 0;
  return {
    callSync: () => {
      if (next === holes.length) {
        holes = time.runUntimed(() => bench.link.runSync(makeHoles(bench.client)));
        next = 0;
      }
      const position = holes[next++];
      const { kind } = log.fillSync(position);
      // The result is usually `junk`, or `trimmed` if another client has already trimmed the position.
      if (kind !== 'data') return;
      throw new Error(`the position is not a hole: position=${position}, kind=${kind}`);
    },
    async [Symbol.asyncDispose]() {
      await bench[Symbol.asyncDispose]();
      await tango.close();
    },
  };
}

/** Trims the filled holes, and creates new holes by acquiring tokens. */
function* makeHoles(client: LogClient): Procedure<Position[]> {
  const holes: Position[] = [];
  yield* trimPrefix(client, decidedEnd(client));
  while (holes.length < HOLES_PER_BATCH) {
    const { sequencer: to, epoch } = client.map;
    const token = yield* call({ to, type: MessageType.SEQUENCER_NEXT, epoch });
    if (token.outcome === SlotOutcome.OK) holes.push(token.position);
    // FULL means that another client's holes have blocked trimming. They may have been filled since.
    else if (token.outcome === SlotOutcome.FULL) yield* trimPrefix(client, decidedEnd(client));
    else if (token.outcome === SEQUENCER_BUSY) yield* pause(BUSY_RETRY_MS);
    else throw new Error(`the sequencer rejected a token request: outcome=${token.outcome}`);
  }
  return holes;
}
