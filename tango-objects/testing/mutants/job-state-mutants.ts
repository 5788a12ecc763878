/** Mutants of the rules for groups, limits and cron schedules, each with the test that must catch it. */
import type { Mutant } from '../../../runtime/testing/simulation/mutant-copy.ts';

const TABLE = 'tango-objects/jobs/job-table';
const CRON = 'tango-objects/jobs/job-cron';

export const JOB_STATE_MUTANTS: readonly Mutant[] = [
  {
    what: 'a retry does not hold its group back',
    file: 'tango-objects/jobs/job-group',
    edits: [['rank === BEGUN.priority', 'false']],
    seenBy: [TABLE, 'holds its group back only during a run'],
  },
  {
    what: 'a rate limit is forgotten at a checkpoint',
    file: 'tango-objects/jobs/job-state',
    edits: [['const starts = recentStarts(queue);', 'const starts = [];']],
    seenBy: [TABLE, 'survive a checkpoint and an import'],
  },
  {
    what: 'a clock that is behind repeats a cron run',
    file: 'tango-objects/jobs/job-endings',
    edits: [['Math.max(now, plannedAt)', 'now']],
    seenBy: [TABLE, 'neither loses nor doubles a run'],
  },
  {
    what: 'a job runs twice in the repeated hour',
    file: 'tango-objects/jobs/job-cron',
    edits: [['change + Math.max(0, -shift)', 'change']],
    seenBy: [CRON, 'once a day in Europe/Berlin around 2024-10'],
  },
];
