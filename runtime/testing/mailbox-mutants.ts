/** Mutants of the way in which a mailbox publishes its records. */
import type { Mutant } from './simulation/mutant-copy.ts';

const INTERLEAVINGS = 'shared-memory/testing/interleavings/mailbox.interleavings';
const DAMAGE =
  /intact and in order|nothing else is seen|is seen|inside the ring|have an end|data race/;

function ring(what: string, from: string, to: string): Mutant {
  return {
    what,
    file: 'shared-memory/mailbox',
    edits: [[from, to]],
    seenBy: [INTERLEAVINGS, DAMAGE],
  };
}

function host(what: string, from: string, to: string, failure: RegExp): Mutant {
  return {
    what,
    file: 'actors/actor-host',
    edits: [[from, to]],
    seenBy: ['actors/actor-host', failure],
  };
}

export const MAILBOX_MUTANTS: readonly Mutant[] = [
  ring(
    'a sender does not mark the end of its records',
    'this.words[this.first + (end & this.mask)] = END;',
    '',
  ),
  ring(
    'the end mark may overwrite an unread record',
    'if (((end - this.#consumedSeen) | 0) >= this.ringWords)\n                return',
    'if (((end - this.#consumedSeen) | 0) > this.ringWords)\n                return',
  ),
  ring(
    'a sender trusts a stale count for the word of the end mark',
    '>= this.ringWords) {',
    '> this.ringWords) {',
  ),
  ring(
    'a claim publishes its record',
    'this.#replacement = word;',
    'this.#replacement = word; Atomics.store(this.words, this.#endAt, word);',
  ),
  ring(
    'a claim publishes the padding before its record',
    'if (this.#replacement !== END)',
    'if (this.#replacement !== END || skipped > 0)',
  ),
  ring('a later record of a batch has no length', 'this.words[this.first + start] = word;', ';'),
  ring('a record after padding has no length', 'this.words[this.first] = length;', ''),
  ring(
    'a new sender overwrites the unread records of its predecessor',
    'while (this.advance() !== NO_RECORD)',
    '',
  ),
  ring('publishing nothing withdraws the last batch', 'if (this.unpublished)', ''),
  ring(
    'a batch is published with a plain store',
    'Atomics.store(this.words, this.#endAt, this.#replacement)',
    'this.words[this.#endAt] = this.#replacement',
  ),
  ring(
    'a receiver polls with a plain load',
    'Atomics.load(this.words, this.first + start)',
    'this.words[this.first + start]',
  ),
  host(
    'a host writes the length of a claimed record',
    'encodeContent(message, peer',
    'encodeMessage(message, peer',
    /it is not published/,
  ),
  host(
    'a host writes the length of a queued message',
    'words.subarray(1), at + 1',
    'words, at',
    /hides a queued message/,
  ),
];
