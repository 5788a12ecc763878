import type { CatchingTest, Mutant } from '../../../testing/simulation/mutant-copy.ts';

const WRITER = 'runtime/store/processes/store-writer';
const FOLLOWER = 'runtime/store/processes/store-follower';
const MEMBER = 'runtime/store/processes/store-member';
const CURSOR = 'runtime/store/format/batch-cursor';
const RECOVERY = 'runtime/store/format/store-scanner';
const OTHER = 'runtime/store/processes/process-liveness';
const WATCH = 'runtime/store/processes/process-watch';
const RELIES = /no process relies on a session that counts as dead/;
const EARLY = /a session that counts as dead|a live writer counts as alive|a held position stays/;
const REGRESSIONS = 'runtime/store/processes/testing/simulation/regressions';
const DAMAGED = /the store is damaged/;
const LOCK = 'runtime/store/processes/page-lock';
const SPACE = 'runtime/store/processes/shared-space';
const UPKEEP = 'runtime/store/file-upkeep';
const GRANT = 'const granted = sequencer.grantNext(streams, count, this.#grantedHeaders);';

/** The simulation, from a seed that catches the mutant with this message. */
function simulation(message: RegExp, firstSeed: number): CatchingTest {
  const test = 'runtime/store/processes/testing/simulation/shared-simulation';
  return [test, message, { FIRST_SEED: `${firstSeed}` }];
}

