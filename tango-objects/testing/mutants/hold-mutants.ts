/** Mutants of the rules for lost locks and ephemeral nodes, each with the test that must catch it. */
import type { Mutant } from '../../../runtime/testing/simulation/mutant-copy.ts';

const EXPIRED = 'tango-objects/testing/sessions/expired-sessions';
const SESSION = 'runtime/objects/sessions/own-session';
const TABLE = 'tango-objects/lock/lock-table';
const COMMITS = 'only what a transaction commits counts as a hold';

export const HOLD_MUTANTS: readonly Mutant[] = [
  {
    what: 'any call that receives the error lets the former holder write again',
    file: SESSION,
    edits: [['this.#lostHolds === 0 && ', '']],
    seenBy: [EXPIRED, 'every change is rejected until the lost holds are released'],
  },
  {
    what: 'the release of a lost hold hides the loss of a node',
    file: SESSION,
    edits: [[' && !this.#hasUnreportedNodes', '']],
    seenBy: [EXPIRED, 'must each be dealt with'],
  },
  {
    what: 'a hold that is lost before its commit is ignored',
    file: SESSION,
    edits: [['hold.session === this.#id', 'true']],
    seenBy: [EXPIRED, 'lost before its transaction commits'],
  },
  {
    what: 'the hold of a failed transaction counts',
    file: TABLE,
    edits: [['position !== SPECULATIVE_POSITION', 'true']],
    seenBy: [EXPIRED, COMMITS],
  },
  {
    what: 'a hold that a transaction has released still counts',
    file: TABLE,
    edits: [['return void own.removeHold(number)', 'return']],
    seenBy: [EXPIRED, COMMITS],
  },
  {
    what: 'a retried transaction writes without its lost lock',
    file: SESSION,
    edits: [['!this.#own.removeHold(this.id)', '!this.#own.removeHold(this.id) && false']],
    seenBy: [EXPIRED, COMMITS],
  },
  {
    what: 'a thread with a lost hold takes jobs',
    file: 'tango-objects/jobs/worker/job-workers',
    edits: [['if (this.#isPaused(now))', 'if (false)']],
    seenBy: [EXPIRED, 'leaves the jobs'],
  },
];
