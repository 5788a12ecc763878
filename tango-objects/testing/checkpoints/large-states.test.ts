/**
 * Large states are encoded and restored incrementally, while the event loop runs and the objects keep
 * changing.
 */
import * as assert from 'uvu/assert';
import { detachedObject } from '../../../runtime/objects/base/detached-binding.ts';
import {
  concatPieces,
  encodeFrozen,
  type FrozenState,
  lowestOfState,
  RecordedHistory,
  StateReader,
} from '../../../runtime/objects/base/object-state.ts';
import type { ApplyContext } from '../../../runtime/objects/base/player.ts';
import { TangoObject } from '../../../runtime/objects/base/tango-object.ts';
import { RecordKind, type Update } from '../../../runtime/objects/records/record.ts';
import { decodeValue, encodeValue } from '../../../runtime/objects/values/value-codec.ts';
import { IS_LONG, inLongRun, someOf } from '../../../shared-memory/testing/amounts.ts';
import type { Tango } from '../../tango.ts';
import { OpenedLogs } from '../support/opened-logs.ts';
import { shortSlices } from '../support/short-slices.ts';

const ELEMENTS = IS_LONG ? 60_000 : 30_000;
const PER_CHANGE = 1000;
/** The minimum number of event-loop ticks during such an operation, with shortSlices(). */
const TICKS_MIN = 5;
/** Enlarges the elements of queues and lists, so that encoding them takes a while. */
const PADDING = Array.from({ length: 20 }, (_, i) => i);

const logs = new OpenedLogs({ link: 'direct', logBytes: 64 << 20, compaction: false });
const large = logs.suite('large states');

interface Kind {
  /** Adds the elements [from, to). `change` later modifies and deletes some of them. */
  add(tango: Tango, from: number, to: number): Promise<unknown>;
  /** Makes a non-idempotent change, so that applying it twice or never is detected. */
  change(tango: Tango, i: number): Promise<unknown>;
  elements(tango: Tango): Promise<unknown[]>;
}

