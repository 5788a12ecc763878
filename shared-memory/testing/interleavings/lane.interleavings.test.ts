/**
 * A Lane checks only the notice count. These programs race it against a thread that seals, posts a notice
 * and waits for all flights.
 */

import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { EntryKind } from '../../entry-layout.ts';
import { PayloadScratch } from '../../entry-writer.ts';
import { DECLINED, Lane } from '../../lane.ts';
import { Quiescence } from '../../quiescence.ts';
import { allocateSequencer, SequencerMemory } from '../../sequencer-memory.ts';
import { SlotOutcome } from '../../slots-layout.ts';
import { Staging } from '../../staging.ts';
import { allocateThreadTable, ThreadTable } from '../../thread-table.ts';
import { UnitMemory } from '../../unit-memory.ts';
import { enterFlight, leaveFlight } from '../flights.ts';
import { assertFinds, explore } from './explorer.ts';
import type { Program } from './machine.ts';
import { allocateSmallUnit, payloadOf, readEntry, viewsOn } from './unit-programs.ts';
import { readConstants } from './watched-memory.ts';

const EPOCH = 1;
const LIMIT = 2;
const WRITERS = [11, 12];
const POLLS = 2;
const PAYLOAD = new Uint8Array(new Int32Array(payloadOf(7)).buffer);
const ENTRY = { payload: PAYLOAD, streams: [], kind: EntryKind.APPLICATION, sequence: 0 };

const lanes = suite('lane interleavings');

interface Memory {
  readonly unit: SharedArrayBuffer;
  readonly sequencer: SharedArrayBuffer;
  readonly table: SharedArrayBuffer;
}

function allocate(): Memory {
  const sequencer = allocateSequencer({ backpointers: 4, streamsMax: 2, grantRingLength: 4 });
  new SequencerMemory(sequencer).setBuilt(EPOCH);
  const table = allocateThreadTable(WRITERS.length);
  for (const [thread, incarnation] of WRITERS.entries()) {
    new ThreadTable(table).claim(thread, thread + 1);
    assert.ok(incarnation > 0);
  }
  return { unit: allocateSmallUnit(), sequencer, table };
}

const tableOn = (memory: Memory): ThreadTable => readConstants(() => new ThreadTable(memory.table));
const sequencerOn = (memory: Memory): SequencerMemory =>
  readConstants(() => new SequencerMemory(memory.sequencer));

/** Creates the lane of a thread that has checked all conditions before the program begins. */
function laneOn(memory: Memory, thread: number, threads: ThreadTable): Lane {
  const unit = viewsOn(memory.unit);
  const incarnation = WRITERS[thread];
  const replicas = [{ unit, staging: new Staging(unit.chunks, incarnation), claimLimit: 0 }];
  const scratch = new PayloadScratch();
  const world = { incarnation, threads, sequencer: sequencerOn(memory), scratch };
  const lane = new Lane(world, { epoch: EPOCH, from: 0, chains: [{ start: 0, replicas }] }, 1);
  lane.open(0, LIMIT);
  return lane;
}

type Append = (memory: Memory, thread: number) => number;

const inFlight: Append = (memory, thread) => {
  const threads = tableOn(memory);
  const lane = laneOn(memory, thread, threads);
  enterFlight(threads, thread);
  const position = lane.append(ENTRY);
  leaveFlight(threads, thread);
  return position;
};

/** Broken on purpose: loads the notice count before entering the flight. */
const checksEarly: Append = (memory, thread) => {
  const threads = tableOn(memory);
  const early = threads.notices();
  const lane = laneOn(memory, thread, { notices: () => early } as ThreadTable);
  enterFlight(threads, thread);
  const position = lane.append(ENTRY);
  leaveFlight(threads, thread);
  return position;
};

type Stop = (memory: Memory) => void;

const CONDITIONS: Readonly<Record<string, Stop>> = {
  'a storage unit is sealed': (memory) => viewsOn(memory.unit).slots.seal(EPOCH),
  'the sequencer is sealed': (memory) => sequencerOn(memory).seal(EPOCH),
};

/** What the waiting thread has observed after its wait. */
interface Known {
  readonly tail: number;
  readonly words: readonly number[];
}

const wordsOf = ({ slots }: UnitMemory): number[] => [slots.load(0), slots.load(1)];

function against(stop: Stop, append: Append, writers: number): Program {
  const memory = allocate();
  const after = new UnitMemory(memory.unit);
  const threads: Record<string, () => unknown> = {
    other: (): Known | undefined => {
      stop(memory);
      const quiescence = new Quiescence(tableOn(memory));
      quiescence.begin();
      for (let poll = 0; !quiescence.passed(); poll++) if (poll === POLLS) return undefined;
      return { tail: sequencerOn(memory).tail(), words: wordsOf(viewsOn(memory.unit)) };
    },
  };
  for (let thread = 0; thread < writers; thread++) {
    threads[`writer ${thread}`] = () => append(memory, thread);
  }
  return {
    threads,
    killable: ['writer 0'],
    atEnd(glance) {
      const known = glance.thread('other').outcome as Known | undefined;
      if (known !== undefined) {
        assert.equal(wordsOf(after), known.words, 'nothing is written after the wait');
        const { sequencer } = memory;
        assert.is(new SequencerMemory(sequencer).tail(), known.tail, 'nothing is granted after it');
      }
      for (let thread = 0; thread < writers; thread++) {
        const position = glance.thread(`writer ${thread}`).outcome as number | undefined;
        if (position === undefined || position === DECLINED) continue;
        const found = readEntry(after, position, position);
        assert.equal(found, payloadOf(7), 'the appended entry is stored');
        assert.is(after.slots.stateOf(position), SlotOutcome.WRITTEN);
      }
    },
  };
}

for (const [what, stop] of Object.entries(CONDITIONS)) {
  for (const kills of [0, 1]) {
    lanes(`appends nothing once ${what} and flights have ended, kills=${kills}`, () => {
      explore(`lane, ${what}, kills ${kills}`, () => against(stop, inFlight, 1), { kills });
    });
  }

  lanes(`finds a notice check that comes before the flight: ${what}`, () => {
    assertFinds(/is (written|granted) after/, () =>
      explore(`early check, ${what}`, () => against(stop, checksEarly, 1), { races: false }),
    );
  });
}

lanes('gives two threads positions and bytes of their own', () => {
  const [stop] = Object.values(CONDITIONS);
  const setup = (): Program => against(stop, inFlight, 2);
  explore('two lanes', setup, { preemptionsMax: 1 });
});

lanes.run();
