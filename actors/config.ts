/** The fixed limits of a log. The assertions at the end check that they are consistent. */
import { assert } from '../shared-memory/assert.ts';
import { streamHeaderWords } from '../shared-memory/entry-layout.ts';
import { BACKPOINTERS_MAX } from '../shared-memory/sequencer-layout.ts';
import { EXTRA_WORDS_MAX } from './message.ts';
import { MESSAGE_HEADER_WORDS } from './message-codec.ts';

/** The maximum number of streams that one entry can belong to. */
export const STREAMS_PER_ENTRY_MAX = 32;
/** The maximum number of entries that share a request for tokens or a write. */
export const BATCH_ENTRIES_MAX = 256;
export const REPLICAS_MAX = 8;
export const STORAGE_UNITS_MAX = 64;
/** Stream ids have 31 bits. */
export const STREAM_ID_MAX = 0x7fff_ffff;
/** The maximum number of streams in a log. A stream's record uses memory only once the stream is used. */
export const STREAMS_MAX = 1 << 20;

/** The size of one mailbox in words (128 KiB), enough for a few thousand outstanding requests. */
export const MAILBOX_WORDS = 32 * 1024;
/** Mailboxes shrink until their total size is within this limit, but never below MAILBOX_WORDS_MIN each. */
export const MAILBOXES_BYTES_MAX = 2 ** 30;
export const MAILBOX_WORDS_MIN = 4 * 1024;
/** The maximum number of messages that a thread may queue for full mailboxes. Beyond it, the thread fails. */
export const SPILL_MESSAGES_MAX = 64 * 1024;

/** The maximum number of positions that the hole filler examines in one round. */
export const FILL_ROUND_POSITIONS_MAX = 65_536;
/**
 * A reconfiguration or a reclaim polls until earlier flights have ended. The interval starts at
 * DRAIN_CHECK_MS and doubles up to DRAIN_CHECK_MS_MAX.
 */
export const DRAIN_CHECK_MS = 0.005;
export const DRAIN_CHECK_MS_MAX = 1;

assert(
  STREAMS_PER_ENTRY_MAX * streamHeaderWords(BACKPOINTERS_MAX) <= EXTRA_WORDS_MAX,
  'the stream headers of a token must fit in one message',
);
assert(BATCH_ENTRIES_MAX <= EXTRA_WORDS_MAX, 'the references of a batch must fit in one message');
assert(
  8 * (MESSAGE_HEADER_WORDS + EXTRA_WORDS_MAX) <= MAILBOX_WORDS_MIN,
  'a mailbox must hold several messages of the maximum size',
);

/** Returns how many tokens fit in one message, if the stream headers of each take `headersWords` words. */
export function tokensPerMessage(headersWords: number): number {
  return Math.floor(EXTRA_WORDS_MAX / Math.max(1, headersWords));
}
