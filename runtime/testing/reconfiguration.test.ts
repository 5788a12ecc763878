/**
 * Reconfiguration on real threads: thread failures, closing during a reconfiguration, and argument
 * validation.
 */

import { readdirSync } from 'node:fs';
import { setImmediate as turn } from 'node:timers/promises';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { LogMemory } from '../../actors/log-memory.ts';
import { TangoError } from '../../common/tango-error.ts';
import { IS_LONG, inLongRun, someOf } from '../../shared-memory/testing/amounts.ts';
import { errorOf } from '../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../shared-memory/testing/within.ts';
import type { DataEntry, Position } from '../log/log-entry.ts';
import { open } from '../open.ts';
import type { OpenOptions } from '../options/open-options.ts';
import type { ProjectionChange } from '../recovery/projection-change.ts';
import { Tango } from '../tango.ts';
import { attach } from './attach-log.ts';
import { AttachedWorker } from './attached-worker.ts';
import { LINKS, openLight } from './in-thread-log.ts';

const DEADLINE_MS = 20_000;
const CLOSE_MS_MAX = 5000;
const MIB = 1024 * 1024;
const SMALL: OpenOptions = { logBytes: 4 * MIB, entryBytesMax: 256, attachMax: 4, holeFillMs: 20 };
const [RED, BLUE] = [7, 8];

const reconfiguration = suite('reconfiguration on real threads');
const opened: Tango[] = [];

async function opening(options: OpenOptions = {}): Promise<Tango> {
  const tango = await openLight(Tango, { ...SMALL, ...options });
  opened.push(tango);
  return tango;
}

reconfiguration.after.each(async () => {
  for (const tango of opened.splice(0)) await within(DEADLINE_MS, 'a close', tango.close());
});

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

async function textAt({ log }: Tango, position: Position): Promise<string> {
  const entry = await within(DEADLINE_MS, `reading ${position}`, log.read(position));
  return entry.kind === 'data' ? new TextDecoder().decode(entry.payload) : entry.kind;
}

async function played({ log }: Tango, stream: number): Promise<Position[]> {
  const cursor = log.stream(stream);
  await cursor.sync();
  const positions: Position[] = [];
  for (;;) {
    const entry = await within(DEADLINE_MS, 'a stream', cursor.readnext());
    if (entry === undefined) return positions;
    positions.push(entry.position);
  }
}

/** Keeps several appends in flight until end() is called. */
class Load {
  readonly done = new Map<Position, string>();
  readonly red: Position[] = [];
  readonly #lanes: Promise<unknown>;
  #ended = false;

  constructor(tango: Tango) {
    this.#lanes = Promise.all(Array.from({ length: 16 }, (_, lane) => this.#run(tango, lane)));
  }

  async #run({ log }: Tango, lane: number): Promise<void> {
    for (let i = 0; !this.#ended; i++) {
      const text = `${lane}.${i}`;
      const isRed = (lane + i) % 3 === 0;
      const position = await log.append(bytes(text), { streams: isRed ? [RED] : [BLUE] });
      assert.not(this.done.has(position), `position ${position} was acknowledged twice`);
      this.done.set(position, text);
      if (isRed) this.red.push(position);
      // Yield to the event loop, which appends over the direct link would otherwise starve.
      if (i % 4 === 0) await turn();
    }
  }

  async grownBy(count: number): Promise<void> {
    const before = this.done.size;
    await until('appends', () => this.done.size >= before + count);
  }

  async end(): Promise<void> {
    this.#ended = true;
    await within(DEADLINE_MS, 'the appends in flight', this.#lanes);
  }
}

