/** The rules of expiry, each broken in one place, with the case that sees it. */
import type { SeenMutation } from '../../../runtime/testing/simulation/mutant-copy.ts';

const VIEW = 'tango-objects/map/map-view';
const EXPIRY = 'tango-objects/map/map-expiry';
const TIME = 'runtime/objects/changes/timekeeper';
const TEST = 'tango-objects/testing/objects/expiry';

export const MAP_MUTANTS: readonly SeenMutation[] = [
  {
    what: 'an expiry deletes an entry that was renewed',
    file: VIEW,
    edits: [['this.hasEffect(operation) && this.#delete', 'this.#delete']],
    seenBy: [TEST, 'only with that deadline'],
  },
  {
    what: 'feeds tell an expiry that came too late',
    file: EXPIRY,
    edits: [['ready(one[0]);', '']],
    seenBy: [TEST, 'a renewal that comes first'],
  },
  {
    what: 'a read hides what is due, and appends nothing',
    file: EXPIRY,
    edits: [['return this.#send();', 'return;']],
    seenBy: [TEST, 'revives none'],
  },
  {
    what: 'an entry lives through the millisecond of its deadline',
    file: EXPIRY,
    edits: [['deadline <= this.time.now()', 'deadline < this.time.now()']],
    seenBy: [TEST, 'revives none'],
  },
  {
    what: 'a commit does not delete what its body found due',
    file: EXPIRY,
    edits: [['if (this.time.isReadOnly)', 'if (true)']],
    seenBy: [TEST, 'not both commit'],
  },
  {
    what: 'a read-only body deletes what is due',
    file: EXPIRY,
    edits: [['if (this.time.isReadOnly)', 'if (false)']],
    seenBy: [TEST, 'a read-only body'],
  },
  {
    what: 'what a part found due is taken back with it',
    file: EXPIRY,
    edits: [['body.atEnd(() => this.#delete(own, areMore));', '']],
    seenBy: [TEST, 'a part of the body'],
  },
  {
    what: 'a body that passes a backlog conflicts only with its first keys',
    file: 'tango-objects/map/map-moment',
    edits: [['this.#room === 0', 'false']],
    seenBy: [TEST, 'not both commit'],
  },
  {
    what: 'time goes on in a body',
    file: TIME,
    edits: [['current.beganAt ??= Date.now()', 'Date.now()']],
    seenBy: [TEST, 'time stands still'],
  },
  {
    what: 'a conditional change looks at an old view',
    file: TIME,
    edits: [['if (gate.isOpen && !playback', 'if (false && !playback']],
    seenBy: [TEST, 'conditional change'],
  },
  {
    what: 'an expiry uses up the news of a lost session',
    file: 'runtime/objects/changes/transactions',
    edits: [['undefined, ANY_TERM', 'undefined']],
    seenBy: [TEST, 'lost session'],
  },
  {
    what: 'every thread sweeps',
    file: EXPIRY,
    edits: [['return sweeper !== undefined &&', 'return false &&']],
    seenBy: [TEST, 'gives way'],
  },
  {
    what: 'checkpoints have no deadlines',
    file: VIEW,
    edits: [['state.push(deadline)', 'state']],
    seenBy: [TEST, 'checkpoints'],
  },
  {
    what: 'update renews the deadline',
    file: 'tango-objects/map/replicated-map',
    edits: [['deadline = this.stored.deadline(this.keyOf(key))', 'deadline']],
    seenBy: [TEST, 'update keeps it'],
  },
  {
    what: 'a value that moves loses its deadline',
    file: 'tango-objects/map/placed-entries',
    edits: [[', this.deadline(key))', ')']],
    seenBy: [TEST, 'checkpoints'],
  },
  {
    what: 'an ordered index keeps the old deadline',
    file: VIEW,
    edits: [['this.indexes?.touch(key);', '']],
    seenBy: [TEST, 'touch moves'],
  },
];
