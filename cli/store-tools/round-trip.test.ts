/** A store imported from an export has the same contents as the original, and produces the same export. */
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { inspect } from 'node:util';
import * as fc from 'fast-check';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { TangoError } from '../../common/tango-error.ts';
import type { ApplyContext } from '../../runtime/objects/base/player.ts';
import { TangoObject } from '../../runtime/objects/base/tango-object.ts';
import { inLongRun, someOf } from '../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { open, type Tango } from '../../tango-objects/tango.ts';
import { anyValue, checkRandom, inStore } from '../../tango-objects/testing/support/any-store.ts';
import { exportStore } from './export-store.ts';
import { importStore } from './import-store.ts';

const WHOLE = { depth: null, maxArrayLength: null, maxStringLength: null };

const roundTrip = suite('round trip');

let folder: string;
let number = 0;

roundTrip.before(() => {
  folder = temporaryDirectory();
});

function newDirectory(): string {
  return join(folder, `store-${number++}`);
}

async function exported(directory: string): Promise<string> {
  let text = '';
  await exportStore(directory, async (more) => {
    text += more;
  });
  return text;
}

async function* pieceOf(text: string | Uint8Array): AsyncGenerator<Uint8Array> {
  yield Buffer.from(text);
}

/**
 * Creates a store and imports its export into a second store. Checks that the running log and both stores
 * produce the same export.
 */
async function copied(
  fill: (tango: Tango) => Promise<unknown>,
): Promise<{ copy: string; text: string }> {
  const store = newDirectory();
  let running = '';
  await inStore(store, async (tango) => {
    await fill(tango);
    for await (const line of tango.export()) running += line;
  });
  const text = await exported(store);
  // Two lines may differ: close() requeues a running job, and a checkpoint changes how a custom object's
  // state is encoded.
  const changing = /^.*"class":("jobs","key":"running"|"journal").*\n/gm;
  assert.fixture(running.replace(changing, ''), text.replace(changing, ''));
  // Compare as text, because assert.equal() misreads objects that have a property named `constructor`.
  if (running !== text)
    assert.fixture(inspect(await journalIn(running), WHOLE), inspect(await journalIn(text), WHOLE));
  const copy = newDirectory();
  await importStore(copy, pieceOf(text));
  assert.equal(readdirSync(copy), ['log'], 'nothing else is left there');
  assert.is(await exported(copy), text);
  return { copy, text };
}

/** Imports `text`, and returns the contents of the object `journal`. */
async function journalIn(text: string): Promise<unknown> {
  const directory = newDirectory();
  await importStore(directory, pieceOf(text));
  await using tango = await open({ directory });
  return (await tango.object(Journal, 'journal')).lines;
}

/** Returns an object's lines without the `object` and `class` fields. */
function linesOf(text: string, object: string): unknown[] {
  const all = text.trimEnd().split('\n');
  const own = all.map((line) => JSON.parse(line)).filter((line) => line.object === object);
  return own.map(({ object: _object, class: _class, ...fields }) => fields);
}

class Journal extends TangoObject<unknown> {
  static readonly typeName: string = 'journal';
  #lines: unknown[] = [];

