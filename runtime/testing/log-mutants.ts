/**
 * Mutants of appends, reads, streams and trims, each with the test that must catch it (see
 * mutants.test.ts).
 *
 * These mutations are omitted, because no seed can detect them:
 * - A rebuilt unit joins at the head. Its copy is complete by then, so any chain order is correct.
 * - A token from an old epoch is written in the new epoch. A new sequencer serves only after every lower
 *   position is decided, so the write finds junk.
 * - A lock is broken before its owner has died, or a read does not recheck the projection. Simulated
 *   threads never stall inside a lock or a read; the explorers cover these cases.
 */
import type { CatchingTest, Mutant } from './simulation/mutant-copy.ts';

/**
 * Runs the simulation from seed `first`, which catches the mutant. Code changes can alter what a seed does,
 * so later seeds are tried too.
 */
export function seedsFrom(first: number): CatchingTest {
  const env = { FIRST_SEED: `${first}`, SEEDS: '6000' };
  return ['runtime/testing/simulation/simulation', /seed \d+ fails.*/, env];
}

export function explored(configuration: string, violation?: RegExp): CatchingTest {
  return ['runtime/testing/exploration/exploration', violation, { CONFIGURATION: configuration }];
}

export function paper(name: string): CatchingTest {
  return [`runtime/testing/papers/${name}`];
}

/** Removes the check that would otherwise find an append's entry at the position that it abandons. */
const IGNORES_ABANDONED_ENTRY: [string, string] = [
  'function holdsEntryOf({ header }, entry) {',
  'function holdsEntryOf({ header }, entry) { return false;',
];

