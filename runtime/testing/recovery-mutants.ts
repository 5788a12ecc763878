/**
 * Mutants of seals, spares and sequencer failover, each with the test that must catch it (see
 * mutants.test.ts).
 */
import { explored, paper, seedsFrom } from './log-mutants.ts';
import type { Mutant, Mutation } from './simulation/mutant-copy.ts';

const TWO_WRITERS = '2A of a stream, 1G of the sequencer';
const TWO_ENTRIES = '1A of two entries of a stream, 1F, 1G of the sequencer';

const TAIL_RACES = 'runtime/testing/simulation/tail-races';
const OLD_TOKEN: Mutation = {
  file: 'runtime/log/append-procedure',
  edits: [
    [
      'if (atHead && !uncertain) {',
      'if (atHead && !uncertain) { yield* waitForNewProjection(client, deadline, epoch); ' +
        'append.header.epoch = client.map.epoch; break; } if (atHead && !uncertain) {',
    ],
  ],
};
/** Lets a build finish although the tail has risen. Some mutants would otherwise repeat it forever. */
const SINGLE_BUILD: Mutation = {
  file: 'runtime/recovery/sequencer-build',
  edits: [['client.tail() > tail || ', '']],
};
/** Adds pauses, so that other threads can run between accesses that a reconfiguration makes in one flight. */
const EXTRA_PAUSES: Mutation = {
  file: 'runtime/recovery/reconfigure',
  edits: [
    ['breakOrphanedLock(client, change);', 'yield* pause(0); breakOrphanedLock(client, change);'],
    ['const outcome = propose(', 'yield* pause(0); const outcome = propose('],
  ],
};