  get lines(): unknown[] {
    return this.query(() => [...this.#lines]);
  }

  add(line: unknown): Promise<number> {
    return this.update(line);
  }

  protected apply(line: unknown): number {
    return this.#lines.push(line);
  }

  protected checkpoint(): unknown {
    return this.#lines;
  }

  protected restore(state: unknown): void {
    this.#lines = state as unknown[];
  }
}

/** A custom class with log references, which cannot be exported without the class. */
class Places extends Journal {
  static override readonly typeName: string = 'places';

  protected override references(): Iterable<ApplyContext> {
    return [];
  }

  protected override relocation(): undefined {}
}

const KEYS = ['b', 'a', 10, 9, null, [2, 'x'], [2], new Date(5), Uint8Array.of(1)];

inLongRun(roundTrip)(
  'objects that are completed at the end of an import survive intermediate checkpoints',
  async () => {
    const { copy } = await copied(async (tango) => {
      await (await tango.object(Journal, 'journal')).add('first');
      await (await tango.namespace('nodes')).create('/first', 1);
      const ledgers = await tango.ledgers('ledgers');
      await ledgers.append(await ledgers.create(), Uint8Array.of(1));
      // Trigger checkpoints: a change is several times larger than its element in a checkpoint.
      const map = await tango.map('map');
      await Promise.all(Array.from({ length: 5000 }, (_, i) => map.set(i, i)));
    });
    await inStore(copy, async (tango) => {
      assert.equal((await tango.object(Journal, 'journal')).lines, ['first']);
      assert.is((await tango.namespace('nodes')).get('/first').data, 1);
      assert.equal((await tango.ledgers('ledgers')).read(0), [Uint8Array.of(1)]);
    });
  },
);

/** Creates objects of every class, including their special cases. */
async function fillAll(tango: Tango): Promise<void> {
  await (await tango.list('list')).push(3, 1, 2);
  await (await tango.queue('queue')).push('first', undefined, 'last');
  await (await tango.queue('queue')).shift();
  const maps = [await tango.sortedMap('sorted'), await tango.map('map')];
  for (const map of [...maps, await tango.map('values', { values: 'log' })]) {
    for (const [i, key] of KEYS.entries()) await map.set(key, { i });
  }
  await (await tango.set('set')).add(Number.NaN);
  await (await tango.counter('counter')).add(-7);
  await (await tango.register('register')).set({ a: undefined });
  await tango.register('unset');
  let deepest: unknown = new Map();
  for (let i = 1; i < 100; i++) deepest = new Map([[deepest, i]]);
  await (await tango.register('deepest')).set(deepest);
  await tango.map('empty');
  await fillLedgers(tango);
  await fillNodes(tango);
  await fillWork(tango);
  const journal = await tango.object(Journal, 'journal');
  await journal.add({ at: 1 });
  await tango.checkpoint();
  await journal.add('x'.repeat(60_000));
  await (await tango.lock('lock')).acquire();
}

async function fillLedgers(tango: Tango): Promise<void> {
  const ledgers = await tango.ledgers('ledgers');
  for (let i = 0; i < 5; i++) await ledgers.create();
  for (const entry of ['one', 'two']) await ledgers.append(1, Buffer.from(entry));
  await ledgers.append(3, Uint8Array.of(9));
  await ledgers.seal(1);
  for (const ledger of [0, 2, 4]) await ledgers.delete(ledger);
}

async function fillNodes(tango: Tango): Promise<void> {
  const namespace = await tango.namespace('nodes');
  await namespace.create('/jobs', { a: 1 });
  for (let i = 0; i < 3; i++) await namespace.set('/jobs', i);
  for (let i = 0; i < 3; i++) await namespace.create('/jobs/j-', i, { sequential: true });
  await namespace.delete('/jobs/j-0000000002');
  await namespace.create('/alive', 1, { ephemeral: true });
}

/** Creates a waiting, a repeating, a running and a failed job, and then stops the worker. */
async function fillWork(tango: Tango): Promise<void> {
  const work = await tango.jobs<string>('work');
  await work.add('broken', { key: 'failed', retries: 0, priority: 9 });
  await work.add('long', { key: 'running', priority: 8 });
  await work.add('new', { key: 'waiting', backoffMs: 5 });
  await work.add('again', { key: 'nightly', everyMs: 86_400_000 });
  const stop = new AbortController();
  const done = work.work(
    ({ key, signal }) => {
      if (key === 'failed') throw new Error('no');
      stop.abort();
      return new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal)));
    },
    { signal: stop.signal },
  );
  await tango.until(() => (work.stats().failed === 1 && work.stats().running === 1) || undefined);
  await work.drain({ timeoutMs: 0 });
  done.catch(() => {});
}

async function checkWork(tango: Tango): Promise<void> {
  const work = await tango.jobs<string>('work');
  const found = (['waiting', 'running', 'failed'] as const).map((state) => {
    return work.list(state).map(({ key, data, error }) => [key, data, error]);
  });
  const waiting = [
    ['running', 'long', undefined],
    ['waiting', 'new', undefined],
    ['nightly', 'again', undefined],
  ];
  assert.equal(found, [waiting, [], [['failed', 'broken', 'Error: no']]]);
  const stop = new AbortController();
  const done: string[] = [];
  const one = async ({ key }: { key: string }): Promise<void> => {
    done.push(key);
    if (done.length === 2) stop.abort();
  };
  await work.work(one, { signal: stop.signal });
  assert.equal(done, ['running', 'waiting'], 'threads of the new store take them');
}

roundTrip('objects of every class are unchanged and remain usable', async () => {
  const { copy, text } = await copied(fillAll);
  assert.equal(linesOf(text, 'queue'), [{ value: { $undefined: true } }, { value: 'last' }]);
  assert.equal(linesOf(text, 'empty'), [{}]);
  assert.ok(linesOf(text, 'journal').length > 1, 'a large state is in pieces');
  assert.not.match(text, 'alive');
  assert.not.match(text, 'lock');
  await inStore(copy, async (tango) => {
    await checkElements(tango);
    await checkLedgers(tango);
    await checkNodes(tango);
    await checkWork(tango);
    const journal = await tango.object(Journal, 'journal');
    assert.equal(journal.lines, [{ at: 1 }, 'x'.repeat(60_000)]);
    assert.is(await journal.add('more'), 3);
    await (await tango.object(Places, 'places')).add(1);
    await tango.log.append(Uint8Array.of(1), { streams: [7] });
  });
  const { objects, missing } = await exportStore(copy, async () => {});
  assert.is(objects, 15, 'all but the one that cannot be exported');
  assert.equal(missing.slice(1), ['1 entry from log.append, outside any object']);
  assert.match(missing[0], /^"places" \(places\): the object refers to log positions/);
});

