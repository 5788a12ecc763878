import { closeSync, fstatSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import {
  allocateProcessTable,
  firstIncarnation,
  ProcessTable,
} from '../../../shared-memory/process-table.ts';
import { monotonicMs } from '../../../shared-memory/real-time.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { livenessSourcesOf, ProcessFile, rosterOn } from '../locks/process-files.ts';
import { currentSessionState, ProcessLiveness } from './process-liveness.ts';

const NUMBER = 7;
const LEASE_MS = 600_000;
/** The age of a heartbeat. 'ahead' is from a clock that has been set back since, or from another clock. */
const AGES_MS = { fresh: 0, old: 2 * LEASE_MS, ahead: -2 * LEASE_MS };
type Heartbeat = keyof typeof AGES_MS | 'missing';

const otherProcess = suite('process liveness');

/** Publishes the two copies of a heartbeat, and returns what a new process concludes from them. */
function observe(inRecord: Heartbeat | 'foreign', inRoster: Heartbeat, hasLeft = false) {
  const directory = temporaryDirectory();
  const [own, watching] = [0, 1].map(() => openSync(join(directory, 'log'), 'a+'));
  const store = { directory, file: fstatSync(own, { bigint: true }) };
  const roster = rosterOn(own);
  const sources = livenessSourcesOf(store, rosterOn(watching));
  const liveness = new ProcessLiveness(sources);
  try {
    roster.tryEnter(NUMBER, 0);
    if (inRoster !== 'missing') roster.tryRenew(NUMBER, Date.now() - AGES_MS[inRoster] + LEASE_MS);
    if (inRecord !== 'missing') {
      const isForeign = inRecord === 'foreign';
      const file = { dev: store.file.dev, ino: store.file.ino + (isForeign ? 1n : 0n) };
      const written = ProcessFile.claim({ directory, file }, NUMBER, fstatSync(own));
      const heartbeatMs = monotonicMs() - AGES_MS[isForeign ? 'old' : inRecord];
      const times = { openedAt: 1, writtenAt: 1, heartbeatMs, leaseMs: LEASE_MS };
      written.write({ process: NUMBER, pid: 1, ...times, trimMark: 50, blocksWriters: false });
      written.close();
    }
    if (hasLeft) roster.close();
    const state = liveness.stateOf(NUMBER);
    const emptyTable = new ProcessTable(allocateProcessTable());
    const ofSession = currentSessionState(sources, emptyTable, firstIncarnation(NUMBER) + 1, 0);
    assert.is(ofSession, state === 'alive' ? 'alive' : 'dead', 'sessions follow the same rule');
    return { state, trimMark: liveness.trimMarkOf(NUMBER) };
  } finally {
    liveness.close();
    for (const descriptor of [own, watching]) closeSync(descriptor);
  }
}

otherProcess('is alive while the roster has a valid lease, whatever its file says', () => {
  for (const inRecord of ['fresh', 'old', 'ahead', 'missing', 'foreign'] as const)
    assert.is(observe(inRecord, 'fresh').state, 'alive', inRecord);
});

otherProcess('is alive while its record is fresh, whatever the wall clock says', () => {
  for (const inRoster of ['old', 'ahead', 'missing'] as const)
    assert.is(observe('fresh', inRoster).state, 'alive', inRoster);
});

otherProcess('is alive if it is in the roster and nothing else is known', () => {
  assert.equal(observe('missing', 'missing'), { state: 'alive', trimMark: 0 });
  assert.equal(observe('foreign', 'missing'), { state: 'alive', trimMark: 0 });
});

otherProcess('has expired at the first poll if its last heartbeat is old', () => {
  for (const inRecord of ['old', 'ahead', 'missing'] as const)
    assert.is(observe(inRecord, 'old').state, 'expired', inRecord);
  for (const inRoster of ['ahead', 'missing'] as const)
    assert.is(observe('old', inRoster).state, 'expired', inRoster);
});

otherProcess('has exited once it has left the roster', () => {
  assert.equal(observe('fresh', 'fresh'), { state: 'alive', trimMark: 50 });
  assert.is(observe('fresh', 'fresh', true).state, 'exited');
});

otherProcess.run();
