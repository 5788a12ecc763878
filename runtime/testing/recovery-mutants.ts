/** Rules of seals, spares and new sequencers that mutants.test.ts breaks, and which test has to see it. */
import { explored, paper, seedsFrom } from './log-mutants.ts';
import type { Mutation, SeenMutation } from './simulation/mutant-copy.ts';

const TWO_WRITERS = '2A of a stream, 1G of the sequencer';
const TWO_ENTRIES = '1A of two entries of a stream, 1F, 1G of the sequencer';

const OLD_TOKEN: Mutation = {
  file: 'runtime/log/append-procedure',
  edits: [
    [
      'if (atHead && !uncertain) {',
      'if (atHead && !uncertain) { yield* newerProjection(client, deadline, epoch); ' +
        'append.header.epoch = client.map.epoch; break; } if (atHead && !uncertain) {',
    ],
  ],
};
/** Other threads come in where a reconfiguration makes several accesses in one flight. */
const SEAMS: Mutation = {
  file: 'runtime/recovery/reconfigure',
  edits: [
    ['breakDeadLock(client, change);', 'yield* pause(0); breakDeadLock(client, change);'],
    ['const outcome = propose(', 'yield* pause(0); const outcome = propose('],
  ],
};

export const RECOVERY_MUTANTS: readonly SeenMutation[] = [
  {
    what: 'a spare joins the chain before it has the past',
    file: 'runtime/recovery/rebuild',
    edits: [['if (yield* copyAll(client, owed))', 'if (true)']],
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
    what: 'the scan for the streams leaves the holes open',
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
    what: 'a unit serves whatever the epoch',
    file: 'actors/unit-steps',
    edits: [['request.epoch <= sealed', 'false']],
    seenBy: seedsFrom(6),
  },
  {
    what: 'an append that finds its value in a new epoch appends again',
    file: 'runtime/log/append-procedure',
    edits: [["if (position >= client.tail())\n        return 'lost';", "return 'lost';"]],
    seenBy: seedsFrom(10),
    andBy: explored(TWO_ENTRIES, /two positions/),
  },
  {
    what: 'a new sequencer goes on where the old one says it was',
    file: 'runtime/recovery/sequencer-build',
    edits: [
      ['Math.max(sequencer.tail(), slowTailOf(client.memory, client.map))', 'sequencer.tail()'],
    ],
    seenBy: seedsFrom(17),
  },
  {
    what: 'a sequencer serves before it is built',
    file: 'shared-memory/sequencer-memory',
    edits: [['built >= this.requiredBuild()', 'built >= 0']],
    seenBy: seedsFrom(34),
    andBy: explored(TWO_ENTRIES, /the stream is at|replicas|two positions|acknowledged/),
  },
  {
    what: 'the tail of a sequencer that is not built counts',
    file: 'actors/log-memory',
    edits: [['sequencer.builtEpoch() >= sequencer.requiredBuild()', 'true']],
    seenBy: paper('reconfiguration-paper-2'),
  },
  {
    what: 'a trim is not told to the unit that is being rebuilt',
    file: 'runtime/log/chain',
    edits: [['(yield* forgetInCopies(chain)) && ', '']],
    seenBy: ['runtime/testing/papers/reconfiguration-paper', /FAIL.*trimmed during a rebuild/],
  },
  {
    what: 'a spare is not claimed',
    file: 'runtime/recovery/spares',
    edits: [
      ['if (!unit.claim(claimant, incarnation))\n            continue;', ''],
      ['if (claimant !== 0 && client.membership.lives(claimant))\n            continue;', ''],
    ],
    seenBy: seedsFrom(22),
  },
  {
    what: 'chunks with copies of the dead are free',
    file: 'actors/log-memory',
    edits: [
      [
        'const limit = start + rowsBefore(Math.min(to, tail) - from, i, extents.length);',
        'const limit = to <= from || tail <= from ? 0 : start + rowsBefore(tail - from, i, extents.length);',
      ],
    ],
    seenBy: seedsFrom(3251),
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
    seenBy: seedsFrom(12636),
  },
  {
    what: 'a rebuild under a seal takes all the room',
    file: 'runtime/recovery/rebuild',
    edits: [['slots.sealedEpoch() >= client.map.epoch', 'false']],
    seenBy: seedsFrom(46709),
  },
  {
    what: 'the range after a lost chain begins where its survivors say',
    file: 'actors/next-projection',
    edits: [['isUnknown ? Math.max(slowTail, knownTail) : slowTail', 'slowTail']],
    seenBy: seedsFrom(6563),
  },
  {
    what: 'actors stay where their thread was',
    file: 'runtime/recovery/reconfigure',
    edits: [['moveHomes(client, named, change, taken);', '']],
    seenBy: seedsFrom(1),
  },
  {
    what: 'no thread rolls forward a seal whose sealer has died',
    file: 'runtime/recovery/repair',
    edits: [['(isSealed(one) ? {} : undefined)', 'undefined']],
    seenBy: seedsFrom(131),
  },
  {
    what: 'the lock of a dead thread stays',
    file: 'runtime/recovery/reconfigure',
    edits: [['sequencer.breakLock(owner);', 'void 0;']],
    seenBy: seedsFrom(7),
  },
  {
    what: 'a flight does not begin with a look at the projection',
    file: 'runtime/log/log-access',
    edits: [
      [
        'this.flight.enter();\n        if (!this.isCurrent)\n            this.refreshProjection();',
        'this.flight.enter();',
      ],
    ],
    seenBy: seedsFrom(695),
  },
  {
    what: 'the streams of a checkpoint are forgotten',
    file: 'runtime/recovery/sequencer-build',
    edits: [['positions.filter((position) => position >= 0)', '[]']],
    seenBy: seedsFrom(10),
  },
  {
    what: 'a gateway takes an entry for written that only a lost head had',
    file: 'runtime/cluster/entry-placer',
    edits: [["return new Look(this.#client).at(position) === 'entry';", 'return true;']],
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
    seenBy: explored('1A 1F 1G', /junk is never below a head|acknowledged and lost/),
  },
  {
    what: 'a spare is claimed by two',
    file: 'shared-memory/unit-memory',
    edits: [
      [
        'return Atomics.compareExchange(this.words, CLAIMANT, expected, incarnation) === expected;',
        'Atomics.store(this.words, CLAIMANT, incarnation); return true;',
      ],
    ],
    with: [
      SEAMS,
      { file: 'runtime/recovery/spares', edits: [['if (claimant !== 0 &&', 'if (false &&']] },
    ],
    seenBy: explored(
      '2G 1A, different units',
      /one claimant|replicas disagree|and now as|acknowledged and lost/,
    ),
  },
  {
    what: 'a reconfiguration has seams',
    ...SEAMS,
    seenBy: explored('2G 1A, different units'),
    isHarmless: true,
  },
  {
    what: 'a token of an older epoch is kept, and its chain',
    ...OLD_TOKEN,
    seenBy: explored('1A 1F 1G', /acknowledged and lost|replicas disagree|junk is never/),
  },
  {
    // The tail outlives its sequencer, so the position is below the new one, and the next sequencer is built
    // only when everything below is decided.
    what: 'a token of an older epoch is kept, and only the sequencer is new',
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
    seenBy: ['tango-objects/testing/checkpoints/stream-checkpoints', 'none is written'],
  },
  {
    what: 'an empty checkpoint of the streams is believed',
    file: 'runtime/recovery/sequencer-build',
    edits: [['&& mayBeOfStore', '&& false']],
    seenBy: ['tango-objects/testing/checkpoints/stream-checkpoints', 'hides nothing'],
  },
];