async function checkElements(tango: Tango): Promise<void> {
  assert.equal((await tango.list('list')).toArray(), [3, 1, 2]);
  assert.equal([...(await tango.queue('queue'))], [undefined, 'last']);
  const sorted = await tango.sortedMap('sorted');
  assert.equal([...sorted.keys()], [null, 9, 10, 'a', 'b', KEYS[8], KEYS[7], [2], [2, 'x']]);
  assert.equal([...(await tango.map('map')).keys()], KEYS);
  assert.equal((await tango.map('values', { values: 'log' })).get('a'), { i: 1 });
  assert.ok((await tango.set('set')).has(Number.NaN));
  assert.is((await tango.counter('counter')).value, -7);
  assert.equal((await tango.register('register')).get(), { a: undefined });
  assert.is((await tango.register('unset')).get(), undefined);
}

async function checkLedgers(tango: Tango): Promise<void> {
  const ledgers = await tango.ledgers('ledgers');
  assert.equal(ledgers.list(), [1, 3]);
  assert.equal(ledgers.read(1).map(String), ['one', 'two']);
  assert.ok(ledgers.isSealed(1));
  assert.not(ledgers.isSealed(3));
  assert.throws(() => ledgers.last(4), /deleted/);
  assert.is(await ledgers.create(), 5, 'the number of a deleted one is not used again');
}

async function checkNodes(tango: Tango): Promise<void> {
  const namespace = await tango.namespace('nodes');
  assert.equal(namespace.children('/'), ['jobs']);
  const { data, stat } = namespace.get('/jobs');
  assert.is(data, 2);
  assert.equal([stat.version, stat.cversion, stat.numChildren], [3, 4, 2]);
  assert.ok(stat.ctime > 0 && stat.mtime >= stat.ctime);
  await namespace.set('/jobs', 'new', 3);
  const path = await namespace.create('/jobs/j-', 3, { sequential: true });
  assert.is(path, '/jobs/j-0000000003');
}

inLongRun(roundTrip)('imports a store that has outgrown its initial size', async () => {
  const store = newDirectory();
  await inStore(store, async (tango) => tango.register('register'));
  const tango = await open({ directory: store, logBytes: 2 ** 22, durability: 'later' });
  const list = await tango.list('list');
  for (let i = 0; i < 500; i++) await list.append('x'.repeat(3000));
  await tango.close();
  const copy = newDirectory();
  await importStore(copy, pieceOf(await exported(store)));
  const larger = await open({ directory: copy });
  assert.is((await larger.list('list')).length, 500);
  await larger.close();
});

const anyObjects = fc.record({
  map: fc.array(fc.tuple(anyValue, anyValue), { maxLength: 8 }),
  set: fc.array(anyValue, { maxLength: 8 }),
  list: fc.array(anyValue, { maxLength: 8 }),
  queue: fc.array(anyValue, { maxLength: 8 }),
  data: anyValue,
  name: fc.string({ unit: 'binary', maxLength: 20 }).map((name) => `any ${name}`),
});

inLongRun(roundTrip)('stores with random contents survive a round trip', async () => {
  await checkRandom(
    'cli/store-tools/round-trip',
    anyObjects,
    { short: 1, long: 20 },
    async (all) => {
      await copied(async (tango) => {
        const map = await tango.map(all.name);
        const values = await tango.map('values', { values: 'log' });
        for (const [key, value] of all.map) {
          await map.set(key, value);
          await values.set(key, value);
        }
        const set = await tango.set('set');
        for (const value of all.set) await set.add(value);
        await (await tango.list('list')).push(...all.list);
        await (await tango.queue('queue')).push(...all.queue);
        await (await tango.register('register')).set(all.data);
        await (await tango.namespace('nodes')).create('/node', all.data);
        await (await tango.object(Journal, 'journal')).add(all.data);
      });
    },
  );
});

