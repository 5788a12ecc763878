/** Observes the commits that the sequencer validates (protocol.md#commit), and asks a judge about them. */
import type { Position } from '../../../runtime/log/log-entry.ts';
import { checkpointsInLog } from '../../../runtime/objects/playback/checkpoints-in-log.ts';
import { Judge } from '../../../runtime/objects/playback/judge.ts';
import { type Commit, decodeRecord } from '../../../runtime/objects/records/record.ts';
import { encodeRecord } from '../../../runtime/objects/records/record-writer.ts';
import { DECLINED } from '../../../shared-memory/lane.ts';
import type { Tango } from '../../tango.ts';
import { viewsOf } from './opened-logs.ts';

export interface ValidatedCommit {
  /** The full record, with the reads that the entry omits. */
  readonly commit: Commit;
  readonly position: Position;
}

/** Returns a list that receives the client's validated commits from now on. */
export function watchValidation(tango: Tango): ValidatedCommit[] {
  const validated: ValidatedCommit[] = [];
  const { outbox } = viewsOf(tango);
  const send = outbox.trySendCommit.bind(outbox);
  outbox.trySendCommit = (commit, generation) => {
    const position = send(commit, generation);
    if (position !== DECLINED) validated.push({ commit, position });
    return position;
  };
  return validated;
}

/**
 * Returns whether the full record would have taken effect at its position. The judge reads every entry since
 * the snapshot, because a fault in the grant ring must not mislead both the sequencer and the judge.
 */
export function wouldCommit(tango: Tango, { commit, position }: ValidatedCommit): boolean {
  const { client, host, playback } = viewsOf(tango);
  const memory = {
    sequencer: { nextCandidate: (_streams: unknown, from: Position) => from },
    verdicts: { get: () => undefined, put: () => {} },
  };
  const judge = new Judge({ memory } as unknown as typeof client, playback.loader);
  judge.learnAll(host.runSync(checkpointsInLog(client, playback.loader, position)));
  const record = decodeRecord(encodeRecord(commit), position);
  return host.runSync(judge.decide(position, [record])).size === 0;
}

/**
 * Calls `action` when the client's next transaction has caught up, but has neither checked the fast path nor
 * held its snapshot. A notice that `action` posts therefore does not stop the commit.
 */
export function afterCatchingUp(tango: Tango, action: () => void): void {
  const { fastPath } = viewsOf(tango);
  const { tryOpen } = fastPath;
  fastPath.tryOpen = () => {
    fastPath.tryOpen = tryOpen;
    action();
    return fastPath.tryOpen();
  };
}