for (const link of LINKS) {
  // protocol.md#token
  inLongRun(reconfiguration)(`survives repeated sequencer kills under load: ${link}`, async () => {
    const tango = await open({ ...SMALL, link, actorThreads: 3 });
    opened.push(tango);
    const worker = await AttachedWorker.start(tango.handle);
    await worker.call('startLoad', 20);
    const load = new Load(tango);
    for (let i = 0; i < (IS_LONG ? 3 : 1); i++) {
      const { epoch } = tango.log.projection();
      await load.grownBy(100);
      await within(DEADLINE_MS, 'the kill', tango.kill('sequencer'));
      await until('a new sequencer', () => tango.log.projection().epoch > epoch);
    }
    await load.grownBy(100);
    await load.end();
    const others = worker.call('loadEnd');
    await worker.terminate();
    await settled(others);
    const tail = tango.log.tailSync();
    for (const [position, text] of load.done) assert.is(await textAt(tango, position), text);
    for (let position = 0; position < tail; position++) {
      assert.ok(['data', 'junk'].includes((await tango.log.read(position)).kind));
    }
    const red = load.red.sort((a, b) => a - b);
    assert.equal(await played(tango, RED), red);
  });

  // protocol.md#token
  reconfiguration(`removes the sequencer and adds one again: ${link}`, async () => {
    const tango = await opening({ link, actorThreads: 2 });
    const other = await AttachedWorker.start(tango.handle);
    const first = await tango.log.append(bytes('red'), { streams: [RED] });
    assert.is((await tango.log.reconfigure({ sequencer: 'none' })).sequencer, 0);
    const lanes = Array.from({ length: 3 }, async (_, lane) => {
      const positions: Position[] = [];
      for (let i = 0; i < 30; i++) {
        const floor = tango.log.tailSync();
        const position = await tango.log.append(bytes(`${lane}.${i}`));
        assert.ok(position >= floor, 'above every append that had returned');
        assert.ok(tango.log.tailSync() > position);
        positions.push(position);
      }
      return positions;
    });
    const all = await within(
      DEADLINE_MS,
      'appends',
      Promise.all([...lanes, other.call('append', 30, 'other')]),
    );
    const positions = all.flat();
    assert.is(new Set(positions).size, 120);
    for (const [lane, own] of all.slice(0, 3).entries()) {
      for (const [i, position] of own.entries()) {
        assert.is(await textAt(tango, position), `${lane}.${i}`);
      }
    }
    const rejected = tango.log.append(bytes('red'), { streams: [RED] });
    assert.is((await errorOf(rejected)).code, 'ERR_UNSUPPORTED');
    await tango.log.reconfigure({ sequencer: 'replace' });
    const second = await tango.log.append(bytes('red'), { streams: [RED] });
    assert.ok(second > Math.max(...positions));
    assert.equal(await played(tango, RED), [first, second]);
    await other.call('close');
    await other.terminate();
  });

  // protocol.md#tail: the fast tail is stale once the sequencer is removed
  reconfiguration(
    `an idle client finds the tail of a log without a sequencer: ${link}`,
    async () => {
      const tango = await opening({ link });
      const sleeper = await attach(tango.handle);
      opened.unshift(sleeper);
      await tango.log.reconfigure({ sequencer: 'none' });
      const position = await tango.log.append(bytes('probed'));
      const entry = await sleeper.log.fill(position);
      assert.is(entry.kind, 'data');
      const seen: Position[] = [];
      for await (const { position: one } of sleeper.log.entries()) seen.push(one);
      assert.equal(seen, [position]);
      const next = await tango.log.append(bytes('probed'));
      await sleeper.log.trimPrefix(next + 1);
      assert.is(await textAt(tango, next), 'trimmed');
    },
  );

  // protocol.md#no-sequencer
  reconfiguration(`the sequencer is not removed while its lock is held: ${link}`, async () => {
    const tango = await opening({ link });
    const position = await tango.log.append(bytes('mine'));
    const entry = await tango.log.read(position);
    assert.is(entry.kind, 'data');
    const { sequencer, layoutStore } = new LogMemory(tango.handle.buffers);
    assert.ok(sequencer.tryLock((entry as DataEntry).writer.thread));
    // The client has its own instance of the class.
    const prototype: typeof sequencer = Object.getPrototypeOf(sequencer);
    const { tryLock } = prototype;
    let attempts = 0;
    prototype.tryLock = function (owner) {
      attempts++;
      return tryLock.call(this, owner);
    };
    const asked = tango.log.reconfigure({ sequencer: 'none' });
    try {
      await until('a retry', () => attempts > 1 || layoutStore.latest()?.sequencer === 0);
    } finally {
      prototype.tryLock = tryLock;
    }
    assert.is.not(layoutStore.latest()?.sequencer, 0);
    sequencer.unlock();
    assert.is((await asked).sequencer, 0);
    assert.is(await tango.log.append(bytes('probed')), position + 1);
  });

  // protocol.md#growth
  reconfiguration(`a log grows under load, and no unit is sealed: ${link}`, async () => {
    const tango = await opening({ link, actorThreads: 2, spareUnits: 2 });
    const memory = new LogMemory(tango.handle.buffers);
    const sealed = (): number[] => [0, 1].map((unit) => memory.unit(unit).slots.sealedEpoch());
    const load = new Load(tango);
    await load.grownBy(100);
    const before = sealed();
    const { ranges, epoch } = await tango.log.reconfigure({ add: 2 });
    assert.equal(sealed(), before);
    assert.ok(before.every((one) => one < epoch - 1));
    await load.grownBy(100);
    await load.end();
    assert.equal(sealed(), before);
    const active = ranges[ranges.length - 1];
    assert.equal(
      active.extents.map(({ chain }) => chain),
      [
        [0, 1],
        [130, 131],
      ],
    );
    const isOnNew = (position: Position): boolean => (position - active.from) % 2 === 1;
    const beyond = [...load.done.keys()].filter((position) => position >= active.from);
    assert.ok(beyond.some(isOnNew));
    for (const position of beyond.filter(isOnNew)) {
      const address = active.extents[1].start + (position - active.from - 1) / 2;
      assert.is.not(memory.unit(130).slots.load(address), 0);
    }
    for (const [position, text] of load.done) assert.is(await textAt(tango, position), text);
  });

  reconfiguration(`reports lost positions when a whole chain is lost: ${link}`, async () => {
    const tango = await opening({ link, actorThreads: 3, spareUnits: 2 });
    const memory = new LogMemory(tango.handle.buffers);
    const last = await appendAll(tango, 50);
    for (const unit of [0, 1]) memory.unit(unit).markLost();
    await until('the loss to be noticed', () => tango.log.projection().epoch > 1);
    for (const operation of ['read', 'fill', 'trim'] as const) {
      const error = await errorOf(tango.log[operation](last));
      assert.is(error.code, 'ERR_CORRUPT');
      assert.is(error.position, last);
      assert.match(error.message, `${last}`);
    }
    const position = await within(DEADLINE_MS, 'an append', tango.log.append(bytes('after')));
    assert.is(await textAt(tango, position), 'after');
    // Lost positions are not a trimmed prefix, so a reader must not skip them silently.
    const all = (async () => {
      for await (const _ of tango.log.entries()) assert.unreachable('nothing comes before it');
    })();
    assert.is((await errorOf(all)).code, 'ERR_CORRUPT');
    // Appends still complete when no unused spare is left.
    const { chain } = tango.log.projection().ranges.at(-1)?.extents[0] ?? { chain: [] };
    assert.is(chain.length, 2);
    for (const unit of chain) memory.unit(unit).markLost();
    const { epoch } = tango.log.projection();
    await until('the loss to be noticed', () => tango.log.projection().epoch > epoch);
    await tango.log.append(bytes('the wipe of the lost units'));
  });

  for (const what of someOf(['a rebuild', 'a sequencer failover', 'growth'] as const, 1)) {
    inLongRun(reconfiguration)(`a log is closed in the middle of ${what}: ${link}`, async () => {
      const threads = await threadsAfterClose(await open({ ...SMALL, link }));
      const tango = await open({
        ...SMALL,
        link,
        actorThreads: 3,
        spareUnits: 2,
        logBytes: 16 * MIB,
      });
      const last = await appendAll(tango, 20_000);
      const begun = begin(tango, what);
      if (what === 'a rebuild') {
        await until('the split', () => tango.log.projection().ranges.length > 1);
      }
      assert.is(tango.log.tailSync() > last, true);
      await threadsAfterClose(tango);
      await settled(within(DEADLINE_MS, what, begun));
      await until('the exit of the threads', () => threadCount() <= threads);
    });
  }
}

