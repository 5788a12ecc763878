/**
 * The rules of runtime/objects that mutants.test.ts breaks, and which case has to see it.
 *
 * Not here, since they do no harm: the conflict window forgotten where a commit is decided without reading
 * (an entry that far back is not kept, so the thread reads it), the order of a record's parts in its list
 * where they are put together in that order, a stale snapshot that a trim has passed (the limit aborts its
 * commit, and the next attempt begins at the tail). Nor what makes progress likelier and nothing safe:
 * precedence, rests, takeover of the right to write a checkpoint.
 */
import type { SeenMutation } from '../../../runtime/testing/simulation/mutant-copy.ts';

const COMMITS = 'tango-objects/testing/transactions/commit-rules';
const CHECKPOINTS = 'tango-objects/testing/checkpoints/checkpoint-rules';
const BOUNDED = 'tango-objects/testing/checkpoints/bounded-log';
const COMPACTION = 'tango-objects/testing/checkpoints/compaction-rules';
const RECORDS = 'runtime/objects/records/records';
const JUDGE = 'runtime/objects/playback/judge';
const READ_SET = 'runtime/objects/records/read-set';
const CHECKPOINTER = 'runtime/objects/checkpoints/checkpointer';
const RUN = 'runtime/objects/checkpoints/checkpoint-run';
const DATA_LIMIT = 'runtime/objects/checkpoints/data-limit';
const TRIMMER = 'runtime/objects/checkpoints/history-trimmer';
const PLAYBACK = 'runtime/objects/playback/playback';
const LARGE = 'runtime/objects/records/large-record';
const FEED = 'runtime/objects/history/change-feed';