const KINDS: Record<string, Kind> = {
  map: {
    add: async (tango, from, to) => {
      const map = await tango.map<string | number[], number>('map', { indexes: { mod } });
      for (let i = from; i < to; i++) void map.set(i % 3 === 0 ? [i] : `key ${i}`, i);
      await tango.sync();
    },
    change: async (tango, i) => {
      const map = await tango.map<string | number[], number>('map', { indexes: { mod } });
      if (i === 40) await map.clear();
      await Promise.all([
        map.delete([3 * i]),
        map.set([3 * i], -i),
        map.delete(`key ${3 * i + 1}`),
      ]);
      await map.update('sum', (n = 0) => n + i);
    },
    elements: async (tango) => {
      const map = await tango.map<string | number[], number>('map', { indexes: { mod } });
      return [...map, ...map.find('mod', 5)];
    },
  },
  set: {
    add: async (tango, from, to) => {
      const set = await tango.set<number>('set');
      for (let i = from; i < to; i++) void set.add(i);
      await tango.sync();
    },
    change: async (tango, i) => {
      const set = await tango.set<number>('set');
      await Promise.all([set.delete(i), set.add(i), set.delete(2 * i), set.add(-i)]);
    },
    elements: async (tango) => [...(await tango.set('set'))],
  },
  sortedMap: {
    add: async (tango, from, to) => {
      const map = await tango.sortedMap<number, string>('sorted');
      for (let i = from; i < to; i++) void map.set((i * 7919) % ELEMENTS, `value ${i}`);
      await tango.sync();
    },
    change: async (tango, i) => {
      const map = await tango.sortedMap<number, string>('sorted');
      await Promise.all([map.delete(100 * i), map.set(i + 0.5, 'new'), map.set(i, 'changed')]);
    },
    elements: async (tango) => [...(await tango.sortedMap('sorted'))],
  },
  list: {
    add: async (tango, from, to) => {
      const list = await tango.list<unknown>('list');
      for (let i = from; i < to; i++) void list.append([i, PADDING]);
      await tango.sync();
    },
    change: async (tango, i) => {
      const list = await tango.list<unknown>('list');
      await Promise.all([
        list.insert(10 * i, -i),
        list.delete(3 * i),
        list.append(i),
        list.set(i, i),
      ]);
    },
    elements: async (tango) => [...(await tango.list('list'))],
  },
  queue: {
    add: async (tango, from, to) => {
      const queue = await tango.queue<unknown>('queue');
      for (let i = from; i < to; i++) void queue.push([i, PADDING]);
      await tango.sync();
    },
    change: async (tango, i) => {
      const queue = await tango.queue<unknown>('queue');
      await Promise.all([queue.shift(), queue.push(-i), queue.shift()]);
    },
    elements: async (tango) => [...(await tango.queue('queue'))],
  },
  logMap: {
    add: async (tango, from, to) => {
      const map = await tango.map<number, number>('log map', { values: 'log' });
      for (let i = from; i < to; i++) void map.set(i, i);
      await tango.sync();
    },
    change: async (tango, i) => {
      const map = await tango.map<number, number>('log map', { values: 'log' });
      await Promise.all([map.delete(3 * i), map.set(5 * i, -i), map.set(-i, i)]);
    },
    elements: async (tango) => {
      const map = await tango.map<number, number>('log map', { values: 'log' });
      const keys = [...map.keys()];
      return [keys, keys.filter((_, i) => i % 50 === 0).map((key) => map.get(key))];
    },
  },
  namespace: {
    add: async (tango, from, to) => {
      const namespace = await tango.namespace<number>('namespace');
      if (from === 0) await namespace.create('/many');
      for (let i = from; i < to; i++) void namespace.create(`/many/${i}`, i);
      await tango.sync();
    },
    change: async (tango, i) => {
      const namespace = await tango.namespace<number>('namespace');
      if (namespace.exists(`/many/${2 * i}`)) await namespace.delete(`/many/${2 * i}`);
      const isMade = namespace.multi([
        { create: `/many/${2 * i}`, data: -i },
        { set: `/many/${2 * i + 1}`, data: -i },
        { delete: i % 2 === 0 ? '/many' : `/many/${2 * i + 1}` },
      ]);
      await isMade.catch(() => namespace.create(`/many/after-`, i, { sequential: true }));
    },
    elements: async (tango) => {
      const namespace = await tango.namespace<number>('namespace');
      const children = namespace.children('/many');
      return [children, children.map((name) => namespace.get(`/many/${name}`))];
    },
  },
  ledgers: {
    add: async (tango, from, to) => {
      const ledgers = await tango.ledgers('ledgers');
      const ledger = from === 0 ? await ledgers.create() : from / PER_CHANGE - 1;
      void ledgers.create();
      for (let i = from; i < to; i++) void ledgers.append(ledger, Uint8Array.of(i, i >> 8));
      await tango.sync();
    },
    change: async (tango, i) => {
      const ledgers = await tango.ledgers('ledgers');
      const own = await ledgers.create();
      const other = ledgers.list()[i % 40];
      await Promise.all([
        ledgers.append(own, Uint8Array.of(i)),
        i % 3 === 0 ? ledgers.seal(own) : ledgers.append(own, Uint8Array.of(i, i)),
        i % 7 === 0 ? ledgers.delete(other) : ledgers.seal(other),
      ]);
    },
    elements: async (tango) => {
      const ledgers = await tango.ledgers('ledgers');
      return ledgers.list().map((one) => {
        const last = ledgers.last(one);
        return [one, last, ledgers.isSealed(one), ledgers.read(one, Math.max(0, last - 20))];
      });
    },
  },
};

function mod(value: unknown): number {
  return (value as number) % 1000;
}

async function fill(kind: Kind, tango: Tango): Promise<void> {
  for (let from = 0; from < ELEMENTS; from += PER_CHANGE) {
    await kind.add(tango, from, from + PER_CHANGE);
  }
}

/** Resolves to the number of event-loop ticks until `done` settles. */
async function ticksUntil(done: Promise<unknown>): Promise<number> {
  let ticks = 0;
  let isDone = false;
  const end = (): void => {
    isDone = true;
  };
  done.then(end, end);
  for (; !isDone; ticks++) await new Promise((resolve) => setImmediate(resolve));
  await done;
  return ticks;
}

for (const [name, kind] of someOf(Object.entries(KINDS), 1)) {
  large(`${name}: a checkpoint is consistent despite changes while it is written`, async () => {
    const tango = await logs.open();
    await fill(kind, tango);
    using _slices = shortSlices(32);
    let isWritten = false;
    const written = tango.checkpoint().finally(() => {
      isWritten = true;
    });
    let changes = 0;
    const changed = (async () => {
      while (!isWritten || changes < 60) {
        await kind.change(tango, changes++);
        await new Promise((resolve) => setImmediate(resolve));
      }
    })();
    const ticksWriting = await ticksUntil(written);
    await changed;
    assert.ok(ticksWriting >= TICKS_MIN, `event-loop ticks during the checkpoint: ${ticksWriting}`);
    const expected = await kind.elements(tango);
    const late = await logs.attach(tango);
    const opened = kind.elements(late);
    const ticksOpening = await ticksUntil(opened);
    assert.ok(ticksOpening >= TICKS_MIN, `event-loop ticks during the restore: ${ticksOpening}`);
    assert.equal(await opened, expected);
    // The writer's view is intact, and so is the next checkpoint.
    await kind.change(tango, 7);
    await tango.checkpoint();
    const later = await logs.attach(tango);
    assert.equal(await kind.elements(later), await kind.elements(tango));
    await tango.forget(await tango.checkpoint());
    await kind.change(late, 8);
    assert.equal(await kind.elements(late), await kind.elements(tango));
  });
}