/** Starts a change of the log. The test does not wait for it to finish. */
function begin(
  tango: Tango,
  what: 'a sequencer failover' | 'a rebuild' | 'growth',
): Promise<unknown> {
  if (what === 'growth') return tango.log.reconfigure({ add: 2 });
  return tango.kill(what === 'a rebuild' ? 1 : 'sequencer');
}

async function appendAll({ log }: Tango, count: number): Promise<Position> {
  let last = -1;
  for (let i = 0; i < count; i += 500) {
    const batch = Array.from({ length: Math.min(500, count - i) }, () =>
      log.append(bytes('entry')),
    );
    last = Math.max(last, ...(await within(DEADLINE_MS, 'appends', Promise.all(batch))));
  }
  return last;
}

/** Waits for a promise to settle and ignores the outcome. */
async function settled(promise: Promise<unknown>): Promise<void> {
  await promise.catch((error: unknown) => error);
}

/** Closes the log, and returns the process's thread count. */
async function threadsAfterClose(tango: Tango): Promise<number> {
  await within(CLOSE_MS_MAX, 'the close', tango.close());
  return threadCount();
}

function threadCount(): number {
  return readdirSync('/proc/self/task').length;
}

const INVALID_CHANGES: readonly [name: string, change: unknown, text: RegExp][] = [
  ['an unknown key', { removed: 1 }, /removed/],
  ['nothing', {}, /one of remove, add, sequencer/],
  ['a value that is not an object', 7, /./],
  ['an unknown sequencer', { sequencer: 'new' }, /'replace' or 'none'/],
  ['a unit of another log', { remove: 17 }, /remove.*17/],
  ['a unit of another generation', { remove: 128 }, /remove.*128/],
  ['a value that is not a unit', { remove: '1' }, /remove/],
  ['half a chain', { add: 1 }, /multiple of replicas=2/],
  ['no unit at all', { add: 0 }, /add/],
  ['a fraction', { add: 2.5 }, /add/],
  ['too many units', { add: 1000 }, /add/],
];

