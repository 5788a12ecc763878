/**
 * Implements `tango.vacuum()` (protocol.md#vacuum):
 *
 *   begin a new segment ──▶ checkpoint ──▶ trim all older segments ──▶ shrink and erase the file
 */
import { TangoError } from '../../../common/tango-error.ts';
import { EntryKind } from '../../../shared-memory/entry-layout.ts';
import { NO_DIGEST } from '../base/object-state.ts';
import { lastSections } from '../playback/checkpoints-in-log.ts';
import {
  fillPosition,
  type LogClient,
  type Position,
  PositionReader,
  type Procedure,
  pause,
  splitFile,
  TimeSlice,
  tryEraseFile,
} from '../records/log.ts';
import type { HistoryTrimmer } from './history-trimmer.ts';
import { replacedTo } from './replaced-range.ts';
import type { CheckpointContext } from './state-encoder.ts';

/** How long a transaction, a backup or another process may keep the old entries in use. */
const WAIT_MS_MAX = 6000;
const FIRST_PAUSE_MS = 5;
/** A second checkpoint is needed if a concurrent transaction depends on the entries before the first. */
const CHECKPOINTS_MAX = 2;

/** The result of {@link Tango.vacuum}. */
export interface VacuumResult {
  /**
   * The names of the objects that may still contain their old values. Their class is open in no thread of
   * this process, so the checkpoint stores all their changes instead of their state.
   */
  readonly skipped: readonly string[];
}

export function* vacuum(
  { client, playback, directory, lowestHold }: CheckpointContext,
  compaction: { checkpoint(): Procedure<Position>; readonly history: HistoryTrimmer },
): Procedure<VacuumResult> {
  const start = client.tail();
  yield* refuseRawEntries(client, 0, start);
  yield* splitFile(client, start);
  // The new segment begins at or below this position.
  const split = client.tail();
  let [checked, checkpoints, endMs] = [start, 0, 0];
  for (let pauseMs = FIRST_PAUSE_MS; ; pauseMs *= 2) {
    // A checkpoint cannot replace what is held, and would only enlarge the file.
    const isNeeded = lowestHold() >= split && (yield* replacedTo(client, playback.loader)) < split;
    if (isNeeded && checkpoints++ < CHECKPOINTS_MAX) yield* compaction.checkpoint();
    const replaced = yield* replacedTo(client, playback.loader);
    yield* refuseRawEntries(client, checked, replaced);
    checked = Math.max(checked, replaced);
    yield* compaction.history.forget(replaced);
    if (yield* tryEraseFile(client, start)) break;
    endMs ||= client.context.now() + WAIT_MS_MAX;
    if (client.context.now() + pauseMs > endMs) throw inUseError();
    yield* pause(pauseMs);
  }
  const sections = [...(yield* lastSections(client, playback.loader)).values()];
  const skipped = sections.filter(({ digest }) => digest === NO_DIGEST);
  return { skipped: skipped.flatMap(({ object }) => directory.currentName(object) ?? []) };
}

/** Throws ERR_UNSUPPORTED if an entry from `log.append` is in the range. No checkpoint would preserve it. */
function* refuseRawEntries(client: LogClient, from: Position, end: Position): Procedure<void> {
  const lookup = new PositionReader(client);
  const timeSlice = new TimeSlice(client.context, TimeSlice.SHORT_STEPS);
  const isRaw = (position: Position) =>
    lookup.read(position, ({ kind }) => kind === EntryKind.APPLICATION);
  const first = Math.max(from, client.memory.sequencer.trimMark());
  for (let position = first; position < end; position++) {
    if (timeSlice.isOver()) yield* timeSlice.next();
    if (isRaw(position) === 'undecided') yield* fillPosition(client, position);
    if (isRaw(position) !== true) continue;
    const text = `the log has entries from log.append, which a vacuum would remove: position=${position}`;
    throw new TangoError('ERR_UNSUPPORTED', `${text}; remove them with tango.forget() first`);
  }
}

function inUseError(): TangoError {
  const text = 'a transaction, a backup or another process still uses the old entries';
  return new TangoError('ERR_TIMEOUT', `${text}, so deleted values remain; vacuum again later`);
}
