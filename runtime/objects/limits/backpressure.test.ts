/** Tests that a change is not rejected while other threads are about to free the space for it. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { SpaceBudget } from '../compaction/space-budget.ts';
import { pause } from '../records/log.ts';
import { Backpressure } from './backpressure.ts';

const backpressure = suite('backpressure');

/** A store on a full disk. `duringRun` and `afterFree` simulate the other threads. */
class FullDisk {
  free = 0;
  isWriting = false;
  isReclaiming = false;
  /** The lowest position that the last checkpoint played needs. */
  start = 0;
  runs = 0;
  nowMs = 0;
  duringRun = (): void => {};
  afterFree = (): void => {};
  duringPlayback = (): void => {};

  /** Runs makeSpace() for a small change. Each pause takes a millisecond. */
  makeSpace(): boolean {
    const disk = this;
    const space = {
      ...{ limit: Infinity, positionsMax: Infinity, reserveBytes: 0 },
      used: (from = 0) => (from === 0 ? 1000 : 0),
      free() {
        const { free } = disk;
        disk.afterFree();
        return free;
      },
      isBoundByDisk: () => true,
      isReclaiming: () => disk.isReclaiming,
    };
    const sequencer = { tail: () => 10, trimMark: () => 0, rejectReason: () => 0 };
    const memory = {
      sequencer,
      threads: { claimedEnd: () => 0 },
      capabilities: { outlivesProcess: true },
      usage: { reclaimedTo: () => 0 },
    };
    const fileSpace = {
      ...{ bytesFor: (bytes: number) => bytes, claimedBytes: () => 0 },
      *claim() {
        yield* [];
        return true;
      },
    };
    const client = { space, fileSpace, memory, tail: () => 10, context: { now: () => disk.nowMs } };
    const compaction = {
      ...{ isOn: true, isRunning: false },
      get isWriting() {
        return disk.isWriting;
      },
      *runForSpace() {
        disk.runs++;
        yield* pause(1);
        disk.duringRun();
      },
    };
    const garbage = {
      ...{ costMax: () => 1, bytesMin: () => 1 },
      get start() {
        return disk.start;
      },
    };
    const playback = {
      *playTo() {
        yield* [];
        disk.duringPlayback();
      },
    };
    const budget = new SpaceBudget(client as never, garbage as never, { isCompacted: true });
    const context = { client, playback, garbage, budget, compaction };
    const steps = new Backpressure(context as never).makeSpace(10, 0);
    for (let step = steps.next(); ; step = steps.next(), disk.nowMs++) {
      if (step.done) return step.value;
    }
  }
}

backpressure('rejects a change at once if no space is being freed', () => {
  const disk = new FullDisk();
  assert.equal([disk.makeSpace(), disk.runs], [false, 1]);
});

backpressure('waits five seconds for space that is being reclaimed', () => {
  const disk = new FullDisk();
  disk.isReclaiming = true;
  assert.equal([disk.makeSpace(), disk.nowMs], [false, 5001]);
});

backpressure('uses space that is reclaimed just after it was checked', () => {
  const disk = new FullDisk();
  disk.isReclaiming = true;
  let checks = 0;
  disk.afterFree = () => {
    if (++checks === 3) Object.assign(disk, { free: 100, isReclaiming: false });
  };
  assert.ok(disk.makeSpace());
});

for (const [event, before, after] of [
  ['finished by another thread', { isWriting: true }, { isWriting: false }],
  ['played', { start: 0 }, { start: 5 }],
] as const) {
  backpressure(`trims after a checkpoint that was ${event} during the first run`, () => {
    const disk = new FullDisk();
    Object.assign(disk, before);
    disk.duringRun = () => void Object.assign(disk, disk.runs === 1 ? after : { free: 100 });
    assert.ok(disk.makeSpace());
  });
}

backpressure('plays the log while it waits for the checkpoint of another process', () => {
  const disk = new FullDisk();
  disk.isWriting = true;
  disk.duringRun = () => assert.ok(disk.runs < 3);
  disk.duringPlayback = () => void Object.assign(disk, { isWriting: false, free: 100 });
  assert.ok(disk.makeSpace());
});

backpressure.run();
