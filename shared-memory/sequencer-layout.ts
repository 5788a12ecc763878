/**
 * The sequencer's memory. It survives the death of every thread.
 *
 *    0 +---------------------------------------------------------------+
 *      | backpointers K · stream capacity · index capacity · grants    |  written once, when allocated
 *      | kept                                                          |
 *   64 +---------------------------------------------------------------+
 *      | sealed epoch · required build · built epoch                   |  change with a projection
 *  128 +---------------------------------------------------------------+
 *      | lock: incarnation of the thread inside, 0: free ·             |  one line: the thread inside
 *      | tail, the next position to be granted: its low 32 bits · how  |  changes both
 *      | many times TAIL_UNIT fits in it                               |
 *  256 +---------------------------------------------------------------+
 *      | decided mark (64 bit): no hole below it (the hole filler)     |
 *  320 +---------------------------------------------------------------+
 *      | trim mark (64 bit): every position below it is trimmed ·      |
 *      | window mark (64 bit): positions below it are read from the    |
 *      | file · pause (64 bit): no grants until it is durable · what   |
 *      | readers need of the file (shared-file.ts)                     |
 *  384 +---------------------------------------------------------------+
 *      | checkpoint position (64 bit): base of the last stream-state   |
 *      | checkpoint that was begun                                     |
 *  448 +---------------------------------------------------------------+
 *      | durable mark (64 bit): every position below it is on disk ·   |
 *      | grant limit (64 bit): no position at or above it is granted · |
 *      | refused: why none is, 0: they are · whether the log is on     |
 *      | disk · the journal's figures: 7 doubles                       |  the thread with the pen
 *  528 +---------------------------------------------------------------+
 *      | the pen, and where the file ends (journal-lock.ts)             |
 *  640 +---------------------------------------------------------------+
 *      | history start (64 bit) · streams known                        |  under the lock
 *  704 +---------------------------------------------------------------+
 *      | stream index: a word a bucket, open addressing;               |  under the lock
 *      |   1 + record, believed only if the record names the bucket    |
 *      +---------------------------------------------------------------+
 *      | stream records, in the order of their first use:              |  under the lock
 *      |   2 + K doubles, padded to a power of two: stream · bucket ·  |
 *      |   K positions, latest first (-1: none)                        |
 *      +---------------------------------------------------------------+
 *      | grant ring: a word for each of the latest positions           |  written under the lock,
 *      |   (grant-ring.ts)                                             |  read by any thread
 *      +---------------------------------------------------------------+
 *
 * A bucket is taken iff 0 < its value <= streams known and record value - 1 names this bucket. So one
 * store to `streams known` empties the stream state, whatever an earlier build has left behind.
 */
import { LONG_BYTES, WORD_BYTES } from './words.ts';

export const BACKPOINTERS = 0;
export const STREAM_CAPACITY = 4 / WORD_BYTES;
export const INDEX_CAPACITY = 8 / WORD_BYTES;
export const GRANTS_KEPT = 12 / WORD_BYTES;
export const SEALED_EPOCH = 64 / WORD_BYTES;
export const REQUIRED_BUILD = 68 / WORD_BYTES;
export const BUILT_EPOCH = 72 / WORD_BYTES;
export const LOCK_OFFSET = 128;
/** Two words, since a look at 64 bits costs several times as much. */
export const TAIL_LOW = 136 / WORD_BYTES;
export const TAIL_UNITS = 140 / WORD_BYTES;
export const TAIL_UNIT = 2 ** 30;
export const DECIDED_MARK = 256 / LONG_BYTES;
export const TRIM_MARK = 320 / LONG_BYTES;
export const WINDOW_MARK = 328 / LONG_BYTES;
export const PAUSED_UNTIL = 336 / LONG_BYTES;
export const SHARED_FILE_OFFSET = 344;
export const CHECKPOINT_POSITION = 384 / LONG_BYTES;
export const DURABLE_MARK = 448 / LONG_BYTES;
export const GRANT_LIMIT = 456 / LONG_BYTES;
export const REFUSED = 464 / WORD_BYTES;
export const KEPT = 468 / WORD_BYTES;
/** For people: journal-figures.ts. */
export const JOURNAL_FIGURES_OFFSET = 472;
export const JOURNAL_PEN_OFFSET = 528;
export const HISTORY_START = 640 / LONG_BYTES;
export const STREAMS_KNOWN = 648 / WORD_BYTES;
export const STREAM_INDEX_OFFSET = 704;

/** Doubles of a stream record before its positions. */
export const RECORD_STREAM = 0;
export const RECORD_BUCKET = 1;
export const RECORD_POSITIONS = 2;

export const BACKPOINTERS_MIN = 4;
export const BACKPOINTERS_MAX = 16;