export const LOG_MUTANTS: readonly Mutant[] = [
  {
    what: 'a unit serves its sealed epoch',
    file: 'actors/unit-steps',
    edits: [['request.epoch <= sealed', 'request.epoch < sealed']],
    seenBy: paper('corfu-paper'),
  },
  {
    what: 'a unit serves only the epoch right after its sealed epoch',
    file: 'actors/unit-steps',
    edits: [['request.epoch <= sealed', 'request.epoch !== sealed + 1']],
    seenBy: paper('corfu-paper'),
  },
  {
    what: 'a seal does not wait for operations in flight',
    file: 'runtime/recovery/reconfigure',
    edits: [['!quiescence.passed() && client.isCurrent', 'false']],
    seenBy: paper('corfu-paper'),
    andBy: seedsFrom(345),
  },
  {
    what: 'a filler starts at the tail of the chain',
    file: 'runtime/log/chain',
    edits: [
      [
        'atHead = yield* chain.request(0, MessageType.UNIT_FILL);',
        'atHead = yield* chain.request(chain.units.length - 1, MessageType.UNIT_FILL);',
      ],
    ],
    seenBy: seedsFrom(1),
    andBy: explored('2A 1F', /replicas disagree/),
  },
  {
    what: 'a filler that loses the race for the head still writes junk',
    file: 'runtime/log/chain',
    edits: [
      [
        'atHead = yield* chain.request(0, MessageType.UNIT_FILL);',
        'atHead = yield* chain.request(0, MessageType.UNIT_FILL); if (atHead === 1) atHead = 0;',
      ],
    ],
    seenBy: seedsFrom(208),
    andBy: explored('2A 1F', /replicas disagree/),
  },
  {
    what: 'a trim that overtakes a writer fills below the head',
    file: 'runtime/log/chain',
    edits: [
      [
        'yield* finishPrefixTrim(chain.client, chain.units, index, chain.epoch);\n',
        'yield* chain.request(index, MessageType.UNIT_FILL);\n',
      ],
    ],
    seenBy: paper('corfu-paper'),
  },
  {
    what: 'finishing a prefix trim for the tail skips the replicas above it',
    file: 'runtime/log/chain',
    edits: [['for (let i = 1; i <= index; i++)', 'for (let i = index; i <= index; i++)']],
    seenBy: paper('corfu-paper'),
  },
  {
    what: 'an append that meets a seal below the head moves to another position',
    file: 'runtime/log/append-procedure',
    edits: [['if (atHead && !uncertain)', 'if (true)'], IGNORES_ABANDONED_ENTRY],
    seenBy: paper('corfu-paper'),
  },
  {
    what: 'a read is answered from the head',
    file: 'runtime/log/position-reader',
    edits: [['chain[chain.length - 1]', 'chain[0]']],
    seenBy: paper('corfu-paper'),
    andBy: explored('2A 1R', /was read as/),
  },
  {
    what: 'an outdated projection can report a position as lost',
    file: 'runtime/log/position-reader',
    edits: [['(client.map === map && client.isCurrent)', 'true']],
    seenBy: paper('streams-paper'),
  },
  {
    what: 'a read beyond the tail fills the position',
    file: 'runtime/log/read',
    edits: [['if (position >= client.tail())', 'if (false)']],
    seenBy: seedsFrom(48),
  },
  {
    what: "one chain's trimmed prefix counts as the log's trimmed prefix",
    file: 'runtime/log/read',
    edits: [['.every(({ unit, address }) =>', '.some(({ unit, address }) =>']],
    seenBy: paper('streams-paper'),
  },
  {
    what: 'a writer appends again when it meets its own value below the head',
    file: 'runtime/log/append-procedure',
    edits: [['if (atHead && !(yield*', 'if (!atHead || !(yield*']],
    seenBy: seedsFrom(9),
  },
  {
    what: "a writer appends again when the head's reply is lost",
    file: 'runtime/log/append-procedure',
    edits: [['uncertain ||= atHead;', "if (atHead) return 'lost';"]],
    seenBy: seedsFrom(57),
  },
  {
    what: 'entries of different writers count as identical if length and sequence match',
    file: 'runtime/log/append-procedure',
    edits: [['reader.writerThread === header.writerThread', 'true']],
    seenBy: paper('corfu-paper'),
  },
  {
    what: 'a position that a new epoch has filled counts as appended',
    file: 'runtime/log/append-procedure',
    edits: [
      [
        "if (entry.kind === 'junk')\n        return 'lost'",
        "if (entry.kind === 'junk')\n        return 'done'",
      ],
    ],
    seenBy: seedsFrom(38),
  },
  {
    what: 'a late reply is accepted for the next request',
    file: 'runtime/log/request-table',
    edits: [['if (operation !== (slot | (this.#generations[slot] << SLOT_BITS)))', 'if (false)']],
    seenBy: seedsFrom(1),
  },
  {
    what: 'the sequencer forgets the second stream of an entry',
    file: 'shared-memory/sequencer-memory',
    edits: [
      [
        'const first = (record',
        'const earlier = i === 1 ? this.#records.slice() : this.#records, first = (record',
      ],
    ],
    seenBy: seedsFrom(2),
  },
  {
    what: 'a header lacks the latest position of its stream',
    file: 'shared-memory/stream-header',
    edits: [
      [
        'const low = near < 0 ? NONE : position - near;',
        'const low = far < 0 ? NONE : position - far;',
      ],
    ],
    seenBy: seedsFrom(7),
  },
  {
    what: 'a backpointer too distant for 16 bits counts as absent',
    file: 'shared-memory/stream-header',
    edits: [
      ['if (distance === NONE)', 'if (distance === NONE || (i > 0 && distance === UNKNOWN))'],
    ],
    seenBy: paper('streams-paper'),
  },
  {
    what: 'the scan for earlier entries ends at the first junk',
    file: 'runtime/log/stream-reader',
    edits: [
      [
        "if (result === 'nothing')\n                continue;",
        "if (result === 'nothing')\n return -1;",
      ],
    ],
    seenBy: seedsFrom(10),
  },
  {
    what: 'a chunk is freed although it holds entries above the trim mark',
    file: 'shared-memory/chunk-table',
    edits: [
      [
        'state !== ChunkState.PARTIAL || this.usedLimit(chunk) > watermark',
        'state !== ChunkState.PARTIAL',
      ],
      ['if (this.usedLimit(chunk) <= watermark)', 'if (true)'],
    ],
    seenBy: seedsFrom(9),
  },
  {
    what: 'trimmed memory is not reclaimed',
    file: 'shared-memory/chunk-table',
    edits: [
      ['if (state !== ChunkState.PARTIAL || this.usedLimit(chunk) > watermark)', 'if (true)'],
    ],
    seenBy: seedsFrom(2),
  },
  {
    what: 'an append does not record the highest address that uses its chunk',
    file: 'runtime/log/append-operation',
    edits: [['.willPublish(', '.chunkOfNothing?.(', 'everywhere']],
    seenBy: seedsFrom(1),
  },
  {
    what: 'a unit continues a batch after a rejected write',
    file: 'actors/unit-steps',
    edits: [
      [
        'if (reply.outcome !== SlotOutcome.OK)',
        'if (reply.outcome !== SlotOutcome.OK && (slots.writeAfter(position, extra, extraCount), true))',
      ],
    ],
    seenBy: paper('batches'),
  },
  {
    what: 'a unit forwards a write that it has rejected',
    file: 'actors/storage-unit',
    edits: [['reply.outcome === SlotOutcome.OK && next', 'next']],
    seenBy: paper('batches'),
  },
  {
    what: 'every entry of a batch gets the backpointers of the first entry',
    file: 'runtime/log/append-batch',
    edits: [['i * append.headersWords', '0']],
    seenBy: paper('batches'),
  },
  {
    what: 'a batch is granted positions beyond the limit',
    file: 'actors/sequencer',
    edits: [['this.#limitSeen - memory.tail()', 'Infinity']],
    seenBy: paper('batches'),
  },
  {
    what: 'a batch keeps its later positions when an entry moves',
    file: 'runtime/log/append-procedure',
    edits: [['yield* giveUpToken(client, append);', ';']],
    seenBy: paper('batches'),
  },
  {
    what: 'a batch appends an entry again that has overtaken a lost entry',
    file: 'runtime/log/append-procedure',
    edits: [['if (append.mayBeAtHead)', 'if (false)'], IGNORES_ABANDONED_ENTRY],
    seenBy: paper('batches'),
  },
];
