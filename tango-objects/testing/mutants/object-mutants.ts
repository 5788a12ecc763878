/** More rules that mutants.test.ts breaks: values in the log, history, objects. */
import type { SeenMutation } from '../../../runtime/testing/simulation/mutant-copy.ts';
import { JOB_MUTANTS } from './job-mutants.ts';
import { MAP_MUTANTS } from './map-mutants.ts';

const COMMITS = 'tango-objects/testing/transactions/commit-rules';
const CHECKPOINTS = 'tango-objects/testing/checkpoints/checkpoint-rules';
const OBJECTS = 'tango-objects/testing/objects/objects';
const HISTORY = 'tango-objects/testing/history/history';
const TRIMMED = 'tango-objects/testing/history/trimmed-feeds';
const CALLS = 'tango-objects/testing/transactions/call-order';
const REFERENCES = 'tango-objects/testing/checkpoints/reference-rules';
const DROP = 'tango-objects/testing/objects/drop';
const EXPIRED = 'tango-objects/testing/sessions/expired-sessions';
const READ_SET = 'runtime/objects/records/read-set';
const RUN = 'runtime/objects/checkpoints/checkpoint-run';
const PLAYBACK = 'runtime/objects/playback/playback';
const OUTBOX = 'runtime/objects/changes/outbox';
const LARGE = 'runtime/objects/records/large-record';
const STATE = 'runtime/objects/base/object-state';
const VIEWS = 'runtime/objects/views';
const TRANSACTION = 'runtime/objects/changes/transaction';
const TRANSACTIONS = 'runtime/objects/changes/transactions';
const ATTEMPT = 'runtime/objects/changes/attempt';
const FEED = 'runtime/objects/history/change-feed';
const PAST = 'runtime/objects/history/history';
const MAP = 'tango-objects/map/map-view';
const PLACED = 'tango-objects/map/placed-entries';