reconfiguration('an invalid request is rejected and changes nothing', async () => {
  const tango = await opening({ spareUnits: 2 });
  for (const [name, change, text] of INVALID_CHANGES) {
    const error = await errorOf(tango.log.reconfigure(change as ProjectionChange));
    assert.is(error.code, 'ERR_INVALID_ARGUMENT', name);
    assert.match(error.message, text, name);
  }
  const beyond = await errorOf(tango.log.reconfigure({ add: 4 }));
  assert.is(beyond.code, 'ERR_LOG_FULL');
  assert.match(beyond.message, /add=4, spare=2/);
  await tango.log.append(bytes('still there'));
});

reconfiguration('the last replica of a position is not removed', async () => {
  const single = await opening({ storageUnits: 1, replicas: 1, spareUnits: 1 });
  await single.log.append(bytes('only here'));
  const error = await errorOf(single.log.reconfigure({ remove: 0 }));
  assert.is(error.code, 'ERR_INVALID_ARGUMENT');
  assert.match(error.message, /last replica of positions \[0, the tail\).*remove=0/);
  assert.is(single.log.projection().epoch, 1);

  const double = await opening({ spareUnits: 0 });
  assert.equal((await double.log.reconfigure({ remove: 0 })).ranges[0].extents[0].chain, [1]);
  assert.is((await errorOf(double.log.reconfigure({ remove: 1 }))).code, 'ERR_INVALID_ARGUMENT');
});

