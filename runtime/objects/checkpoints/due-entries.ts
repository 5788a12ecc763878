/**
 * Expires the entries that are due, so that they do not count against the data quota (protocol.md#limit) or
 * survive a vacuum (protocol.md#vacuum). The commits are appended directly: the regular sweep covers only
 * open objects, and would queue behind the change that is waiting for this expiry.
 */
import type { Playback } from '../playback/playback.ts';
import type { LogClient, Procedure } from '../records/log.ts';
import { type Commit, RecordKind, streamOf } from '../records/record.ts';
import { updateOf } from '../records/record-writer.ts';
import { unlessTrimmed } from '../records/trimmed-range.ts';
import type { Sessions } from '../sessions/sessions.ts';
import { RecordAppender } from './record-appender.ts';

/** Bounds a commit, which is built and played in one slice (life-cycles.md#general-design-decisions). */
const KEYS_PER_COMMIT = 128;
/** A commit aborts if one of its keys changes meanwhile. A map is skipped after this many aborts in a row. */
const ABORTS_MAX = 8;

/**
 * Deletes the entries that have expired at `now`, and returns whether there were any. `playback` must be at
 * the tail, and is left there.
 */
export function* expireDue(client: LogClient, playback: Playback, now: number): Procedure<boolean> {
  let wasDue = false;
  for (const [object, player] of [...playback.players]) {
    for (let aborts = 0; aborts < ABORTS_MAX && (player.nextDeadline?.() ?? Infinity) <= now;) {
      const [updates, count] = [
        player.dueUpdates?.(now, KEYS_PER_COMMIT) ?? [],
        player.count?.() ?? 0,
      ];
      if (updates.length === 0) break;
      wasDue = true;
      const deadline = player.nextDeadline?.();
      const reads = updates.map(({ keys: [key] }) => ({ object, key }));
      const commit: Commit = {
        kind: RecordKind.COMMIT,
        snapshot: playback.position,
        reads,
        updates,
      };
      const growth = updates.reduce((sum, update) => sum + (player.growthOf?.(update) ?? 0), 0);
      // The commit repeats keys, which a vacuum may erase meanwhile.
      const appender = new RecordAppender(client, commit.snapshot);
      yield* unlessTrimmed(appender.record(commit, [streamOf(object)]));
      yield* playback.playTo(client.tail());
      const hasShrunk = (player.count?.() ?? 0) < count;
      // The count also reflects concurrent additions, and a job can outlive its result.
      aborts = hasShrunk || player.nextDeadline?.() !== deadline ? 0 : aborts + 1;
      if (hasShrunk) client.memory.usage.track(growth, 0);
    }
  }
  return wasDue;
}

/** Deletes the data that belongs to the sessions of dead threads, such as ephemeral nodes. */
export function* endDeadSessions(
  client: LogClient,
  playback: Playback,
  sessions: Pick<Sessions, 'isDead'>,
): Procedure<void> {
  const appender = new RecordAppender(client);
  for (const [object, player] of [...playback.players]) {
    for (const [session, operation] of player.sessionEnds?.() ?? []) {
      if (!sessions.isDead(session)) continue;
      const update = updateOf(object, [], operation, () => 1);
      yield* appender.record(update, [streamOf(object)]);
    }
  }
}

/** Deletes the names that objects retain although they are unused, such as those of released locks. */
export function* forgetUnusedNames(client: LogClient, playback: Playback): Procedure<void> {
  for (const [object, player] of [...playback.players]) {
    const operation = player.forgetNames?.();
    if (operation === undefined) continue;
    yield* new RecordAppender(client).record(
      updateOf(object, [], operation, () => 1),
      [streamOf(object)],
    );
  }
}