export const OBJECT_MUTANTS: readonly SeenMutation[] = [
  ...MAP_MUTANTS,
  ...JOB_MUTANTS,
  {
    what: 'a large record has effect although a checkpoint has passed its parts',
    file: LARGE,
    edits: [['&& lowestOf(record) >= limit', '']],
    seenBy: [CHECKPOINTS, 'with parts below the limit'],
  },
  {
    what: 'a transaction that was under way at the mark keeps the log from being trimmed',
    file: RUN,
    edits: [['Math.min(mark.held, covered, lowestHold())', 'Math.min(covered, lowestHold())']],
    seenBy: [CHECKPOINTS, 'commits right after the mark'],
  },
  {
    what: 'a state is given by every thread that has ever changed the object last',
    file: 'runtime/objects/playback/state-restorer',
    edits: [['player.writer = undefined;', '']],
    seenBy: ['tango-objects/testing/checkpoints/following', 'one thread gives a state'],
  },
  {
    what: 'versions begin anew at a checkpoint',
    file: MAP,
    edits: [['entries.set(key, kept, version,', 'entries.set(key, kept, 0,']],
    seenBy: [
      'tango-objects/testing/checkpoints/checkpoint',
      'after a trim is what the others are, direct',
    ],
  },
  {
    what: 'a view that waits for an outcome may go on from a checkpoint above it',
    file: VIEWS,
    edits: [['mayJump: () => this.holds.isEmpty', 'mayJump: () => true']],
    seenBy: [COMMITS, 'not passed by a checkpoint'],
  },
  {
    what: 'what a read has told of an entry of its own is forgotten',
    file: OUTBOX,
    edits: [['if (batch.asksOutcome)', 'if (false)']],
    seenBy: [COMMITS, 'is not played again'],
  },
  {
    what: 'a feed goes on behind a gap',
    file: FEED,
    edits: [
      [
        'const batch = yield* this.#loader.load(position, this.#streams);',
        'if (position < this.#client.memory.sequencer.trimMark()) { this.#position++; continue; } ' +
          'const batch = yield* this.#loader.load(position, this.#streams);',
      ],
    ],
    seenBy: [HISTORY, 'never a gap'],
  },
  {
    what: 'a reader goes on behind a trim whatever was there',
    file: 'runtime/objects/records/trimmed-range',
    edits: [['reader.nextPosition >= Math.max(', 'true || Math.max(']],
    seenBy: [TRIMMED, 'it fails where'],
  },
  {
    what: 'a feed tells what has aborted',
    file: FEED,
    edits: [['if (aborted.has(index))', 'if (false)']],
    seenBy: [HISTORY, 'an aborted commit'],
  },
  {
    what: 'history plays an entry too many',
    file: PAST,
    edits: [
      ['await run(past.playTo(this.position));', 'await run(past.playTo(this.position + 1));'],
    ],
    seenBy: [HISTORY, 'ends where the log was trimmed'],
  },
  {
    what: 'an outbox has two entries under way',
    file: OUTBOX,
    edits: [['while (!this.#isSending && this.#queue', 'while (this.#queue']],
    seenBy: [COMMITS, 'waits for the large one'],
  },
  {
    what: 'a thread that has lost its session goes on changing',
    file: OUTBOX,
    edits: [['if (!changes.some(isOver))', 'if (true)']],
    seenBy: [EXPIRED, 'the next change is refused'],
  },
  {
    what: 'what is given to a session that has ended counts',
    file: 'tango-objects/lock/lock-table',
    edits: [['|| own?.isLive(request.session) !== true', '|| own === undefined']],
    seenBy: [EXPIRED, 'asked for again'],
  },
  {
    what: 'a thread that only writes never learns that an object was dropped',
    file: VIEWS,
    edits: [['memory.views.drops() > this.directory.drops', 'memory.views.drops() < 0']],
    seenBy: [DROP, 'ends for every thread'],
  },
  {
    what: 'a drop is no change of the object',
    file: 'runtime/objects/hosting/directory',
    edits: [['this.#binding.changeSync(updateWith(entry.id, [], new Uint8Array(0)), false);', '']],
    seenBy: [DROP, 'begins again'],
  },
  {
    what: 'an object in the stream of another one has its id',
    file: 'runtime/objects/records/record',
    edits: [['? object + GENERATION :', '? object :']],
    seenBy: [DROP, 'history and feeds'],
  },
  {
    what: 'an unknown outcome counts as lost',
    file: OUTBOX,
    edits: [['batch.writer === client.incarnation && batch.number === number;', 'false;']],
    seenBy: [COMMITS, 'outcome is unknown'],
  },
  {
    what: 'any entry of its writer is the one that is looked for',
    file: OUTBOX,
    edits: [['=== client.incarnation && batch.number === number;', '=== client.incarnation;']],
    seenBy: [COMMITS, 'outcome is unknown'],
  },
  {
    what: 'any entry with its number is the one that is looked for',
    file: OUTBOX,
    edits: [['batch.writer === client.incarnation && batch.number', 'batch.number']],
    seenBy: [COMMITS, 'outcome is unknown'],
  },
  {
    what: 'what a body has changed on trial stays',
    file: 'runtime/objects/base/trials',
    edits: [['trial.undo();', ';']],
    seenBy: [OBJECTS, 'the body sees its own changes'],
  },
  {
    what: 'a snapshot is held once the body has run',
    file: ATTEMPT,
    edits: [
      ['holds.hold(snapshot);', ''],
      ['this.result = result;', 'this.result = result; this.#holds.hold(this.#snapshot);'],
    ],
    seenBy: [COMMITS, 'is held, from before'],
  },
  {
    what: 'a snapshot is held until the commit is sent',
    file: ATTEMPT,
    edits: [
      [
        'this.#holds.release(this.#snapshot);',
        'if (!this.record) this.#holds.release(this.#snapshot);',
      ],
      [
        'this.record = record;',
        'this.record = record; if (record) this.#holds.release(this.#snapshot);',
      ],
    ],
    seenBy: [COMMITS, 'is held, from before'],
  },
  {
    what: 'a snapshot is held for ever',
    file: ATTEMPT,
    edits: [
      [
        'this.#holds.release(this.#snapshot);',
        'if (!this.record) this.#holds.release(this.#snapshot);',
      ],
    ],
    seenBy: [COMMITS, 'is held, from before'],
  },
  {
    what: 'the last position of a thread is what it holds, not the lowest one',
    file: 'runtime/objects/playback/holds',
    edits: [['if (position >= lowest)', 'if (false)']],
    seenBy: [COMMITS, 'is held, from before'],
  },
  {
    what: 'another pass plays an entry while its writer does',
    file: PLAYBACK,
    edits: [['this.isOccupied = true;\n            return aborted', 'return aborted']],
    seenBy: ['tango-objects/testing/objects/object-types', 'plays no change again'],
  },
  {
    what: 'nothing tells a thread of its loss if the one that caused it has died',
    file: 'runtime/objects/sessions/sessions',
    edits: [['this.#memory.threads.notice();', '']],
    seenBy: [EXPIRED, 'finds out after a death'],
  },
  {
    what: 'a change that is sent at once does not mind the loss of a session',
    file: OUTBOX,
    edits: [['term < session.losses', 'false']],
    seenBy: [EXPIRED, 'finds out after a death'],
  },
  {
    what: 'a change that asks for its result holds nothing below its entry',
    file: OUTBOX,
    edits: [['batch.asksOutcome ? playback.position : client.tail()', 'client.tail()']],
    seenBy: [COMMITS, 'is held, from before'],
  },
  {
    what: 'a change that asks for its result holds nothing while it is sent at once',
    file: OUTBOX,
    edits: [['? playback.position : undefined', '? this.#context.client.tail() : undefined']],
    seenBy: [COMMITS, 'is held, from before'],
  },
  {
    what: 'a commit without its reads takes a position above its snapshot',
    file: 'shared-memory/lane',
    edits: [['? onlyAt + 1', '? onlyAt + 2']],
    seenBy: [COMMITS, 'leaves its reads out'],
  },
  {
    what: 'a part of a body that has thrown stays',
    file: TRANSACTION,
    edits: [['this.#changes.splice(first)', 'this.#changes.splice(Infinity)']],
    seenBy: [OBJECTS, 'a transaction within another'],
  },
  {
    what: 'a part of a body has no trial of its own',
    file: 'runtime/objects/base/trials',
    edits: [['below.part < part &&', 'false &&']],
    seenBy: ['tango-objects/testing/transactions/bodies', 'to take back a part'],
  },
  {
    what: 'the result of a change in a body is not read',
    file: TRANSACTION,
    edits: [['for (const key of update.keys)\n            this.read(participant, key);', '']],
    seenBy: [OBJECTS, 'the result of a change in a body'],
  },
  {
    what: 'a view that has failed is in the checkpoint',
    file: 'runtime/objects/base/replicated-object',
    edits: [["this.#failure !== undefined && this.#failure.code !== 'ERR_DROPPED'", 'false']],
    with: [
      {
        file: 'runtime/objects/hosting/hosted-objects',
        edits: [['hosted?.failure() === undefined ? player : undefined', 'player']],
      },
    ],
    seenBy: ['tango-objects/testing/checkpoints/checkpoint', 'spoils no checkpoint'],
  },
  {
    what: 'changes that are copied are copied without what was before',
    file: STATE,
    edits: [[': historyIn(state);', ': [undefined, []];']],
    seenBy: ['tango-objects/testing/checkpoints/checkpoint', 'whose class is not known'],
  },
  {
    what: 'a history that begins at the beginning is played on top of the view',
    file: STATE,
    edits: [['into.reset();', ';']],
    seenBy: [CHECKPOINTS, 'a history that begins there'],
  },
  {
    what: 'views that differ are not told',
    file: 'runtime/objects/view-digests',
    edits: [['|| ours === theirs', '|| true']],
    seenBy: ['tango-objects/testing/checkpoints/checkpoint', 'differs between threads'],
  },
  {
    what: 'the last one to create a name decides what it stands for',
    file: 'runtime/objects/hosting/directory',
    edits: [['if (known !== undefined)', 'if (false)']],
    seenBy: [OBJECTS, 'create one name'],
  },
  {
    what: 'a value that moves counts as a change, when transactions are decided',
    file: READ_SET,
    edits: [['if (isRelocation(update))', 'if (false)']],
    seenBy: [REFERENCES, 'a move conflicts with nothing'],
  },
  {
    what: 'a value that moves counts as a change, in a feed',
    file: FEED,
    edits: [['isRelocation(update) ||', 'false ||']],
    seenBy: [REFERENCES, 'a move conflicts with nothing'],
  },
  {
    what: 'a value that moves has another version',
    file: PLACED,
    edits: [['kept.key, to, kept.version', 'kept.key, to, to.position']],
    seenBy: [REFERENCES, 'set while it is moved'],
  },
  {
    what: 'a value that moves moves whatever was set since',
    file: PLACED,
    edits: [['|| !isSamePlace(kept.at, from)', '']],
    seenBy: [REFERENCES, 'set anew after its deletion'],
  },
  {
    what: 'no value is moved',
    file: RUN,
    edits: [['attempt === 0 && mayRelocate', 'false']],
    seenBy: [REFERENCES, 'one turn and one transaction'],
  },
  {
    what: 'what views refer to is trimmed',
    file: 'runtime/objects/checkpoints/replaced-range',
    edits: [['Math.min(limit, lowest)', 'limit']],
    seenBy: [REFERENCES, 'between the move and the mark'],
  },
  {
    what: 'the place of a value in parts is that of its record alone',
    file: LARGE,
    edits: [['isChange ? { ...found, from } : found', 'found']],
    seenBy: [REFERENCES, 'a value in parts'],
  },
  {
    what: 'the changes of a transaction have all one place',
    file: PLAYBACK,
    edits: [['{ position, index, update, from }', '{ position, index, update: 0, from }']],
    seenBy: [REFERENCES, 'one turn and one transaction'],
  },
  {
    what: 'a body that has lost a value goes on',
    file: VIEWS,
    edits: [['current.isLost = true;', ';']],
    seenBy: [REFERENCES, 'begins again, transactSync'],
  },
  {
    what: 'a body that has lost a value begins again where it was',
    file: TRANSACTIONS,
    edits: [['(!checked.stale || wasLost)', '!checked.stale', 'everywhere']],
    seenBy: [REFERENCES, 'begins again, transact'],
  },
  {
    what: 'a body that has lost a value may lose it again',
    file: TRANSACTIONS,
    edits: [['wasLost ? this.#lowestReference() : undefined', 'undefined']],
    seenBy: [REFERENCES, 'holds what it may read'],
  },
  {
    what: 'a thread that does not know a class forgets what its changes are referred to by',
    file: STATE,
    edits: [['if (this.#refers)', 'if (false)']],
    seenBy: [REFERENCES, 'does not know the class'],
  },
  {
    what: 'a thread that does not know a class forgets what the state before refers to',
    file: STATE,
    edits: [['lowest = lowestOfState(this.#before);', '']],
    seenBy: [REFERENCES, 'does not know the class'],
  },
  {
    what: 'a read does not wait for changes of its own thread',
    file: VIEWS,
    edits: [['if (mayBePending &&', 'if (false &&']],
    seenBy: [CALLS, 'reads its own changes'],
  },
  {
    what: 'a change overtakes a transaction that was called before',
    file: 'runtime/objects/changes/plain-changes',
    edits: [['line.addChange(queued);', 'outbox.enqueue(queued);']],
    seenBy: [CALLS, 'in which they were made: mailbox'],
  },
  {
    what: 'a lock has a holder more than permits',
    file: 'tango-objects/lock/lock-queues',
    edits: [['holds = line.length < line.permits', 'holds = line.length <= line.permits']],
    seenBy: ['tango-objects/lock/tango-lock', 'as many holders as permits'],
  },
  {
    what: 'checkpoints are compared with a later trim mark, and only once',
    file: 'runtime/objects/playback/playback',
    edits: [
      ['all.furthest(', 'all.from(this.#client.memory.sequencer.trimMark()).furthest('],
      ['trimmed === caughtUpAt', 'true'],
    ],
    seenBy: ['tango-objects/testing/checkpoints/checkpoint-rules', 'its trim overtake it'],
  },
];
