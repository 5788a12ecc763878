/** A client that fills holes: positions whose token was granted but that were never written. */

import { MessageType } from '../../../actors/message.ts';
import { SEQUENCER_BUSY } from '../../../actors/sequencer.ts';
import type { LogClient } from '../../../runtime/log/log-client.ts';
import type { Position } from '../../../runtime/log/log-entry.ts';
import { call, type Procedure, pause } from '../../../runtime/log/procedure.ts';
import { trimPrefix } from '../../../runtime/log/trims.ts';
import { SlotOutcome } from '../../../shared-memory/slots-layout.ts';
import type { Client, ClientContext } from '../../define-workload.ts';
import { decidedEnd } from '../../harness/append-window.ts';
import { attachClient } from '../../harness/bench-log.ts';

/** Holes are created in large batches, so that the load is rarely interrupted. */
export type FillTask = { readonly holesPerBatch: number };

/** The pause before a token request is repeated because the sequencer was busy. */
const BUSY_RETRY_MS = 0.05;

/** Opens the client. Only the fills are timed, and not the creation of the holes. */
export async function client({
  data,
  tango,
  use,
  untimed,
}: ClientContext<FillTask>): Promise<Client> {
  const bench = use(await attachClient(tango.handle, 'direct'));
  const counts = { trimmed: 0 };
  let holes: Position[] = [];
  let next = 0;
  const callSync = (): void => {
    if (next === holes.length) {
      holes = untimed(() => bench.host.runSync(makeHoles(bench.client, data.holesPerBatch)));
      next = 0;
    }
    const position = holes[next++];
    const { kind } = tango.log.fillSync(position);
    if (kind === 'data') throw new Error(`the position is not a hole: position=${position}`);
    // Another client may already have trimmed the position.
    if (kind !== 'junk') counts.trimmed++;
  };
  return { callSync, counts };
}

/** Trims the filled holes, and creates new holes by acquiring tokens. */
function* makeHoles(client: LogClient, count: number): Procedure<Position[]> {
  const holes: Position[] = [];
  yield* trimPrefix(client, decidedEnd(client));
  while (holes.length < count) {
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
