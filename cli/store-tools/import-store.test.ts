/** An import accepts every export, and never drops or changes data silently. */
import { mkdtempSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { gzipSync } from 'node:zlib';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { CHANGE_BYTES_MAX } from '../../runtime/objects/values/value-limits.ts';
import { inLongRun } from '../../shared-memory/testing/amounts.ts';
import { codeOf, temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { open, type Tango } from '../../tango-objects/tango.ts';
import { type ImportOptions, importStore } from './import-store.ts';

const imports = suite('import-store');
const folder = temporaryDirectory();
const OWN_FIRST_LINE = {
  tangolog: 2,
  logBytes: 2 ** 20,
  entryBytesMax: 4096,
  storageUnits: 2,
  replicas: 2,
  backpointers: 4,
};

async function exportOf(tango: Tango): Promise<string[]> {
  const lines: string[] = [];
  for await (const line of tango.export()) lines.push(line);
  return lines;
}

/** Returns the import's notes, and the export of the new store without its first and last line. */
async function imported(input: string | Buffer, options?: ImportOptions) {
  const directory = mkdtempSync(join(folder, 'store-'));
  const { notes } = await importStore(directory, Readable.from([Buffer.from(input)]), options);
  assert.equal(readdirSync(directory), ['log']);
  await using tango = await open({ directory });
  return { notes, lines: (await exportOf(tango)).slice(1, -1) };
}

function textOf(...lines: readonly object[]): string {
  return lines.map((line) => `${JSON.stringify(line)}\n`).join('');
}

function entry(key: number, expiresAt: number): object {
  return { object: 'm', class: 'map', key, value: 0, expiresAt };
}

/** Returns the import's notes. */
async function checkCopy(tango: Tango, encode = (text: string): string | Buffer => text) {
  const original = await exportOf(tango);
  const { notes, lines } = await imported(encode(original.join('')));
  // Not assert.equal: a diff of megabytes would take minutes.
  assert.ok(lines.join('') === original.slice(1, -1).join(''), 'the copy exports the same');
  return notes;
}

imports('skips and counts expired entries', async () => {
  const [past, future] = [Date.now() - 1, Date.now() + 3_600_000];
  const { notes, lines } = await imported(textOf(entry(1, past), entry(2, future), entry(3, 0)));
  assert.equal(notes, ['left out 2 entries that had expired']);
  assert.equal(lines, [textOf(entry(2, future))]);
});

for (const [line, message] of [
  [entry(1, 1_800_000_000), /"expiresAt" must be in milliseconds .* seconds: multiply it by 1000/],
  [entry(1, 1_800_000_000.5), /looks like seconds/],
  [entry(1, 1.8e15), /looks like microseconds/],
  [{ object: 'j', class: 'jobs', key: 'k', data: 0, dueAt: 1.8e9 }, /"dueAt" must be in milli/],
  [{ object: 'n', class: 'namespace', path: '/', mtime: 1.8e18 }, /"mtime" .* nanoseconds/],
  [{ object: 'j', class: 'jobs', next: { dueAt: 1.8e9 } }, /"dueAt" must be in milli/],
  [{ tangolog: 2, end: false, lines: 0 }, /"end" must be true/],
] as const) {
  imports(`rejects ${JSON.stringify(line)}`, async () => {
    const error = await imported(textOf(entry(0, 0), line)).catch((error) => error);
    assert.is(error.code, 'ERR_INVALID_ARGUMENT');
    assert.match(error.message, /^line 2: /);
    assert.match(error.message, message);
  });
}

imports('rejects a node with more children than it ever created', async () => {
  const node = { object: 'n', class: 'namespace' };
  const text = textOf({ ...node, path: '/', created: 0 }, { ...node, path: '/a' });
  assert.match(String(await imported(text).catch(String)), 'line 2: the parent has more children');
});

imports('a node without "created" continues above the numbers of its children', async () => {
  const node = { object: 'n', class: 'namespace' };
  const { lines } = await imported(
    textOf(
      { ...node, path: '/given', created: 1 },
      { ...node, path: '/given/i-0000000007' },
      { ...node, path: '/q' },
      { ...node, path: '/q/i-0000000007' },
      { ...node, path: '/q/i-0000000002' },
    ),
  );
  const created = new Map(
    lines.map((line) => JSON.parse(line)).map((one) => [one.path, one.created]),
  );
  assert.equal(
    ['/', '/given', '/q'].map((path) => created.get(path)),
    [2, 1, 8],
  );
});

imports('accepts its own export with times from a fake clock, and adds a note', async () => {
  const node = { object: 'n', class: 'namespace', path: '/', version: 0, created: 0 };
  const times = { ...node, ctime: -1, mtime: 0.5 };
  const lastLine = { tangolog: 2, end: true, lines: 2 };
  const { notes, lines } = await imported(textOf(OWN_FIRST_LINE, entry(1, 2e9), times, lastLine));
  assert.is(notes[0], 'left out 1 entry that had expired');
  assert.match(notes[1], /^the times in 1 line were read as milliseconds; line 2: .* seconds/);
  assert.is(lines[1], textOf(times));
});

imports(
  'raises the limit for an export that does not fit, unless the user chose the limit',
  async () => {
    await using tango = await open({ logBytes: 2 ** 20, compaction: false });
    const list = await tango.list('list');
    for (let i = 0; i < 35; i++) await list.append(String(i % 10).repeat(20_000));
    for (const encode of [undefined, gzipSync]) {
      const notes = await checkCopy(tango, encode);
      assert.equal(notes, ['the objects needed a larger log: the new store has logBytes=2097152']);
    }
    const text = (await exportOf(tango)).join('');
    assert.is(await codeOf(() => imported(text, { logBytes: 2 ** 20 })), 'ERR_LOG_FULL');
  },
);

imports('stops when its signal is aborted, although all of the input has arrived', async () => {
  const options = { signal: AbortSignal.abort() };
  const text = textOf(entry(1, 0), entry(2, 0));
  assert.is(await codeOf(() => imported(text, options)), 'ERR_ABORTED');
});

type Store = (tango: Tango, value: Buffer) => Promise<unknown>;

function withDeadline(options?: { values: 'log' }): Store {
  return async (tango, value) => {
    const map = await tango.map('o', options);
    await map.set('k', value);
    await map.touch('k', 3_600_000);
  };
}

const STORES: Readonly<Record<string, Store>> = {
  'a map, with a later deadline': withDeadline(),
  'a map in the log, with a later deadline': withDeadline({ values: 'log' }),
  'a register': async (tango, value) => (await tango.register('o')).set(value),
  'a list': async (tango, value) => (await tango.list('o')).push(value),
  'a queue': async (tango, value) => (await tango.queue('o')).push(value),
  'a job': async (tango, value) => (await tango.jobs('o')).add(value),
  'a node': async (tango, value) => (await tango.namespace('o')).create('/a', value),
  'a ledger': async (tango, value) => {
    const ledgers = await tango.ledgers('o');
    await ledgers.append(ledgers.list()[0] ?? (await ledgers.create()), value);
  },
};

for (const [name, store] of Object.entries(STORES)) {
  inLongRun(imports)(`imports the largest value of ${name}`, async () => {
    await using tango = await open();
    const bytes = Buffer.alloc(CHANGE_BYTES_MAX, 7);
    let length = CHANGE_BYTES_MAX;
    const tryStore = () => codeOf(() => store(tango, bytes.subarray(0, length)));
    while ((await tryStore()) === 'ERR_ENTRY_TOO_LARGE') length--;
    assert.ok(
      (await exportOf(tango)).some((line) => line.length > length),
      'it was stored',
    );
    assert.equal(await checkCopy(tango), []);
  });
}

inLongRun(imports)('imports wide values, and long strings with any characters', async () => {
  await using tango = await open();
  const list = await tango.list('list');
  const numbers = Array.from({ length: 150_000 }, (_, i) => i / 3);
  const pairs = numbers.map((number) => [`$${number}`, number] as const);
  for (const value of [numbers, new Set(numbers), new Map(pairs), Object.fromEntries(pairs)]) {
    await list.append(value);
  }
  // The line is decoded in slices, and a slice ends within one of these characters.
  await list.append([4 / 3, `${'\0'.repeat(2_000_000)}${'€'.repeat(4_000_000)}`]);
  await list.append([new Array(2 ** 20), '\ud800\u2028\r\n\ufeff']);
  assert.equal(await checkCopy(tango), []);
});

imports.run();
