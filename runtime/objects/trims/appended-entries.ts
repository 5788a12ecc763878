/** Finds the entries from `log.append`, which no checkpoint preserves (protocol.md#appended-entries). */
import { EntryKind } from '../../../shared-memory/entry-layout.ts';
import { damagedPosition } from '../records/entry-loader.ts';
import {
  fillPosition,
  type LogClient,
  type Position,
  PositionReader,
  type Procedure,
  TimeSlice,
} from '../records/log.ts';

/**
 * Returns the position of the first entry from `log.append` in a range, or `end` if there is none.
 * @param skipsDamage Ignores unreadable positions instead of throwing. Only a trim can remove them.
 */
export function* firstRawEntry(
  client: LogClient,
  from: Position,
  end: Position,
  skipsDamage = false,
): Procedure<Position> {
  const { sequencer, usage } = client.memory;
  const lookup = new PositionReader(client);
  const timeSlice = new TimeSlice(client.context, TimeSlice.SHORT_STEPS);
  const isRaw = (position: Position) => {
    try {
      return lookup.read(position, ({ kind }) => kind === EntryKind.APPLICATION);
    } catch (error) {
      if (!skipsDamage || damagedPosition(error) === undefined) throw error;
      return false;
    }
  };
  const searchEnd = Math.min(end, usage.appendedEnd());
  const untrimmed = (position: Position): Position => Math.max(position, sequencer.trimMark());
  for (
    let position = untrimmed(from);
    position < searchEnd;
    position = untrimmed(client.after(position))
  ) {
    if (timeSlice.isOver()) yield* timeSlice.next();
    let found = isRaw(position);
    if (found === 'undecided') {
      yield* fillPosition(client, position);
      found = isRaw(position);
    }
    if (found === true) return position;
  }
  return end;
}