export const COMMIT_MUTANTS: readonly SeenMutation[] = [
  {
    what: 'nothing that was read is compared',
    file: READ_SET,
    edits: [
      [
        'if (record.kind === RecordKind.UPDATE)',
        'if (Math.PI > 3) return false; if (record.kind === RecordKind.UPDATE)',
      ],
    ],
    seenBy: [COMMITS, 'a key that was read is changed'],
  },
  {
    what: 'states that a thread has offered for another mark are taken',
    file: 'shared-memory/view-table',
    edits: [['OFFERED_MARK) !== mark + 1', 'OFFERED_MARK) === 0']],
    seenBy: ['tango-objects/testing/checkpoints/following', 'gets the states of what others write'],
  },
  {
    what: 'a read of the whole object is not touched by a change of a key',
    file: READ_SET,
    edits: [
      [
        'if (key === undefined || update.keys',
        'if ((key === undefined && update.keys.length === 0) || update.keys',
      ],
    ],
    seenBy: [COMMITS, 'the whole object was read'],
  },
  {
    what: 'a read of a key is not touched by a change of the whole object',
    file: READ_SET,
    edits: [['|| update.keys.length === 0 ||', '||']],
    seenBy: [COMMITS, 'the whole object is changed'],
  },
  {
    what: 'of many reads the whole object counts as none',
    file: READ_SET,
    edits: [['read.has(undefined) || keys.length', 'keys.length']],
    seenBy: [RECORDS],
  },
  {
    what: 'of many reads any key counts',
    file: READ_SET,
    edits: [['keys.some((key) => read.has(key))', 'true']],
    seenBy: [COMMITS, 'one of many keys'],
  },
  {
    what: 'records of its own entry are not compared, decided at once',
    file: JUDGE,
    edits: [['if (isTouched(reads, records, index, aborted))', 'if (false)']],
    seenBy: [COMMITS, 'an entry and its own one'],
  },
  {
    what: 'records of its own entry are not compared, where it is first and has its own position',
    file: JUDGE,
    edits: [['const isQuiet = index === 0 && ', 'const isQuiet = ']],
    seenBy: [COMMITS, 'a record before it in its own entry'],
  },
  {
    what: 'records of its own entry are not compared, decided by reading',
    file: JUDGE,
    edits: [
      [
        'one.isTouched = isTouched(one.reads, records, one.index, aborted);',
        'one.isTouched = false;',
      ],
    ],
    seenBy: [COMMITS, 'decided together with one'],
  },
  {
    what: 'what has aborted is compared as well',
    file: JUDGE,
    edits: [['reads.isTouchedBy(records[i]) && !aborted.has(i)', 'reads.isTouchedBy(records[i])']],
    seenBy: [COMMITS, 'a commit that aborts would change'],
  },
  {
    what: 'a reader takes every commit for one that took effect',
    file: JUDGE,
    edits: [
      ['if (isCommitted === undefined)', 'if (false)'],
      ['if (!isCommitted)', 'if (isCommitted === false)'],
    ],
    seenBy: [COMMITS, 'not every thread hosts'],
  },
  {
    what: 'the first entry of what is compared is left out, decided at once',
    file: JUDGE,
    edits: [
      ['let at = commit.snapshot; at < position', 'let at = commit.snapshot + 1; at < position'],
    ],
    seenBy: [COMMITS, 'a key that was read is changed'],
  },
  {
    what: 'the first entry of what is compared is left out, decided by reading',
    file: JUDGE,
    edits: [['one.next = record.snapshot;', 'one.next = record.snapshot + 1;']],
    seenBy: [COMMITS, 'a key that was read is changed'],
  },
  {
    what: 'a thread passes over what it has played since its snapshot',
    file: 'runtime/objects/playback/recent-entries',
    edits: [['this.quietFrom = position + 1;', 'this.quietFrom = 0;']],
    seenBy: ['tango-objects/testing/objects/objects', 'aborts iff what it has read was changed'],
  },
  {
    what: 'a view alone takes the commits of its thread as the thread does',
    file: JUDGE,
    edits: [['isOwn = false', 'isOwn = true']],
    seenBy: [
      'tango-objects/testing/transactions/partial-hosting',
      'what is not hosted here is decided alike',
    ],
  },
  {
    what: 'the conflict window is forgotten',
    file: JUDGE,
    edits: [['if (position - snapshot >= CONFLICT_WINDOW)', 'if (false)']],
    seenBy: [COMMITS, 'conflict window'],
  },
  {
    what: 'the conflict window is one longer',
    file: JUDGE,
    edits: [['position - snapshot >= CONFLICT_WINDOW', 'position - snapshot > CONFLICT_WINDOW']],
    seenBy: [COMMITS, 'conflict window'],
  },
  {
    what: 'bounds are for threads that decide by reading alone',
    file: JUDGE,
    edits: [['if (this.#isBeyond(commit, position))', 'if (false)']],
    seenBy: [CHECKPOINTS, 'from below its limit aborts'],
  },
  {
    what: 'bounds are for threads that decide at once alone',
    file: JUDGE,
    edits: [['known !== undefined || this.#isBeyond(record, position)', 'known !== undefined']],
    seenBy: [CHECKPOINTS, 'from below its limit aborts'],
  },
  {
    what: 'the limits of checkpoints are forgotten',
    file: JUDGE,
    edits: [['limitAt(position) {', 'limitAt(position) { if (position >= 0) return 0;']],
    seenBy: [CHECKPOINTS, 'from below its limit aborts'],
  },
  {
    what: 'the limits of checkpoints above count as well',
    file: 'runtime/objects/base/checkpoint-table',
    edits: [['this.#limits[this.#countBelow(position) - 1]', 'this.#limits[this.size - 1]']],
    seenBy: [CHECKPOINTS, 'judged without it'],
  },
  {
    what: 'a checkpoint that is played says nothing to the judge',
    file: PLAYBACK,
    edits: [['this.judge.passCheckpoint(position, verdicts);', '']],
    seenBy: [CHECKPOINTS, 'from below its limit aborts'],
  },
  {
    what: 'the limits of checkpoints that no snapshot is below are forgotten',
    file: 'runtime/objects/base/checkpoint-table',
    edits: [['rest.#limitBefore = rest.highestLimit = this.limitAt(trimmed);', '']],
    seenBy: ['runtime/objects/base/checkpoint-table', 'but no limit that applies to what is left'],
  },
  {
    what: 'a view that begins late does not know the checkpoints before its own',
    file: PLAYBACK,
    edits: [['this.judge.learnAll(all);', '', 'everywhere']],
    seenBy: [CHECKPOINTS, 'holds on behind the mark'],
  },
  {
    what: 'a feed does not know the checkpoints below it',
    file: FEED,
    edits: [['this.#judge.learnAll(yield* checkpointsInLog(', 'void (yield* checkpointsInLog(']],
    seenBy: [CHECKPOINTS, 'holds on behind the mark'],
  },
  {
    what: 'a position in the history is judged by the recent checkpoints alone',
    file: 'runtime/objects/playback/checkpoints-in-log',
    edits: [['if (isEnough)', 'if (true)']],
    seenBy: [CHECKPOINTS, 'by the checkpoints of their time'],
  },
  {
    what: 'a feed in the history is judged by the recent checkpoints alone',
    file: FEED,
    edits: [['this.#loader, this.#position));', 'this.#loader));']],
    seenBy: [CHECKPOINTS, 'by the checkpoints of their time'],
  },
  {
    what: 'what a checkpoint tells of commits is not used',
    file: JUDGE,
    edits: [['#known(position, index) {', '#known(position, index) { return undefined;']],
    seenBy: [CHECKPOINTS, 'tells what has aborted'],
  },
  {
    what: 'a checkpoint tells of no commit that it has aborted',
    file: 'runtime/objects/checkpoints/aborted-range',
    edits: [['aborted.push([position, index]);', '']],
    seenBy: [CHECKPOINTS, 'tells what has aborted'],
  },
  {
    what: 'a verdict that was told is taken for any entry in its slot',
    file: 'shared-memory/verdict-cache',
    edits: [['if (Math.floor(slot / RECORDS_FACTOR) !== position + 1)', 'if (slot === 0)']],
    seenBy: [COMMITS, 'is of its own entry'],
  },
  {
    what: 'a verdict that was told is taken for any record of its entry',
    file: 'shared-memory/verdict-cache',
    edits: [['& (1 << index)) !== 0', '& 1) !== 0']],
    seenBy: [COMMITS, 'a commit before it in its own entry'],
  },
  {
    what: 'states of views that are not hosted go beyond the mark',
    file: RUN,
    edits: [['(early.players, offered), covered)', '(early.players, offered), client.tail())']],
    seenBy: [CHECKPOINTS, 'are of its mark'],
  },
  {
    what: 'the checkpoint covers its mark and one entry more',
    file: RUN,
    edits: [
      ['return { mark, covered, offered };', 'return { mark, covered: covered + 1, offered };'],
    ],
    seenBy: [CHECKPOINTS, 'are of its mark'],
  },
  {
    what: 'a checkpoint is written without the objects that no thread has given',
    file: RUN,
    edits: [['if (this.#isComplete(collected))', 'if (true)']],
    seenBy: [CHECKPOINTS, 'before its mark is played'],
  },
  {
    what: 'a checkpoint takes no notice of what is held',
    file: RUN,
    edits: [['Math.min(mark.held, covered, lowestHold())', 'covered']],
    seenBy: [CHECKPOINTS, 'a snapshot that is held is kept'],
  },
  {
    what: 'a trim takes no notice of what is held',
    file: TRIMMER,
    edits: [['trimPrefix(client, position, lowestNeeded)', 'trimPrefix(client, position)']],
    seenBy: [CHECKPOINTS, 'held after the checkpoint'],
  },
  {
    what: 'a trim goes up to what was played, and no limit aborts what it has passed',
    file: TRIMMER,
    edits: [
      ['yield* replacedTo(client, playback.loader)', 'playback.position'],
      ['trimPrefix(client, position, lowestNeeded)', 'trimPrefix(client, position)'],
    ],
    seenBy: [CHECKPOINTS, 'a snapshot that is held is kept'],
  },
  {
    what: 'a trim takes no notice of commits between mark and record',
    file: 'runtime/objects/checkpoints/replaced-range',
    edits: [['if (batch.records.some((record) => dependsOn(record) < limit))', 'if (false)']],
    seenBy: [CHECKPOINTS, 'judged without it'],
  },
  {
    what: 'a trim takes no notice of large records between mark and record',
    file: LARGE,
    edits: [['return record.kind === RecordKind.LARGE ? lowestOf(record) :', 'return false ? 0 :']],
    seenBy: [CHECKPOINTS, 'keeps its parts'],
  },
  {
    what: 'a trim takes no notice of the parts of large records that stay',
    file: 'runtime/objects/checkpoints/aborted-range',
    edits: [['limit = Math.min(limit, lowestOf(record));', '']],
    seenBy: [CHECKPOINTS, 'among the entries that stay'],
  },
  {
    what: 'the limit of a checkpoint that was trimmed is not in force any more',
    file: 'runtime/objects/base/checkpoint-table',
    edits: [['this.#limitBefore, first, told, below', 'this.#limitBefore, below']],
    seenBy: [CHECKPOINTS, 'where the next one tells nothing'],
  },
  {
    what: 'only the first checkpoint that is left tells of the limits before it',
    file: 'runtime/objects/base/checkpoint-table',
    edits: [['this.#limitBefore, first, told, below', 'this.#limitBefore, first, below']],
    seenBy: ['runtime/objects/base/checkpoint-table', 'comes after a trim'],
  },
  {
    what: 'a checkpoint that was overtaken fails',
    file: CHECKPOINTER,
    edits: [['!isTrimmedError(error) || attempt === OVERTAKEN_MAX', 'true']],
    seenBy: [CHECKPOINTS, 'overtaken while it reads'],
  },
  {
    what: 'the data may grow beyond its limit',
    file: DATA_LIMIT,
    edits: [['bytes > 0 && used + bytes > max', 'false']],
    seenBy: [COMPACTION, 'may take 45 %'],
  },
  {
    what: 'a trim leaves no history',
    file: TRIMMER,
    edits: [['history >= this.#historyBytes &&', '']],
    seenBy: [COMPACTION, 'leaves historyBytes'],
  },
  {
    what: 'the history is kept although the log is at its limit',
    file: TRIMMER,
    edits: [['*trim(isTooLong) {', '*trim(isTooLong) { isTooLong = () => false;']],
    seenBy: [COMPACTION, 'gives way to the limit'],
  },
  {
    what: 'what names so many parts that it does not fit is no change',
    file: LARGE,
    edits: [['if (found.kind === RecordKind.LARGE)', 'if (false)']],
    seenBy: [BOUNDED, '60 times 60 '],
  },
  {
    what: 'a change that frees data is refused as well',
    file: DATA_LIMIT,
    edits: [['bytes > 0 && used + bytes > max', 'used + change.bytes > max']],
    seenBy: [COMPACTION, 'overwrites and deletions'],
  },
  {
    what: 'a large record that has aborted is made whole',
    file: LARGE,
    edits: [['!isKept || hasAborted(index)', '!isKept']],
    seenBy: [CHECKPOINTS, 'needs no parts'],
  },
  {
    what: 'a view that meets a trim gives up unless it can jump',
    file: PLAYBACK,
    edits: [['trimmed === caughtUpAt', 'gateway === undefined || trimmed === caughtUpAt']],
    seenBy: [CHECKPOINTS, 'from the record ahead'],
  },
  {
    what: 'the parts of a large record are changes of their own',
    file: PLAYBACK,
    edits: [
      ['import { RecordKind,', 'import { decodeRecord, RecordKind,'],
      [
        'case RecordKind.MARK:',
        'case RecordKind.PART: try { const whole = decodeRecord(record.bytes, 0); ' +
          'return this.#effect({ records: [whole], writer }, 0, aborted); } ' +
          'catch { return COMMITTED; } case RecordKind.MARK:',
      ],
    ],
    seenBy: [COMMITS, 'a large record takes effect'],
  },
  {
    what: 'the parts of a large record are put together from the end',
    file: LARGE,
    edits: [['for (const position of parts) {', 'for (const position of [...parts].reverse()) {']],
    seenBy: [COMMITS, 'a large record takes effect'],
  },
];
