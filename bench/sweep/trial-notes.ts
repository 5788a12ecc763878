/** Merges the notes of a sweep's trials for its table and its report. */
import type { RunTrial } from './run-file.ts';

const NUMBERS = /\d+(?:[.,]\d+)*/g;

/**
 * Returns each note once. Notes that differ only in their numbers are merged, with a range for each number.
 * A note that occurs in several trials, but not in all, is followed by the number of those trials.
 */
export function mergeNotes(trials: readonly Pick<RunTrial, 'notes'>[]): string[] {
  const kinds = new Map<string, string[]>();
  for (const note of trials.flatMap(({ notes }) => notes)) {
    const kind = note.replace(NUMBERS, '0');
    kinds.set(kind, [...(kinds.get(kind) ?? []), note]);
  }
  return Array.from(kinds.values(), (notes) => {
    const ranges = rangesOf(notes);
    return notes.length === 1 || notes.length === trials.length
      ? ranges
      : `${ranges} (${notes.length} trials)`;
  });
}

function rangesOf(notes: readonly string[]): string {
  const numbers = notes.map((note) => note.match(NUMBERS) ?? []);
  let numberIndex = 0;
  return notes[0].replace(NUMBERS, () => {
    const values = numbers.map((found) => found[numberIndex]);
    numberIndex++;
    const sorted = values.sort((a, b) => parseNumber(a) - parseNumber(b));
    const [least, most] = [sorted[0], sorted[sorted.length - 1]];
    return least === most ? least : `${least} to ${most}`;
  });
}

/** Parses a number such as `9,850.5`. */
function parseNumber(number: string): number {
  return Number(number.replaceAll(',', ''));
}