reconfiguration('an idle client reads entries from their new location', async () => {
  const tango = await opening({ storageUnits: 4, spareUnits: 1 });
  const idle = await attach(tango.handle);
  opened.unshift(idle);
  for (let i = 0; i < 16; i++) await tango.log.append(bytes(`entry ${i}`));
  assert.is(await textAt(idle, 2), 'entry 2');
  const isWhole = (): boolean => {
    const { ranges } = tango.log.projection();
    return ranges.length === 1 && ranges[0].extents.every(({ chain }) => chain.length === 2);
  };
  // Unit 1's memory is reused for the other chain, at the same addresses.
  for (const unit of [1, 3]) {
    await tango.log.reconfigure({ remove: unit });
    await until(`unit ${unit} is replaced`, isWhole);
  }
  for (let i = 0; i < 16; i++) assert.is(await textAt(idle, i), `entry ${i}`);
});

reconfiguration('a rejected change has no effect and blocks no thread', async () => {
  const tango = await opening({ spareUnits: 2 });
  const before = tango.log.projection();
  for (const add of [4, 64]) {
    const error = await errorOf(tango.log.reconfigure({ add }));
    assert.is(error.code, 'ERR_LOG_FULL');
    assert.match(error.message, new RegExp(`add=${add}`));
  }
  assert.equal(tango.log.projection(), before);
  const memory = new LogMemory(tango.handle.buffers);
  assert.is(memory.sequencer.sealedEpoch(), 0, 'nothing is sealed');
  await tango.log.reconfigure({ sequencer: 'none' });
  const { epoch } = tango.log.projection();
  assert.is(
    (await tango.log.reconfigure({ sequencer: 'none' })).epoch,
    epoch,
    'a change without effect keeps the epoch',
  );
});

reconfiguration('handles the same request twice, sequentially and concurrently', async () => {
  const tango = await opening({ spareUnits: 4 });
  const removals = [tango.log.reconfigure({ remove: 1 }), tango.log.reconfigure({ remove: 1 })];
  for (const { ranges } of await within(DEADLINE_MS, 'removals', Promise.all(removals))) {
    assert.not(ranges.some(({ extents }) => extents.some(({ chain }) => chain.includes(1))));
  }
  assert.match((await errorOf(tango.log.reconfigure({ remove: 1 }))).message, /remove.*1/);

  const growth = [tango.log.reconfigure({ add: 2 }), tango.log.reconfigure({ add: 2 })];
  const ends = await within(DEADLINE_MS, 'growth', Promise.allSettled(growth));
  const units = new Set(
    tango.log.projection().ranges.flatMap(({ extents }) => extents.flatMap(({ chain }) => chain)),
  );
  const grown = ends.filter(({ status }) => status === 'fulfilled').length;
  assert.ok(grown >= 1);
  assert.ok(units.size >= 2 + 2 * grown);
  for (const end of ends) {
    if (end.status === 'rejected') assert.is(TangoError.from(end.reason).code, 'ERR_LOG_FULL');
  }

  const { sequencerSince } = await tango.log.reconfigure({ sequencer: 'replace' });
  assert.ok(
    (await tango.log.reconfigure({ sequencer: 'replace' })).sequencerSince > sequencerSince,
  );
  await tango.log.append(bytes('entry'), { streams: [RED] });
});

reconfiguration("a writer's sequence numbers have no gaps across failovers", async () => {
  const tango = await open({ ...SMALL, link: 'direct' });
  opened.push(tango);
  const { log } = tango;
  const sequences: number[] = [];
  for (let death = 0; death < 3; death++) {
    for (let i = 0; i < 5; i++) {
      const entry = log.readSync(log.appendSync(bytes(`${i}`)));
      if (entry.kind === 'data') sequences.push(entry.writer.sequence);
    }
    await within(DEADLINE_MS, 'a death', tango.kill('sequencer'));
  }
  const [first] = sequences;
  assert.equal(
    sequences,
    Array.from({ length: 15 }, (_, i) => first + i),
  );
});

reconfiguration.run();