export const RECOVERY_MUTANTS: readonly Mutant[] = [
  {
    what: 'a spare joins the chain before it has copied the existing entries',
    file: 'runtime/recovery/rebuild',
    edits: [['if (yield* copyAll(client, pending))', 'if (true)']],
    seenBy: seedsFrom(1),
    andBy: explored('1A 1R 1G, rebuild', /and now as unwritten|acknowledged and lost/),
  },
  {
    what: 'a rebuild copies values, and neither junk nor trims',
    file: 'runtime/recovery/rebuild',
    edits: [['case SlotOutcome.TRIMMED: {', 'case SlotOutcome.TRIMMED: { return true;']],
    seenBy: seedsFrom(28),
  },
  {
    what: 'a spare is not wiped',
    file: 'shared-memory/unit-memory',
    edits: [['this.slots.wipe(watermark);', '']],
    seenBy: seedsFrom(1),
    andBy: explored('1A 1F 1G', /replicas disagree/),
  },
  {
    what: 'a new sequencer serves before its state is built',
    file: 'runtime/recovery/sequencer-build',
    edits: [['sequencer.setStreamPositions(record, positions);', '']],
    seenBy: seedsFrom(1),
    andBy: explored(TWO_WRITERS, /the stream is at/),
  },
  {
    what: 'the scan that rebuilds the streams leaves holes undecided',
    file: 'runtime/recovery/sequencer-build',
    edits: [['yield* decideBelow(client, tail);', '']],
    seenBy: seedsFrom(54),
    andBy: explored(TWO_WRITERS, /the stream is at/),
  },
  {
    what: 'the new active range begins below what is written',
    file: 'actors/next-projection',
    edits: [
      [
        'const rows = Math.ceil((tail - from) / extents.length);',
        'const rows = Math.max(0, Math.ceil((tail - from) / extents.length) - 1);',
      ],
    ],
    seenBy: seedsFrom(1),
  },
  {
    what: 'a unit ignores seals',
    file: 'actors/unit-steps',
    edits: [['request.epoch <= sealed', 'false']],
    seenBy: seedsFrom(6),
  },
  {
    what: 'an append that finds its value in a new epoch appends again',
    file: 'runtime/log/append-procedure',
    edits: [['if (position >= client.tail() && isWriteSealed(client, append))', 'if (true)']],
    seenBy: seedsFrom(10),
    andBy: explored(TWO_ENTRIES, /two positions/),
  },
  {
    what: "a new sequencer trusts the old sequencer's counter",
    file: 'runtime/recovery/sequencer-build',
    edits: [
      ['Math.max(sequencer.tail(), slowTailOf(client.memory, client.map))', 'sequencer.tail()'],
      ...SINGLE_BUILD.edits,
    ],
    seenBy: seedsFrom(17),
  },
  {
    what: 'a sequencer serves before it is built',
    file: 'shared-memory/sequencer-memory',
    edits: [['built >= this.requiredBuildEpoch()', 'built >= 0']],
    with: [SINGLE_BUILD],
    seenBy: seedsFrom(34),
    andBy: explored(TWO_ENTRIES, /the stream is at|replicas|two positions|acknowledged/),
  },
  {
    what: 'the tail of an unbuilt sequencer is trusted',
    file: 'actors/log-memory',
    edits: [['sequencer.builtEpoch() >= sequencer.requiredBuildEpoch()', 'true']],
    seenBy: paper('sequencer-paper'),
  },
  {
    what: 'a reconfiguration lowers the slow tail',
    file: 'runtime/recovery/reconfigure',
    edits: [['retainTail(client);', '']],
    seenBy: ['runtime/testing/simulation/regressions', /FAIL.*the tail does not decrease/],
  },
  {
    what: 'a new sequencer ignores that the tail rose during its build',
    ...SINGLE_BUILD,
    seenBy: [TAIL_RACES, /FAIL.*filled during its build/],
  },
  {
    what: 'a seal of the sequencer raises the tail to the start of the active range',
    file: 'actors/log-memory',
    edits: [['Math.min(from, granted)', 'from']],
    seenBy: [TAIL_RACES, /FAIL.*sealed while a rebuild finishes/],
  },
  {
    what: 'the tail is read before the check that the sequencer is built',
    file: 'actors/log-memory',
    edits: [
      ['const slowTail = ', 'const counter = memory.sequencer.tail(); const slowTail = '],
      ['Math.max(slowTail, memory.sequencer.tail())', 'Math.max(slowTail, counter)'],
    ],
    seenBy: [TAIL_RACES, /FAIL.*built while the tail is read/],
  },
  {
    what: 'the slow tail is computed with an outdated projection',
    file: 'actors/log-memory',
    edits: [['layoutStore.newestEpoch() > map.epoch', 'false']],
    seenBy: [TAIL_RACES, /FAIL.*added while the tail is read/],
  },
  {
    what: "a dead thread's chunks are freed although its write without a sequencer is pending",
    file: 'runtime/log/append-procedure',
    edits: [['client.memory.sequencer.raiseAttemptLimit(position + 1);', '']],
    seenBy: ['runtime/testing/simulation/regressions', /FAIL.*after its thread has died/],
  },
  {
    what: "an append moves on although a stand-in's successor may still serve its write",
    file: 'runtime/log/append-procedure',
    edits: [[' && isWriteSealed(client, append)', '']],
    seenBy: ['runtime/testing/simulation/simulation', /FAIL.*outlives a stand-in/],
  },
  {
    what: 'a trim is not sent to the unit that is being rebuilt',
    file: 'runtime/log/chain',
    edits: [['(yield* trimRebuildTargets(chain)) && ', '']],
    seenBy: ['runtime/testing/papers/reconfiguration-paper', /FAIL.*trimmed during a rebuild/],
  },
  {
    what: 'an outdated plan removes the last intact replica',
    file: 'runtime/recovery/reconfigure',
    edits: [['if (removesLastIntactReplica(client, change))', 'if (false)']],
    seenBy: ['runtime/testing/papers/reconfiguration-paper', /FAIL.*retains the last intact/],
  },
  {
    what: 'a spare is not claimed',
    file: 'runtime/recovery/reconfigure',
    edits: [
      ['if (!unit.claim(claimant, incarnation))\n            continue;', ''],
      ['if (claimant !== 0 && client.membership.lives(claimant))\n            continue;', ''],
    ],
    seenBy: seedsFrom(22),
  },
  {
    what: 'chunks that hold copies made by dead threads are freed',
    file: 'actors/log-memory',
    edits: [
      [
        'const limit = start + rowsBefore(Math.min(to, tail) - from, i, extents.length);',
        'const limit = to <= from || tail <= from ? 0 : start + rowsBefore(tail - from, i, extents.length);',
      ],
    ],
    seenBy: seedsFrom(7450),
  },
  {
    what: 'an append fails because a repair has failed',
    file: 'runtime/log/deadline',
    edits: [['if (!(error instanceof TangoError))', 'if (true)']],
    seenBy: seedsFrom(128),
  },
  {
    what: 'an append whose chain is lost writes somewhere else',
    file: 'runtime/log/append-operation',
    edits: [['if (this.extent.chain.length === 0)', 'if (false)']],
    seenBy: seedsFrom(16907),
  },
  {
    what: 'a rebuild under a seal uses up all free memory',
    file: 'runtime/recovery/rebuild',
    edits: [['slots.sealedEpoch() >= client.map.epoch', 'false']],
    seenBy: seedsFrom(46709),
  },
  {
    what: "the range after a lost chain starts at the surviving chains' tail",
    file: 'actors/next-projection',
    edits: [['isUnknown ? Math.max(slowTail, knownTail) : slowTail', 'slowTail']],
    seenBy: seedsFrom(6563),
  },
  {
    what: 'actors are not moved off a dead thread',
    file: 'runtime/recovery/reconfigure',
    edits: [['assignHostThreads(client, next, change, taken);', '']],
    seenBy: seedsFrom(1),
  },
  {
    what: 'no thread rolls forward a seal whose sealer has died',
    file: 'runtime/recovery/repair',
    edits: [['(isSealed(one) ? {} : undefined)', 'undefined']],
    seenBy: seedsFrom(131),
  },
  {
    what: "a dead thread's lock is not broken",
    file: 'runtime/recovery/reconfigure',
    edits: [['sequencer.breakLock(owner);', 'void 0;']],
    seenBy: seedsFrom(7),
  },
  {
    what: 'a flight does not start by checking the projection',
    file: 'runtime/log/log-access',
    edits: [
      [
        'this.flight.enter();\n        if (!this.isCurrent)\n            this.refreshProjection();',
        'this.flight.enter();',
      ],
    ],
    seenBy: seedsFrom(819),
  },
  {
    what: 'the streams of a checkpoint are forgotten',
    file: 'runtime/recovery/sequencer-build',
    edits: [['positions.filter((position) => position >= 0)', '[]']],
    seenBy: seedsFrom(10),
  },
  {
    what: 'a gateway treats an entry as written although only a lost head had it',
    file: 'runtime/cluster/entry-placer',
    edits: [["return new PositionReader(this.#client).at(position) === 'entry';", 'return true;']],
    seenBy: explored('gateway, 1F 1G, 1 kill', /position=0 is unwritten/),
  },
  {
    what: 'the epoch is checked in a step before the write',
    file: 'runtime/log/append-procedure',
    edits: [
      [
        'if (answer === undefined) {',
        'if (client.memory.unit(chain[append.index]).slots.sealedEpoch() >= epoch) ' +
          'answer ??= { outcome: SlotOutcome.SEALED, epoch }; if (answer === undefined) {',
      ],
    ],
    with: [
      {
        file: 'actors/unit-steps',
        edits: [['epoch <= sealed', 'epoch <= sealed && request.type !== MessageType.UNIT_WRITE']],
      },
    ],
    seenBy: explored('1A 1F 1G', /must not hold junk if its head|acknowledged and lost/),
  },
  {
    what: 'two threads can claim the same spare',
    file: 'shared-memory/unit-memory',
    edits: [
      [
        'return Atomics.compareExchange(this.words, CLAIMANT, expected, incarnation) === expected;',
        'Atomics.store(this.words, CLAIMANT, incarnation); return true;',
      ],
    ],
    with: [
      EXTRA_PAUSES,
      { file: 'runtime/recovery/reconfigure', edits: [['if (claimant !== 0 &&', 'if (false &&']] },
    ],
    seenBy: explored(
      '2G 1A, different units',
      /one claimant|replicas disagree|and now as|acknowledged and lost/,
    ),
  },
  {
    what: 'other threads run in the middle of a reconfiguration',
    ...EXTRA_PAUSES,
    seenBy: explored('2G 1A, different units'),
    isHarmless: true,
  },
  {
    what: 'a token from an older epoch is reused with its old chain',
    ...OLD_TOKEN,
    seenBy: explored('1A 1F 1G', /acknowledged and lost|replicas disagree|junk is never/),
  },
  {
    // This is harmless. The tail outlives its sequencer, so the position is below the new tail, and the
    // next sequencer is built only after all lower positions are decided.
    what: 'a token from an older epoch is reused when only the sequencer has changed',
    ...OLD_TOKEN,
    seenBy: explored(TWO_WRITERS),
    isHarmless: true,
  },
  {
    what: 'a reconfiguration seals nothing',
    file: 'runtime/recovery/reconfigure',
    edits: [['yield* seal(client, map, change);', '']],
    seenBy: explored('1A 1F 1G', /acknowledged and lost|replicas disagree|and now as/),
  },
  {
    what: 'streams are checkpointed before the sequencer is built',
    file: 'runtime/recovery/stream-checkpointer',
    edits: [['built === 0', 'false']],
    seenBy: [
      'tango-objects/testing/checkpoints/stream-checkpoints',
      'writes no stream checkpoint before the sequencer of a store is built',
    ],
  },
  {
    what: 'an empty checkpoint of the streams is trusted',
    file: 'runtime/recovery/sequencer-build',
    edits: [['&& mayBeOfStore', '&& false']],
    seenBy: [
      'tango-objects/testing/checkpoints/stream-checkpoints',
      'an empty stream checkpoint from an earlier version hides no streams',
    ],
  },
  {
    // Only an actor thread runs this code, so the mutant also shows that such a thread loads the edits.
    what: 'an actor thread is ready before the monitor watches it',
    file: 'actors/actor-thread',
    edits: [['async () => watched', 'async () => {}']],
    seenBy: ['runtime/recovery/monitor', /no monitor listens yet/],
  },
];
