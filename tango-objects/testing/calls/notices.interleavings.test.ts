/**
 * Tests each condition that closes the fast path under every interleaving of memory accesses
 * (protocol.md#notices). Once a thread has set the condition and found the sequencer's lock free, no
 * further position may be granted. `CASE=` selects tests by name. The matching mutants are in
 * notice-mutants.ts.
 */

import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { type LogBuffers, LogMemory } from '../../../actors/log-memory.ts';
import { DISK_FULL } from '../../../actors/sequencer.ts';
import { DEFAULT_TIMES } from '../../../runtime/log/client-options.ts';
import { clientOn } from '../../../runtime/log/log-client.ts';
import { OpenState } from '../../../runtime/log/open-state.ts';
import { FastPath, type FastPathContext } from '../../../runtime/objects/changes/fast-path.ts';
import { ANY_STREAM, Priority } from '../../../runtime/objects/playback/priority.ts';
import { OwnSession } from '../../../runtime/objects/sessions/own-session.ts';
import { smallLog } from '../../../runtime/simulation/small-log.ts';
import { Flight } from '../../../shared-memory/flight.ts';
import { Quiescence } from '../../../shared-memory/quiescence.ts';
import { explore } from '../../../shared-memory/testing/interleavings/explorer.ts';
import type { Program } from '../../../shared-memory/testing/interleavings/machine.ts';
import { recording } from '../../../shared-memory/testing/interleavings/watched-memory.ts';
import { hasHeartbeat } from '../../../shared-memory/view-table.ts';
import { withCaseFilter } from '../support/case-filter.ts';
import { MinimalHost } from '../support/minimal-host.ts';

const notices = withCaseFilter(suite('notices interleavings'));

const SIZES = {
  storageUnits: 1,
  replicas: 1,
  actorThreads: 1,
  attachMax: 1,
  chunks: 4,
  epochsMax: 2,
};
const WRITER = 1;
/** The incarnation of the other thread. */
const OTHER = 9;
const MOVED = -1;
const EPOCH = 1;
const EMPTY = {
  changes: [],
  records: [],
  streams: [],
  asksOutcome: false,
  bytes: 0,
  isLarge: false,
  isClosed: false,
  generation: 0,
};

/** Sets a condition. Returns false if the condition could not be set at that moment. */
type SetCondition = (memory: LogMemory) => unknown;

const CONDITIONS: Readonly<Record<string, SetCondition>> = {
  'a storage unit is sealed': (memory) => {
    unwatched(() => memory.unit(0)).slots.seal(EPOCH);
    new Quiescence(memory.threads).begin();
  },
  'the sequencer is sealed': ({ sequencer, threads }) => {
    sequencer.seal(EPOCH);
    new Quiescence(threads).begin();
  },
  'the disk rejects writes': ({ sequencer }) => sequencer.setRejectReason(DISK_FULL),
  'the log is closed': ({ threads }) => threads.markClosed(),
  'an object is dropped': ({ views }) => views.raiseDrops(1),
  'the session has ended': ({ views }) => {
    const beats = views.beats(WRITER);
    return hasHeartbeat(beats) && views.endSession(WRITER, beats);
  },
  'another thread goes first': ({ views }) => views.takePriority(OTHER, ANY_STREAM, () => true),
  // Use a single step, because each of the writer's lock attempts would otherwise add interleavings.
  'the log has moved': ({ sequencer }) =>
    sequencer.tryLock(MOVED) && sequencer.isLockedPermanently(),
};

/**
 * Runs `body` without recording its accesses. It may read only constant words: sizes, the projection,
 * incarnations.
 */
function unwatched<T>(body: () => T): T {
  return recording((access) => access.perform(), body);
}

/**
 * Creates the fast path of a thread that holds something under its session. The thread has no views and
 * unlimited space.
 */
function fastPathOn(buffers: LogBuffers): FastPath {
  const memory = unwatched(() => new LogMemory(buffers));
  const flight = new Flight(memory.threads, WRITER);
  const client = unwatched(() =>
    clientOn({ memory, flight, thread: WRITER, times: DEFAULT_TIMES }),
  );
  unwatched(() => client.stagingOf(0));
  const session = new OwnSession(memory.views, WRITER, client.incarnation);
  session.takeForNode();
  const playback = { position: 0, tryPlayTo: () => true };
  const compaction = { checksAgainAt: { bytes: Infinity, appends: Infinity } };
  return new FastPath({
    client,
    session,
    playback,
    compaction,
    quota: { isNear: () => false },
    host: new MinimalHost(client, WRITER),
    openState: new OpenState(memory.threads),
    directory: { drops: 0 },
    priority: new Priority(client, playback),
    compactSoon: () => {},
  } as unknown as FastPathContext);
}

/**
 * Builds the program that races a writer against `setCondition`. Adds the tail at which the writer was
 * stopped to `tails`.
 */
function raceAgainst(setCondition: SetCondition, tails: Set<number>): Program {
  const { buffers, memory: after } = smallLog(SIZES);
  after.threads.claim(WRITER, WRITER + 1);
  return {
    threads: {
      writer: () => {
        const fastPath = fastPathOn(buffers);
        // The first change checks every condition; the second checks only the notices.
        for (const number of [1, 2]) if (fastPath.tryOpen()) fastPath.append(EMPTY, number);
      },
      other: () => {
        const memory = unwatched(() => new LogMemory(buffers));
        const { sequencer } = memory;
        return setCondition(memory) === false || sequencer.lockOwner() > 0
          ? undefined
          : sequencer.tail();
      },
    },
    atEnd(glance) {
      const tail = glance.thread('other').outcome as number | undefined;
      if (tail === undefined) return;
      assert.is(after.sequencer.tail(), tail, 'a change has slipped past');
      tails.add(tail);
    },
  };
}

for (const [what, setCondition] of Object.entries(CONDITIONS)) {
  notices(`no change takes the fast path once ${what}`, () => {
    const tails = new Set<number>();
    explore(what, () => raceAgainst(setCondition, tails), { kills: 1 });
    assert.equal([...tails].sort(), [0, 1, 2], 'before, between and after the changes');
  });
}

notices.run();
