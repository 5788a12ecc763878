/** Mutants of the job queue's rules, each with the test that must catch it. */
import type { Mutant } from '../../../runtime/testing/simulation/mutant-copy.ts';

const TABLE = 'tango-objects/jobs/state/job-table';
const RULES = 'tango-objects/jobs/state/job-rules';
const RUNNING = 'tango-objects/jobs/worker/running-jobs';
const JOBS = 'tango-objects/testing/jobs/jobs';
const OUTCOMES = 'tango-objects/testing/jobs/job-outcomes';
const FAULTS = 'tango-objects/testing/jobs/jobs-faults';
const RATE = 'tango-objects/testing/jobs/rate-limit';
const SHUTDOWN = 'tango-objects/testing/jobs/jobs-shutdown';

export const JOB_MUTANTS: readonly Mutant[] = [
  {
    what: 'a thread can finish a job that it has lost',
    file: TABLE,
    edits: [[' && job.attempt === attempt', '']],
    seenBy: [RULES, 'a thread that has lost a job cannot finish, fail or release the next'],
  },
  {
    what: "a released attempt can finish another thread's attempt",
    file: TABLE,
    edits: [['job?.worker === worker &&', 'job?.worker !== undefined &&']],
    seenBy: [RULES, 'has the same number'],
  },
  {
    what: "a thread's exit also releases the jobs of other threads",
    file: RULES,
    edits: [[' || incarnationOf(job.worker) !== thread', '']],
    seenBy: [RULES, "a thread's crash costs its jobs an attempt, and other threads can"],
  },
  {
    what: 'a job added under the key of a running job is lost',
    file: RULES,
    edits: [['table.set(withSuccessor(job, added));', ';']],
    seenBy: [RULES, 'a job that is added while its key is running waits for that run to end'],
  },
  {
    what: 'speculatively added jobs consume job numbers',
    file: TABLE,
    edits: [['= outerUndoLog;\n            this.#added = added;', '= outerUndoLog;']],
    seenBy: [RULES, 'thousands of jobs stay in order, and speculative changes are fully'],
  },
  {
    what: 'a stopped thread can still take a job',
    file: TABLE,
    edits: [['!this.hasFlag(thread, ThreadFlag.STOPPED)', 'true']],
    seenBy: [RULES, 'a take that was in flight'],
  },
  {
    what: 'a crash uses up the last attempt of every job in the thread',
    file: RULES,
    edits: [['if (wasAlone ||', 'if (true ||']],
    seenBy: [RULES, 'only the job that crashes'],
  },
  {
    what: 'a job that always crashes its thread next to a long job never fails',
    file: RULES,
    edits: [['job.isolation?.hasJoined &&', 'false &&']],
    seenBy: [RULES, 'never finds an idle thread'],
  },
  {
    what: 'a successor replaces the retry before the successor is due',
    file: 'tango-objects/jobs/state/job-schedule',
    edits: [['!bothRepeat && next.dueAt > now', 'false']],
    seenBy: [RULES, 'a successor retains its due time, and the job is retried, after'],
  },
  {
    what: 'format 1 is replayed with the backoff of format 2',
    file: 'tango-objects/jobs/state/format-1-rules',
    edits: [
      [
        'Math.min(doubled, BACKOFF_MS_MAX)',
        'Math.min(doubled, Math.max(backoffMs, BACKOFF_MS_MAX))',
      ],
    ],
    seenBy: ['tango-objects/jobs/state/released-formats', 'format 1 replays to'],
  },
  {
    what: 'a dead thread retains its jobs',
    file: 'tango-objects/jobs/tango-jobs',
    edits: [['knownThreads(this.#table).map(firstSessionOf)', '[]']],
    seenBy: [JOBS, 'a killed thread'],
  },
  {
    what: 'a transaction commits although its job was lost',
    file: 'tango-objects/jobs/worker/job',
    edits: [
      ['if (!this.#control.endSync(ending))', 'if (!this.#control.endSync(ending) && false)'],
    ],
    seenBy: [FAULTS, 'deletion in a transaction'],
  },
  {
    what: 'a function that blocks beyond its timeout can still finish its job',
    file: 'tango-objects/jobs/worker/job-attempt',
    edits: [[' && this.#deadline?.hasPassed !== true', '']],
    seenBy: [OUTCOMES, 'blocks its thread beyond the timeout'],
  },
  {
    what: 'a postponed attempt can finish the next attempt of its thread',
    file: 'tango-objects/jobs/worker/job-attempt',
    edits: [["'finished' : 'ended'", "'finished' : 'running'"]],
    seenBy: [OUTCOMES, 'the postponed attempt cannot end'],
  },
  {
    what: 'a job starts although it was deleted after being taken',
    file: RUNNING,
    edits: [['if (!this.#check(attempt))', 'if (false)']],
    seenBy: [FAULTS, 'any step of its take'],
  },
  {
    what: 'a rate limit counts takes instead of starts',
    file: RUNNING,
    edits: [['if (permit.tryUse())', 'if (true)']],
    seenBy: [RATE, 'a stall of 0.9 periods, in memory'],
  },
  {
    what: 'a handler starts after the time at which it counts',
    file: 'tango-objects/jobs/worker/start-permit',
    edits: [[' && now() < this.#countedAt', '']],
    seenBy: [RATE, 'a permit is renewed until'],
  },
  {
    what: 'a take that is in flight at close is not released',
    file: RUNNING,
    edits: [['change([LEAVE, thread, now()]).catch(() => { });', '']],
    seenBy: [SHUTDOWN, 'any step of a take'],
  },
  {
    what: "closing the owner leaves other threads' jobs running",
    file: 'tango-objects/jobs/worker/job-shutdown',
    edits: [['void stopThreads(views, others);', ';']],
    seenBy: [SHUTDOWN, 'waiting and blocked threads, on disk'],
  },
  {
    what: 'a close right after a crash refunds the crashed attempt',
    file: 'tango-objects/jobs/worker/thread-slots',
    edits: [['owner.flagCrashed();', ';']],
    seenBy: [SHUTDOWN, 'follows a crash'],
  },
];
