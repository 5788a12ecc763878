/** Tests how statistics are read from a log's memory, and how they are formatted. */

import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { sequencerActor } from '../../actors/actor-ids.ts';
import { allocateLog, LogMemory } from '../../actors/log-memory.ts';
import { firstProjection, type Projection, ProjectionMap } from '../../actors/projection.ts';
import { within } from '../../shared-memory/testing/within.ts';
import { dashboardServer } from './dashboard.ts';
import { StatsReader, Viewers } from './dashboard-stats.ts';
import { html } from './html.ts';
import { changesSince, describeChange, describeRoles } from './log-changes.ts';
import { panels } from './panels.ts';
import { readTape } from './tape.ts';

const dashboardStats = suite('dashboard statistics');
const FIRST = firstProjection(4, 2, sequencerActor(0));
const SIZES = {
  storageUnits: 4,
  spareUnits: 1,
  replicas: 2,
  logBytes: 1024 * 1024,
  entryBytesMax: 64,
  backpointers: 4,
  actorThreads: 2,
  attachMax: 2,
};
const ENTRY = 1000;

/** Returns the memory of a log with two chains of two replicas, and no threads. */
function emptyLog(): LogMemory {
  const memory = new LogMemory(allocateLog(SIZES, { streamsMax: 16 }));
  memory.layoutStore.propose(FIRST);
  memory.sequencer.setBuilt(1);
  return memory;
}

dashboardStats(
  'distinguishes entries, junk, trimmed and unwritten positions as readers see them',
  () => {
    const memory = emptyLog();
    const unitAt = (unit: number) => memory.unit(unit).slots;
    // Positions 0, 2 and 4 are on units 0 and 1, the others on 2 and 3.
    for (const unit of [0, 1]) unitAt(unit).tryWrite(0, ENTRY);
    for (const unit of [2, 3]) unitAt(unit).tryJunk(0);
    for (const unit of [0, 1]) unitAt(unit).tryWrite(1, ENTRY);
    for (const unit of [0, 1]) unitAt(unit).tryTrim(1);
    // This entry's writer has not reached the end of the chain.
    unitAt(2).tryWrite(1, ENTRY);
    const tape = readTape(memory, new ProjectionMap(FIRST), 5);
    assert.equal(tape.last, ['entry', 'junk', 'trimmed', 'open', 'open']);
    assert.equal(tape.cells[1], { junk: 1 });
  },
);

dashboardStats('shows positions that are only in the file as entries', () => {
  const memory = emptyLog();
  for (const unit of [0, 1, 2, 3]) memory.unit(unit).slots.wipe(1);
  memory.sequencer.raiseWindowMark(2);
  assert.equal(readTape(memory, new ProjectionMap(FIRST), 3).last, ['entry', 'entry', 'open']);
});

dashboardStats('uses a fixed number of samples for a long log', () => {
  const memory = emptyLog();
  const { cells, last } = readTape(memory, new ProjectionMap(FIRST), 1_000_000);
  const samples = cells.flatMap((cell) => Object.values(cell)).reduce((sum, one) => sum + one, 0);
  assert.is(samples, 960);
  assert.is(last.length, 96);
});

dashboardStats('describes the changes between two projections', () => {
  const [{ extents }] = FIRST.ranges;
  const next: Projection = {
    ...FIRST,
    epoch: 2,
    sequencer: sequencerActor(1),
    sequencerSince: 2,
    ranges: [
      { from: 0, to: 4000, extents },
      { from: 4000, extents: [{ chain: [0, 4], start: 2000 }] },
    ],
  };
  const said = 'epoch 2: unit 4 added, a new sequencer, a new range from position 4,000';
  assert.is(describeChange(FIRST, next), said);
  const short: Projection = {
    ...next,
    ranges: [{ from: 0, to: 4000, extents: [{ chain: [0], start: 0 }] }, next.ranges[1]],
  };
  const whole = { ...next, epoch: 3, ranges: [{ from: 0, extents: next.ranges[1].extents }] };
  assert.is(describeChange(short, whole), 'epoch 3: older positions copied to a new unit');
  const { layoutStore } = emptyLog();
  layoutStore.propose(next);
  assert.equal(changesSince(layoutStore, 1, 2), [said]);
  assert.equal(changesSince(layoutStore, 2, 2), []);
  assert.is(describeRoles({ roles: ['sequencer'], units: [0, 3] }), 'sequencer, units 0, 3');
  assert.is(describeRoles({ roles: [], units: [] }), 'idle');
});

dashboardStats(
  'computes rates between two samples, and reports an actor thread that exited',
  () => {
    const memory = emptyLog();
    let ms = 0;
    const host = { thread: 2 };
    const thread = memory.threads.claim(0, 1);
    const reader = new StatsReader({ memory, host, clock: { now: () => ms } });
    assert.equal(reader.read().history, []);
    memory.sequencer.setTail(100);
    memory.threads.markExited(thread, memory.threads.incarnation(thread));
    ms = 2000;
    const { history, changes, threads } = reader.read();
    assert.is(history[0].positions, 50);
    assert.is(history[0].appendNs, 0, 'none was timed');
    assert.is(threads[0].isAlive, false);
    assert.match(changes[0].what, /^thread 0 exited/);
    // The exit is reported only once, whichever thread replaces it.
    memory.threads.release(thread);
    assert.is(reader.read().changes.length, 1);
  },
);

dashboardStats('identifies the gateway thread of a cluster', () => {
  const sizes = { ...SIZES, actorThreads: 3, isClustered: true };
  const memory = new LogMemory(allocateLog(sizes, { streamsMax: 16 }));
  memory.layoutStore.propose(FIRST);
  for (const thread of [0, 1, 2, 3, 4]) memory.threads.claim(thread, thread + 1);
  const host = { thread: 3 };
  const { threads } = new StatsReader({ memory, host, clock: { now: () => 0 } }).read();
  const roles = threads.map((thread) => thread.roles.join());
  assert.equal(roles.slice(1), ['gateway', 'housekeeper', 'owner', 'attached']);
});

dashboardStats('shows an empty log', () => {
  const host = { thread: 2 };
  const reader = new StatsReader({ memory: emptyLog(), host, clock: { now: () => 0 } });
  const all = panels(reader.read());
  assert.match(all.tape, /The log is empty/);
  assert.not.match(Object.values(all).join(''), /NaN|undefined|Infinity/);
});

dashboardStats('disconnects the viewers without crashing if the log cannot be read', async () => {
  const host = { thread: 2 };
  const now = (): number => {
    throw new Error('no clock');
  };
  const viewers = new Viewers({ memory: emptyLog(), host, clock: { now } });
  const ended = new Promise<void>((end) => viewers.add({ show: () => {}, end }));
  await within(1000, 'the end', ended);
});

dashboardStats('the server survives errors in accepting connections', () => {
  const host = { thread: 2 };
  const source = { memory: emptyLog(), host, clock: { now: () => 0 } };
  const server = dashboardServer(new Viewers(source));
  // Node emits an error for each failed accept. Without a listener, that would crash the process.
  for (let i = 0; i < 2; i++) server.emit('error', new Error('EMFILE'));
});

dashboardStats('escapes text in HTML', () => {
  const name = `<img src=x onerror="alert('1')">&`;
  const safe = '&lt;img src=x onerror=&quot;alert(&#39;1&#39;)&quot;&gt;&amp;';
  assert.is(html`<p title="${name}">${[html`${name}`]}</p>`.text, `<p title="${safe}">${safe}</p>`);
});

dashboardStats.run();