export const PROCESS_MUTANTS: readonly Mutant[] = [
  {
    what: 'a reader trusts a counter that it has read during a write',
    file: LOCK,
    edits: [[' || isWriting(counter);', ';']],
    seenBy: [LOCK, 'does not hide that write'],
  },
  {
    what: 'a write leaves the counter unchanged until it has ended',
    file: 'shared-memory/lock-page',
    edits: [['Atomics.or(words, COUNTER, WRITING)', 'Atomics.load(words, COUNTER)']],
    seenBy: [LOCK, 'does not hide that write'],
  },
  {
    what: 'the lock is taken from a live writer',
    file: LOCK,
    edits: [[' && !this.#parts.users.isAlive(holderOf(word))', '']],
    seenBy: [LOCK, 'not from a stalled one'],
  },
  {
    what: 'a thread writes after it has lost its reservation',
    file: LOCK,
    edits: [['if (counter < 0)', 'if (false)']],
    seenBy: [LOCK, 'has lost its reservation'],
  },
  {
    what: 'a writer ignores the exemption of another page',
    file: LOCK,
    edits: [['users.isPageUsed(pageNumber)', 'false']],
    seenBy: [LOCK, 'once the exemption has ended'],
  },
  {
    what: 'a new thread relies on the exemption of dead threads',
    file: LOCK,
    edits: [['isOwn || this.#page.exemption() === Exemption.HELD', 'false']],
    seenBy: [LOCK, 'is void for a later user'],
  },
  {
    what: 'a page becomes exempt beside another page',
    file: LOCK,
    edits: [['isWanted && !users.hasOtherPage(true)', 'isWanted']],
    seenBy: [LOCK, 'not exempt beside'],
  },
  {
    what: 'a writer without the exemption trusts the counter',
    file: LOCK,
    edits: [['this.isUnchanged = isExempt && ', 'this.isUnchanged = ']],
    seenBy: [LOCK, 'do not overwrite each other'],
  },
  {
    what: 'a thread with another page writes while readers trust their counters',
    file: LOCK,
    edits: [['? TRUST_MS : 0', '? 0 : 0']],
    seenBy: [LOCK, 'sees the first write'],
  },
  {
    what: 'a reader trusts its counter from before the last check',
    file: LOCK,
    edits: [['this.forgetCounter();', '']],
    seenBy: [LOCK, 'has left again'],
  },
  {
    what: 'a shared store begins a segment without a sync',
    file: WRITER,
    edits: [['this.sync();\n        this.#inSegment = undefined;', 'this.#inSegment = undefined;']],
    seenBy: simulation(DAMAGED, 70),
  },
  {
    what: 'the end mark stays when a new segment begins',
    file: WRITER,
    edits: [['if (cursor.bytesLeft > 0)', 'if (false)']],
    seenBy: simulation(/a read sees every append|no position is granted twice/, 2),
  },
  {
    what: 'a process that was frozen misses a forced trim whose batch is overwritten',
    file: 'runtime/store/format/batch-cursor',
    edits: [['start.first === tail)', 'false)']],
    seenBy: [REGRESSIONS, /a forced trim whose batch was overwritten/],
  },
  {
    what: 'a joining process expects that its segment has not been reused',
    file: MEMBER,
    edits: [['started.length > 0', 'true']],
    seenBy: [REGRESSIONS, /all reused while it joins/],
  },
  {
    what: 'a header claims that all earlier batches are synced',
    file: WRITER,
    edits: [['unsynced,\n            isTrimForced:', 'unsynced: 0, isTrimForced:']],
    seenBy: [REGRESSIONS, DAMAGED],
  },
  {
    what: 'a header counts synced batches as unsynced',
    file: WRITER,
    edits: [['number - this.#progress.durableBatch()', 'number']],
    seenBy: simulation(/damage to a durable batch is detected/, 5),
  },
  {
    what: 'recovery takes an unsynced batch for durable',
    file: 'runtime/store/format/batch',
    edits: [['later.number - (later.unsynced ?? 0) > number', 'true']],
    seenBy: [REGRESSIONS, DAMAGED],
  },
  {
    what: 'recovery takes a durable batch for unsynced',
    file: 'runtime/store/format/batch',
    edits: [['(later.unsynced ?? 0) > number', '(later.unsynced ?? 0) > number + 1']],
    seenBy: simulation(/damage to a durable batch is detected/, 4),
  },
  {
    what: 'more batches are unsynced than the grant window allows',
    file: WRITER,
    edits: [['unsynced >= this.#window - 1', 'false']],
    seenBy: simulation(/no position is granted twice/, 20),
  },
  {
    what: 'a segment is reused although another process retains it',
    file: WRITER,
    edits: [['Math.min(last.trimMark, this.#progress.retainedFrom())', 'last.trimMark']],
    seenBy: simulation(/a held position stays readable/, 45),
  },
  {
    what: 'a cursor does not check that its last batch is still in place',
    file: CURSOR,
    edits: [['const isInPlace = ', 'const isInPlace = true || ']],
    seenBy: [CURSOR, 'in the copy of a segment'],
  },
  {
    what: 'a shared store shrinks before the first batch of a segment records the trim',
    file: WRITER,
    edits: [['segmentsFrom(started, recorded).length > writer.segments.usedCount', 'false']],
    seenBy: [REGRESSIONS, DAMAGED],
  },
  {
    what: 'the tail passes an entry before the window mark does',
    file: FOLLOWER,
    edits: [
      [
        'if (this.#isFull() || !lanes.placeEncoded(position, words, base, bytes))\n' +
          '            this.#evictBelow(position + 1);',
        'const isPlaced = lanes.placeEncoded(position, words, base, bytes);',
      ],
      [GRANT, `${GRANT} if (!isPlaced) this.#evictBelow(position + 1);`],
    ],
    seenBy: simulation(
      /there are no holes below the tail|only recovery writes junk|found=junk/,
      10,
    ),
  },
  {
    what: 'a reader ignores that the segment with a trim has been reused',
    file: 'runtime/store/file-reader',
    edits: [['listings === LISTINGS_MAX || oldest >', 'false && oldest >']],
    seenBy: [REGRESSIONS, /whose trim it can no longer find/],
  },
  {
    what: 'a stream reader trusts a pointer that another process has trimmed',
    file: 'runtime/log/stream-reader',
    edits: [['if (this.#isTrimmedElsewhere(position))', 'if (false)']],
    seenBy: [REGRESSIONS, /a stream matches a scan/],
  },
  {
    what: 'a process that has joined since the last listing counts as dead',
    file: 'shared-memory/process-table',
    edits: [['isBetween(listedNewest, process, this.newest())', 'false']],
    seenBy: simulation(/a live writer counts as alive/, 2),
  },
  {
    what: 'a follower does not record that a process has joined',
    file: FOLLOWER,
    edits: [['batch.threads !== previous.threads', 'false']],
    seenBy: simulation(/a live writer counts as alive/, 2),
  },
  {
    what: 'a process does not sync after joining',
    file: MEMBER,
    edits: [['if (this.hasJoined)', 'if (false)']],
    seenBy: simulation(/nothing that was synced is lost/, 2),
  },
  {
    what: 'a joining process trusts the page cache after a failed sync',
    file: MEMBER,
    edits: [['rewriteUnsynced(file, shape,', 'void (file, shape,']],
    seenBy: [REGRESSIONS, /that joins after a failed sync/],
  },
  {
    what: 'a joining process does not complete a recovery',
    file: MEMBER,
    edits: [['isRecovered ? 0 : last.window', '0']],
    seenBy: [REGRESSIONS, /the grant window is skipped/],
  },
  {
    what: 'an unrecorded process records a clean close',
    file: MEMBER,
    edits: [['isRecorded && ', '']],
    seenBy: [REGRESSIONS, /the grant window is skipped/],
  },
  {
    what: 'a late joining batch lowers the newest process number',
    file: MEMBER,
    edits: [['const isNewest = ', 'const isNewest = true || ']],
    seenBy: [REGRESSIONS, /no number is issued twice/],
  },
  {
    what: 'an entry follows unsynced junk',
    file: WRITER,
    edits: [['last.positions > 1', 'false']],
    seenBy: [REGRESSIONS, /the junk is durable/],
  },
  {
    what: 'recovery rewrites only the last of several unsynced batches',
    file: RECOVERY,
    edits: [['const { unsynced = 0 } = end;', 'const unsynced = 0;']],
    seenBy: [REGRESSIONS, /that recovers after a failed sync/],
  },
  {
    what: 'the durable mark covers unsynced batches',
    file: 'runtime/store/processes/shared-file-client',
    edits: [['storeProgress?.durableBatch() ?? 0', 'Infinity']],
    seenBy: [REGRESSIONS, /marks only durable batches/],
  },
  {
    what: 'a process skips a trim whose sync has failed',
    file: 'runtime/store/processes/shared-file-client',
    edits: [['if (!isFailedSync(error))', 'if (true)']],
    seenBy: [REGRESSIONS, /a trim whose sync fails in the trimming process/],
  },
  {
    what: 'a failed sync is not recorded for the other processes',
    file: 'runtime/store/processes/store-writer',
    edits: [['writeMark(file, Mark.FAILED_SYNCS,', 'void (file, Mark.FAILED_SYNCS,']],
    seenBy: [REGRESSIONS, /the lost entry is not durable/],
  },
  {
    what: 'a process joins at once although there is no end mark',
    file: WRITER,
    edits: [['if (isUnmarked &&', 'if (false &&']],
    seenBy: [REGRESSIONS, /a process waits while there is no end mark/],
  },
  {
    what: 'a follower accepts a file that ends below its tail',
    file: FOLLOWER,
    edits: [['isAtEnd && cursor.mark < tail', 'false']],
    seenBy: [REGRESSIONS, /maintainer has not read it/],
  },
  {
    what: 'a cursor trusts an end mark in front of a later segment',
    file: CURSOR,
    edits: [['this.last.number >= this.segments.newest', 'true']],
    seenBy: [CURSOR, /has stayed in front of a later segment/],
  },
  {
    what: 'a stale process file ends a lease that is valid in the roster',
    file: OTHER,
    edits: [["this.#lease(process, record.leaseMs) === 'valid'", 'false']],
    seenBy: [OTHER, /whatever its file says/],
    andBy: simulation(EARLY, 1),
  },
  {
    what: 'a process without a file counts as dead',
    file: OTHER,
    edits: [["this.#lease(process, Infinity) === 'expired'", 'true']],
    seenBy: [OTHER, /nothing else is known/],
  },
  {
    what: 'a lease starts when a new process first reads the record',
    file: OTHER,
    edits: [['if (before === undefined)', 'if (false)']],
    seenBy: [OTHER, /at the first poll/],
  },
  {
    what: 'a process that has exited is alive until the next heartbeat',
    file: OTHER,
    edits: [
      [
        'if (!this.#sources.roster.isAlive(process))',
        'if (!isListed && !this.#sources.roster.isAlive(process))',
      ],
    ],
    seenBy: simulation(/has exited is dead at once/, 1),
  },
  {
    what: 'a process that has resumed is dead until the next heartbeat',
    file: OTHER,
    edits: [["reported ?? 'alive'", "reported ?? 'dead'"]],
    seenBy: simulation(RELIES, 1),
  },
  {
    what: 'a lease never expires',
    file: OTHER,
    edits: [['nowMs - renewedMs <= record.leaseMs', 'true']],
    seenBy: simulation(/the lease of a frozen process expires/, 1),
  },
  {
    what: 'the roster alone ends a lease',
    file: OTHER,
    edits: [['nowMs - renewedMs <= record.leaseMs', 'false']],
    seenBy: simulation(EARLY, 1),
  },
  {
    what: 'a paused thread trusts its test of a lease',
    file: OTHER,
    edits: [['Math.abs(wallMs() - nowMs) < FROZEN_MS', 'true']],
    seenBy: simulation(EARLY, 919),
  },
  {
    what: 'a process keeps its sessions after its lease has expired',
    file: WATCH,
    edits: [['if (this.#table.isCutOff())', 'if (false)']],
    seenBy: simulation(RELIES, 1),
  },
  {
    what: 'a process relies on its lease for longer than it has published',
    file: WATCH,
    edits: [['nowMs + record.leaseMs', 'nowMs + 2 * record.leaseMs']],
    seenBy: simulation(EARLY, 1),
  },
  {
    what: 'a writer relies on space that another process has removed from the file',
    file: SPACE,
    edits: [[' && last.segments === seen.segments', '']],
    seenBy: [SPACE, 'has shrunk the file'],
  },
  {
    what: 'shrinking removes the space of a running checkpoint',
    file: UPKEEP,
    edits: [['running + ', '']],
    seenBy: [UPKEEP, 'a slow checkpoint retains its space'],
  },
  {
    what: 'shrinking retains the space of a checkpoint whose thread has died',
    file: UPKEEP,
    edits: [[' && membership.lives(owner)', '']],
    seenBy: [UPKEEP, 'loses its thread'],
  },
  {
    what: 'a writer begins a segment by its last listing alone',
    file: WRITER,
    edits: [['return isFree ? writer', 'return true ? writer']],
    seenBy: [WRITER, 'moved after its last listing'],
  },
  {
    what: 'a writer that retains trimmed segments reuses its listing',
    file: WRITER,
    edits: [[' && hasFreedAll', '']],
    seenBy: [WRITER, 'may be an original'],
  },
  {
    what: 'a listing is reused after the file has shrunk',
    file: WRITER,
    edits: [['index < count', 'true']],
    seenBy: [WRITER, 'has lost one of its segments'],
  },
  {
    what: 'a listing is reused for a later segment at the same index',
    file: WRITER,
    edits: [['segments.isAsListed(segmentIndex, this.#listed)', 'true']],
    seenBy: [WRITER, 'at the same index'],
  },
  {
    what: 'a cursor enters an adjacent segment from before its last listing',
    file: CURSOR,
    edits: [['adjacent.number > this.segments.newest', 'true']],
    seenBy: [CURSOR, 'half overwritten'],
  },
  {
    what: 'a follower copies entries into full units',
    file: FOLLOWER,
    edits: [['this.#isFull() || ', '']],
    seenBy: [FOLLOWER, 'bypass full units'],
  },
  {
    what: 'shrinking reverses the order of the segments',
    file: 'runtime/store/shrinking',
    edits: [['writer.moveBelow(count)', 'writer.moveBelow(segments.highest)']],
    seenBy: ['runtime/store/shrinking', 'does not slow down a recovery'],
  },
  {
    what: 'shrinking begins while the file grows',
    file: 'runtime/store/shrinking',
    edits: [['segments.count > this.#count', 'false']],
    seenBy: [UPKEEP, 'while it grows slowly'],
  },
  {
    what: 'a closing process denies the trims that it has not read',
    file: MEMBER,
    edits: [['followsTrims: false', 'followsTrims: true']],
    seenBy: [REGRESSIONS, 'a trim survives'],
  },
  {
    what: 'an old listing clears the quota',
    file: UPKEEP,
    edits: [['writer.file.size() >= quotaSize', 'false']],
    seenBy: [SPACE, 'a late estimate'],
  },
  {
    what: 'an estimate overwrites that of a thread that has just found a quota',
    file: UPKEEP,
    edits: [['quotaSize !== fileUsage.quotaSize()', 'quotaSize < 0']],
    seenBy: [SPACE, 'during its measurement'],
  },
  {
    what: 'the space below a quota includes what was written since the listing',
    file: UPKEEP,
    edits: [['usage.total() - this.#bytesAfter(writer)', 'usage.total()']],
    seenBy: [SPACE, 'follow its listing'],
  },
  {
    what: 'a checkpoint ignores what the changes of other processes require',
    file: 'runtime/objects/checkpoints/checkpoint-run',
    edits: [['client.sharedStore !== undefined', 'false']],
    seenBy: ['tango-objects/testing/processes/compaction', 'spans its mark'],
  },
];
