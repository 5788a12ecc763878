/** Mutants of exports, events and the dashboard, each with the test that must catch it. */
import type { Mutant } from '../../../runtime/testing/simulation/mutant-copy.ts';

const MONITORING = 'tango-objects/testing/monitoring/monitoring';

export const MONITORING_MUTANTS: readonly Mutant[] = [
  {
    what: 'an export does not copy its values out of the log',
    file: 'tango-objects/export/running-export',
    edits: [['hasValues: true', 'hasValues: false']],
    seenBy: [MONITORING, 'does not prevent trimming: memory, direct'],
  },
  {
    what: 'copies never release their hold on the log',
    file: 'runtime/objects/history/copies',
    edits: [['holds.release(held);', ';']],
    seenBy: [MONITORING, 'an export restarts when a trim overtakes it, and eventually places a'],
  },
  {
    what: 'any secret of the right length grants access to data',
    file: 'runtime/dashboard/dashboard',
    edits: [[' && timingSafeEqual(given, wanted)', '']],
    seenBy: [MONITORING, 'the dashboard shows data only at its secret URL, and escapes markup'],
  },
  {
    what: 'entries are shown without the secret',
    file: 'runtime/dashboard/dashboard',
    edits: [['showsData && objects !== undefined', 'objects !== undefined']],
    seenBy: [MONITORING, 'the dashboard shows data only at its secret URL, and escapes markup'],
  },
];
