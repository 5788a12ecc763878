/** Mutants of the rules for groups, limits and cron schedules, each with the test that must catch it. */
import type { Mutant } from '../../../runtime/testing/simulation/mutant-copy.ts';

const TABLE = 'tango-objects/jobs/state/job-table';
const CRON = 'tango-objects/jobs/state/job-cron';
const SCHEDULE = 'tango-objects/jobs/state/job-schedule';
const TIMING = 'tango-objects/jobs/state/job-timing';

export const JOB_STATE_MUTANTS: readonly Mutant[] = [
  {
    what: 'a retry does not hold its group back',
    file: 'tango-objects/jobs/state/waiting-jobs',
    edits: [[' && !hasBegun(job) &&', ' &&']],
    seenBy: [TABLE, 'holds its group back only during a run'],
  },
  {
    what: 'a rate limit is forgotten at a checkpoint',
    file: 'tango-objects/jobs/state/job-state',
    edits: [['const starts = recentStarts(queue);', 'const starts = [];']],
    seenBy: [TABLE, 'survive a checkpoint and an import'],
  },
  {
    what: 'a clock that is behind repeats a cron run',
    file: SCHEDULE,
    edits: [['Math.max(startedAt, plannedAt)', 'Math.min(startedAt, now)']],
    seenBy: [TABLE, 'neither loses nor doubles a run'],
  },
  {
    what: 'a long extra run swallows the planned run',
    file: SCHEDULE,
    edits: [['if (timing?.isExtra)', 'if (false)']],
    seenBy: [SCHEDULE, 'the planned run follows an extra run'],
  },
  {
    what: 'a backoff outlasts the schedule',
    file: SCHEDULE,
    edits: [['Math.max(now, next.dueAt)', 'dueAt']],
    seenBy: [SCHEDULE, 'no retry is later than the next run'],
  },
  {
    what: 'a clock that was behind for a while starts jobs early',
    file: TIMING,
    edits: [['original === undefined ||', 'true ||']],
    seenBy: [SCHEDULE, 'do not start early'],
  },
  {
    what: 'a clock that is set back a little repeats a run',
    file: TIMING,
    edits: [['hasHappened ? dueAt : occurrence', 'occurrence']],
    seenBy: [SCHEDULE, 'repeats no late run'],
  },
  {
    what: 'a clock that is set back moves the first run of a repeating job before its `at`',
    file: TIMING,
    edits: [['Math.max(now, at - everyMs)', 'now']],
    seenBy: [SCHEDULE, 'stays there if the clock is set back'],
  },
  {
    what: 'a job with `at` inherits the timing of the job that it replaces',
    file: SCHEDULE,
    edits: [['!repeats(terms) && due > now', 'false']],
    seenBy: [SCHEDULE, 'stays there if the clock is set back'],
  },
  {
    what: 'another past `at` of the same schedule repeats a run',
    file: SCHEDULE,
    edits: [['isPastRun &&', 'false &&']],
    seenBy: [SCHEDULE, 'retains the phase'],
  },
  {
    what: 'a job without a delay depends on the clock once it is added again with `at`',
    file: SCHEDULE,
    edits: [[' && !retainsImmediateRun(current, dueAt)', '']],
    seenBy: [SCHEDULE, 'stays due'],
  },
  {
    what: 'a changed `at` leaves the schedule unchanged',
    file: SCHEDULE,
    edits: [[' || before.at !== added.at', '']],
    seenBy: [SCHEDULE, 'retains the phase'],
  },
  {
    what: 'format 2 is replayed with the rules of format 3',
    file: 'tango-objects/jobs/state/job-rules',
    edits: [['rulesOf(stored)', '{ ...rulesOf(stored), isTimed: true }']],
    seenBy: ['tango-objects/jobs/state/released-formats', 'does not exempt a job'],
  },
  {
    what: 'a job runs twice in the repeated hour',
    file: 'tango-objects/jobs/state/job-cron',
    edits: [['change + Math.max(0, -shift)', 'change']],
    seenBy: [CRON, 'once a day in Europe/Berlin around 2024-10'],
  },
];
