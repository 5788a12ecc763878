/** Mutants of the rules for a trimmed prefix without a checkpoint, each with the test that must catch it. */
import type { Mutant } from '../../../runtime/testing/simulation/mutant-copy.ts';

const PREFIX = 'runtime/objects/playback/trimmed-prefix';
const LATER = 'tango-objects/testing/history/later-objects';

export const TRIM_MUTANTS: readonly Mutant[] = [
  {
    what: 'a prefix in memory counts as free of objects',
    file: PREFIX,
    edits: [['isDirectoryTrimmedInMemory(client) ||', '']],
    seenBy: [LATER, 'a trimmed object is not empty'],
  },
  {
    what: 'a prefix with a recorded loss counts as free of objects',
    file: PREFIX,
    edits: [['stream === LOST_OBJECT_ID', 'false']],
    seenBy: [LATER, 'a trimmed object is not empty'],
  },
  {
    what: 'a prefix with a creation counts as free of objects',
    file: PREFIX,
    edits: [['FIRST_OBJECT_ID + countOf(', 'Infinity + countOf(']],
    seenBy: [LATER, 'lost-creation'],
  },
  {
    what: 'a prefix into which a stream continues counts as free of objects',
    file: PREFIX,
    edits: [['.length > 1', '.length > Infinity']],
    seenBy: [LATER, 'lost-changes'],
  },
];