inLongRun(large)('a view catches up incrementally, and a read can interrupt it', async () => {
  const tango = await logs.open();
  await fill(KINDS.map, tango);
  using _slices = shortSlices(1);
  const late = await logs.attach(tango);
  const opened = KINDS.map.elements(late);
  const ticks = await ticksUntil(opened);
  assert.ok(ticks >= TICKS_MIN, `event-loop ticks while opening: ${ticks}`);
  assert.equal(await opened, await KINDS.map.elements(tango));
  const map = await tango.map<string, number>('map', { indexes: { mod } });
  const same = await late.map<string, number>('map', { indexes: { mod } });
  const setMany = async (): Promise<void> => {
    for (let i = 0; i < ELEMENTS; i++) void map.set('last', i);
    await tango.sync();
  };
  await setMany();
  // A few large entries.
  const ticksToTail = await ticksUntil(late.sync());
  assert.ok(ticksToTail >= TICKS_MIN, `event-loop ticks while playing to the tail: ${ticksToTail}`);
  await setMany();
  const synced = late.sync();
  await new Promise((resolve) => setImmediate(resolve));
  // Read in the middle of the catch-up, which pauses only between entries.
  map.setSync('last', -1);
  assert.is(same.get('last'), -1);
  await synced;
});

/** An object whose `checkpoint()` returns its live, mutable state. */
class Journal extends TangoObject<string> {
  #lines: string[] = [];