roundTrip('imports the complete part of a truncated export only with --partial', async () => {
  const sizes = '{"tangolog":2,"logBytes":262144,"entryBytesMax":4096}';
  const state = '{"object":"own","class":"journal","state":"AAAAAAAA"}';
  const whole = `${sizes}\n${MAP}${state}\n`;
  const errorText =
    'the end of the export is missing: the file is truncated, or the export did not finish';
  assert.is((await importError(whole)).message, `${errorText}; --partial imports what is there`);
  const cut = Buffer.from(`${whole}{"object":"m","class":"map","key":"é`).subarray(0, -1);
  assert.match(
    (await importError(cut)).message,
    /^line 4: invalid JSON: .*, --partial leaves it out$/,
  );
  const wrong = `${whole}{"object":"m","class":"map","key":2,"value":{"$none":1}}`;
  assert.match(
    (await importError(wrong, newDirectory(), true)).message,
    /^line 4: .* must be written as \$\$$/,
  );
  const copy = newDirectory();
  const { objects, notes } = await importStore(copy, pieceOf(cut), { isPartial: true });
  assert.is(objects, 1);
  assert.equal(notes, [errorText, '"own" is incomplete and was skipped']);
  const text = await exported(copy);
  assert.equal(linesOf(text, 'm'), [{ key: 1, value: 2 }]);
  assert.not.match(text, 'own');
});

async function importError(
  text: string | Uint8Array,
  directory = newDirectory(),
  isPartial = false,
): Promise<TangoError> {
  const before = existing(directory);
  try {
    await importStore(directory, pieceOf(text), { isPartial });
  } catch (error) {
    assert.instance(error, TangoError);
    assert.equal(existing(directory), before, 'nothing has changed');
    return error as TangoError;
  }
  throw new Error(`imported: ${text}`);
}

function existing(directory: string): string[] | undefined {
  try {
    return readdirSync(directory, { recursive: true }).map((name) => {
      const path = join(directory, String(name));
      return statSync(path).isFile() ? readFileSync(path, 'base64') : path;
    });
  } catch {
    return undefined;
  }
}

const MAP = '{"object":"m","class":"map","key":1,"value":2}\n';

const INVALID_INPUTS = [
  ['a line that is not an object', `${MAP}\n\n[1]`, 'line 4: a line must be a JSON object'],
  [
    'an unknown class',
    '{"object":"m","class":"mpa","key":1}',
    'line 1: unknown class "mpa": did you mean map?',
  ],
  ['a duplicate key', `${MAP}${MAP}`, 'line 2: the map already has this key'],
  [
    'a state in which a piece is missing',
    '{"object":"j","class":"journal","state":"ARsAAAAy"}',
    'line 1: a state is not intact',
  ],
  ['an empty file', ' \n', 'there are no lines to import'],
  ['a later format', '{"tangolog":3}', 'line 1: the export was written by a later version'],
  [
    'a misspelled property',
    '{"object":"m","class":"map","key":1,"valeu":2}',
    'line 1: unknown field "valeu": did you mean value?',
  ],
  ['a missing property', '{"object":"m","class":"map","key":1}', 'line 1: "value" is missing'],
  [
    'a name with two classes',
    `${MAP}{"object":"m","class":"set"}`,
    'line 2: "m" has class "map" in earlier lines',
  ],
  [
    'a key that cannot be sorted',
    '{"object":"s","class":"sorted-map","key":{},"value":1}',
    'line 1: key must be null, a boolean',
  ],
  [
    'a counter that is not a number',
    '{"object":"c","class":"counter","value":"5"}',
    'line 1: n must be an integer',
  ],
  ['an invalid size', `{"tangolog":1,"logBytes":5}\n${MAP}`, 'line 1: logBytes must be an integer'],
  [
    'a node before its parent',
    '{"object":"n","class":"namespace","path":"/a/b"}',
    'line 1: the parent of this node must come first',
  ],
  [
    'an entry before its ledger',
    '{"object":"l","class":"ledgers","ledger":0,"entry":1}',
    'line 1: the line with "created"',
  ],
] as const;

for (const [what, text, message] of someOf(INVALID_INPUTS, 1)) {
  roundTrip(`an import rejects ${what}, and leaves nothing behind`, async () => {
    const { message: errorText } = await importError(text);
    assert.ok(errorText.startsWith(message), errorText);
  });
}

roundTrip('an import leaves an existing store unchanged', async () => {
  const store = newDirectory();
  mkdirSync(store);
  writeFileSync(join(store, 'log'), 'a store');
  const { code, message } = await importError(MAP, store);
  assert.is(code, 'ERR_INVALID_ARGUMENT');
  assert.match(message, 'the directory already contains a store');
});

inLongRun(roundTrip)(
  'an import that runs out of space leaves the directory unchanged',
  async () => {
    const store = newDirectory();
    mkdirSync(store);
    const line = (i: number): string => MAP.replace('"key":1', `"key":"${String(i).repeat(5000)}"`);
    const lines = Array.from({ length: 50 }, (_, i) => line(i)).join('');
    const sizes = '{"tangolog":1,"logBytes":65536,"entryBytesMax":4096}\n';
    assert.is((await importError(sizes + lines, store)).code, 'ERR_LOG_FULL');
  },
);

roundTrip.run();
