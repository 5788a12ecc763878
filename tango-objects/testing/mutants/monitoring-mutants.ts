/** Mutants of the rules of exports, events and the dashboard. */
import type { SeenMutation } from '../../../runtime/testing/simulation/mutant-copy.ts';

const WATCHING = 'tango-objects/testing/monitoring/monitoring';

export const WATCHING_MUTANTS: readonly SeenMutation[] = [
  {
    what: 'an export leaves its values in the log',
    file: 'tango-objects/export/running-export',
    edits: [['hasValues: true', 'hasValues: false']],
    seenBy: [WATCHING, 'holds nothing in the log: memory, direct'],
  },
  {
    what: 'copies hold the log for ever',
    file: 'runtime/objects/history/copies',
    edits: [['holds.release(held);', ';']],
    seenBy: [WATCHING, 'trims overtake'],
  },
  {
    what: 'any secret of the right length shows data',
    file: 'runtime/dashboard/dashboard',
    edits: [[' && timingSafeEqual(given, wanted)', '']],
    seenBy: [WATCHING, 'only with its secret'],
  },
  {
    what: 'entries are shown without the secret',
    file: 'runtime/dashboard/dashboard',
    edits: [['showsData && objects !== undefined', 'objects !== undefined']],
    seenBy: [WATCHING, 'only with its secret'],
  },
];