  get lines(): readonly string[] {
    return this.query(() => [...this.#lines]);
  }

  add(line: string): Promise<void> {
    return this.update(line);
  }

  protected apply(line: string): void {
    this.#lines.push(line);
  }

  /** The number of lines at each call of `checkpoint()`. */
  readonly checkpointSizes: number[] = [];

  protected checkpoint(): unknown {
    this.checkpointSizes.push(this.#lines.length);
    return this.#lines;
  }

  protected restore(state: unknown): void {
    this.#lines = state as string[];
  }
}

inLongRun(large)(
  'a checkpoint is consistent for an object that returns its live state, while objects are created',
  async () => {
    const tango = await logs.open();
    await fill(KINDS.map, tango);
    using _slices = shortSlices(32);
    const journal = await tango.object(Journal, 'j');
    const other = await logs.attach(tango);
    const same = await other.object(Journal, 'j');
    let isWritten = false;
    const written = tango.checkpoint().finally(() => {
      isWritten = true;
    });
    for (let i = 0; !isWritten; i++) {
      await journal.add(`line ${i}`);
      if (i % 4 === 0) await tango.counter(`counter ${i}`);
      await new Promise((resolve) => setImmediate(resolve));
    }
    await written;
    await tango.sync();
    const late = await logs.attach(tango);
    assert.equal((await late.object(Journal, 'j')).lines, journal.lines);
    assert.equal(same.lines, journal.lines, 'it is not mistaken for another state');
  },
);

large('does not call checkpoint() on a restored view before its next change', async () => {
  const tango = await logs.open();
  const journal = await tango.object(Journal, 'j');
  await journal.add('one');
  await tango.checkpoint();
  const late = await (await logs.attach(tango)).object(Journal, 'j');
  assert.equal(late.lines, ['one']);
  await late.add('two');
  await journal.add('three');
  assert.equal(late.lines, ['one', 'two', 'three']);
  assert.ok(
    late.checkpointSizes.every((lines) => lines === 0),
    `lines: ${late.checkpointSizes}`,
  );
});

large('a restored view is reset before it restores a complete recorded history', () => {
  const changes = [5, 7, 9].map((by): [Update, ApplyContext] => {
    const bytes = encodeValue(by, 'a change');
    const operation = { bytes, head: 0, start: 0, end: bytes.length, operation: undefined };
    const update = { kind: RecordKind.UPDATE, object: 5, keys: [], ...operation } as const;
    return [update, { position: by, index: 0, update: 0, from: by }];
  });
  const sum = () => detachedObject(Sum, 5, 'sum');
  const known = sum();
  for (const [update, at] of changes.slice(0, 2)) known.player.apply(update, at);
  // The state written by a thread that had neither the class nor an earlier checkpoint of the object.
  const unknown = new RecordedHistory();
  for (const [update, at] of changes) unknown.apply(update, at);
  const { object, player } = sum();
  player.restore(known.player.state());
  assert.is(object.sum, 12);
  player.restore(unknown.state());
  assert.is(object.sum, 21);
  const late = sum();
  late.player.restore(unknown.state());
  assert.is(late.object.sum, 21);
});

large('a recorded history does not grow when it is copied between checkpoints', () => {
  const bytes = encodeValue(5, 'a change');
  const operation = { bytes, head: 0, start: 0, end: bytes.length, operation: undefined };
  const update = { kind: RecordKind.UPDATE, object: 5, keys: [], ...operation } as const;
  let state = detachedObject(Sum, 5, 'sum').player.state();
  let length = 0;
  for (let checkpoints = 0; checkpoints < 100; checkpoints++) {
    const unknown = new RecordedHistory();
    unknown.restore(state);
    if (checkpoints % 50 === 0) {
      unknown.apply(update, { position: checkpoints, index: 0, update: 0, from: checkpoints });
    }
    state = unknown.state();
    if (checkpoints % 50 !== 0) assert.is(state.length, length);
    length = state.length;
  }
  const { object, player } = detachedObject(Sum, 5, 'sum');
  player.restore(state);
  assert.is(object.sum, 10);
});

class Sum extends TangoObject<number> {
  #sum = 0;

  get sum(): number {
    return this.query(() => this.#sum);
  }

  protected apply(by: number): void {
    this.#sum += by;
  }

  protected checkpoint(): unknown {
    return this.#sum;
  }

  protected restore(state: unknown): void {
    this.#sum = state as number;
  }
}

large('slices are decoded correctly however the state is split into pieces', () => {
  const slices = [1, 'two', [], new Uint8Array(1000).fill(4), null, 'x'.repeat(300)];
  const many = Array.from({ length: 3000 }, (_, i) => ({ from: 3077 - i }));
  for (const [references, lowest] of [
    [[], Number.POSITIVE_INFINITY],
    [many, 78],
  ] as const) {
    const state = concatPieces(encodeFrozen({ slices, references }, 'a state'));
    assert.is(lowestOfState(state), lowest);
    for (const bytes of [1, 2, 3, 7, 64, 1000, state.length]) {
      assert.equal(readInPieces(state, bytes), slices, `${bytes} bytes each`);
    }
    assert.throws(() => readInPieces(state.subarray(0, -1), 7), /not intact/);
  }
  // With this many pieces, recopying the earlier pieces for each new piece would take too long.
  const whole = [new Uint8Array(2 << 20).fill(1)];
  assert.equal(readInPieces(concatPieces(encodeFrozen({ slices: whole }, 'a state')), 16), whole);
});

function readInPieces(state: Uint8Array, bytes: number): unknown[] {
  const reader = new StateReader();
  const found: unknown[] = [];
  for (let at = 0; at < state.length; at += bytes) {
    for (const slice of reader.read(state.subarray(at, at + bytes))) found.push(decodeValue(slice));
  }
  reader.checkEnd();
  return found;
}

/** An application's class that records how its frozen states are used. */
class Thawing extends TangoObject<number> {
  static readonly typeName = 'Thawing';
  steps = '';
  isFailing = false;
  #sum = 0;

  add(amount: number): Promise<number> {
    return this.update(amount);
  }

  protected apply(amount: number): number {
    return (this.#sum += amount);
  }

  protected checkpoint(): number {
    return this.#sum;
  }

  protected restore(sum: number): void {
    this.#sum = sum;
  }

  protected override freeze(): FrozenState {
    this.steps += 'freeze ';
    const frozen = {
      slices: this.#slices(this.#sum),
      owner: this,
      thaw() {
        return this.owner.#thaw();
      },
    };
    return frozen;
  }

  *#slices(sum: number): Iterable<number> {
    yield sum;
    this.steps += 'read ';
    if (this.isFailing) throw new Error('the next slice fails');
  }

  *#thaw(): Iterable<void> {
    yield;
    this.steps += 'thaw ';
  }
}

large("an application's frozen state is thawed once after use, even if a slice fails", async () => {
  const tango = await logs.open();
  for (const isFailing of [false, true]) {
    const object = await tango.object(Thawing, `failing: ${isFailing}`);
    await object.add(5);
    Object.assign(object, { steps: '', isFailing });
    await tango.forget(await tango.checkpoint());
    assert.match(object.steps, /^(freeze read thaw )+$/);
    const late = await logs.attach(tango);
    assert.is(await (await late.object(Thawing, object.name)).add(1), 6);
  }
});

large.run();
