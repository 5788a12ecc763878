/** Tests how `readOnly` and `create` open a store. See also read-only-calls.test.ts. */
import { chmodSync, cpSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { StoreMove } from '../../../runtime/store/moved-store.ts';
import { ReadOnlyStore } from '../../../runtime/store/read-only-store.ts';
import { codeOf, errorOf, temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { openFilesIn } from '../../../shared-memory/testing/open-files.ts';
import { attach, open } from '../../tango.ts';
import { inStore } from '../support/any-store.ts';
import {
  cacheBytes,
  check,
  fill,
  filled,
  itemsOf,
  tableViewOf,
  textOf,
} from '../support/file-tables.ts';
import { digestsIn } from './refused-opens.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '2000';

const OTHER_USER = 65534;
const readOnly = true;
const opening = suite('opening a store read-only');

function traceOf(directory: string): unknown[] {
  const times = [directory, join(directory, 'log')].map((path) => statSync(path).mtimeMs);
  return [digestsIn(directory), times];
}

function assertNoOpenFiles(directory: string): void {
  if (process.platform === 'linux') assert.equal(openFilesIn(directory), []);
}

/** Calls `use` with `path` as the temporary directory. */
async function withTmpdir(path: string, use: () => Promise<void>): Promise<void> {
  const name = process.platform === 'win32' ? 'TEMP' : 'TMPDIR';
  const before = process.env[name];
  process.env[name] = path;
  try {
    await use();
  } finally {
    if (before === undefined) delete process.env[name];
    else process.env[name] = before;
  }
}

const READERS: OpenOptions[] = [
  {},
  { cacheBytes },
  { link: 'mailbox', processes: true, durability: 'later', logBytes: 2 ** 20, historyBytes: 0 },
];

for (const options of READERS) {
  opening(`leaves no trace in a closed store: ${JSON.stringify(options)}`, async () => {
    const directory = await filled();
    const before = traceOf(directory);
    {
      await using tango = await open({ ...options, directory, readOnly });
      await check(tango);
      assert.is(tableViewOf(tango).file !== undefined, 'cacheBytes' in options);
      assert.is(await codeOf(tango.backup(directory)), 'ERR_INVALID_ARGUMENT');
    }
    assert.equal(traceOf(directory), before);
    assertNoOpenFiles(directory);
  });
}

opening('reads a store that a crash has left, without write permission', async () => {
  const [source, directory] = [temporaryDirectory(), temporaryDirectory()];
  await using writer = await open({ directory: source });
  await (await writer.counter('n')).add(7);
  cpSync(source, directory, { recursive: true });
  for (const name of readdirSync(directory)) chmodSync(join(directory, name), 0o444);
  chmodSync(directory, 0o555);
  const before = traceOf(directory);
  const isRoot = process.geteuid?.() === 0;
  if (isRoot) process.seteuid!(OTHER_USER);
  try {
    await using tango = await open({ directory, readOnly });
    assert.is((await tango.counter('n')).value, 7);
  } finally {
    if (isRoot) process.seteuid!(0);
    chmodSync(directory, 0o700);
  }
  assert.equal(traceOf(directory), before);
});

for (const processes of [false, true]) {
  opening(`shows one state beside a writer: processes=${processes}`, async () => {
    const [directory, temporary] = [await filled(), temporaryDirectory()];
    await using writer = await open({ directory, processes });
    const [a, b] = [await writer.counter('a'), await writer.counter('b')];
    const addToBoth = () => writer.transact(() => a.addSync(1) + b.addSync(1));
    await addToBoth();
    await withTmpdir(temporary, async () => {
      let isOpening = true;
      const opened = open({ directory, readOnly, cacheBytes }).finally(() => (isOpening = false));
      while (isOpening) await addToBoth();
      await using tango = await opened;
      await addToBoth();
      await fill(writer, 1);
      await writer.vacuum();
      await tango.sync();
      await check(tango, 0);
      const { value } = await tango.counter('a');
      assert.ok(value >= 1 && value < a.value);
      assert.is((await tango.counter('b')).value, value);
    });
    assertNoOpenFiles(temporary);
  });
}

opening('reports data that a later writer has overwritten, in every thread', async () => {
  const directory = await filled();
  await using loaded = await open({ directory, readOnly });
  await using cached = await open({ directory, readOnly, cacheBytes });
  await using unread = await open({ directory, readOnly });
  await using attached = await attach(unread.handle);
  await Promise.all([itemsOf(loaded), itemsOf(cached)]);
  await using writer = await open({ directory, compaction: false });
  await fill(writer, 1);
  await check(cached, 0);
  await writer.vacuum();
  await check(loaded, 0);
  for (const tango of [cached, unread, attached, cached, unread])
    assert.is(await codeOf(check(tango, 0)), 'ERR_LOCKED');
  assert.is(await codeOf(unread.backup(temporaryDirectory())), 'ERR_LOCKED');
  await using reopened = await open({ directory, readOnly });
  await check(reopened, 1);
});

opening('uses a copy if a writer starts during the open', async () => {
  const directory = await filled();
  const { mayHaveChanged } = ReadOnlyStore.prototype;
  let writer: Awaited<ReturnType<typeof open>> | undefined;
  ReadOnlyStore.prototype.mayHaveChanged = async function () {
    ReadOnlyStore.prototype.mayHaveChanged = mayHaveChanged;
    const result = await this.mayHaveChanged();
    writer = await open({ directory });
    return result;
  };
  await using tango = await open({ directory, readOnly });
  await using started = writer!;
  await fill(started, 1);
  await started.vacuum();
  await check(tango, 0);
});

opening('releases its files if the copy fails or is aborted', async () => {
  const [directory, temporary] = [temporaryDirectory(), temporaryDirectory()];
  await inStore(directory, async () => {
    await withTmpdir(join(temporary, 'missing'), async () => {
      assert.match((await errorOf(open({ directory, readOnly }))).message, 'set TMPDIR');
    });
    const abort = new AbortController();
    const { switchToCopy } = ReadOnlyStore.prototype;
    ReadOnlyStore.prototype.switchToCopy = function (signal) {
      ReadOnlyStore.prototype.switchToCopy = switchToCopy;
      abort.abort();
      return this.switchToCopy(signal);
    };
    await withTmpdir(temporary, async () => {
      assert.is(await codeOf(open({ directory, readOnly, signal: abort.signal })), 'ERR_ABORTED');
    });
  });
  [directory, temporary].forEach(assertNoOpenFiles);
});

opening('rejects a damaged store, and a store that has moved to etcd', async () => {
  const [damaged, moved] = [await filled(), await filled()];
  const bytes = readFileSync(join(damaged, 'log'));
  bytes[bytes.indexOf(textOf(20))] ^= 1;
  writeFileSync(join(damaged, 'log'), bytes);
  assert.is(await codeOf(open({ directory: damaged, readOnly })), 'ERR_CORRUPT');
  new StoreMove(moved, 'prefix').begin();
  assert.is(await codeOf(open({ directory: moved, readOnly })), 'ERR_UNSUPPORTED');
  [damaged, moved].forEach(assertNoOpenFiles);
});

opening('writes a backup with the recorded sizes, which accepts changes', async () => {
  const [directory, copy] = [temporaryDirectory(), temporaryDirectory()];
  await inStore(directory, async (tango) => (await tango.counter('n')).add(7));
  await using tango = await open({ directory, readOnly, logBytes: 2 ** 24 });
  await tango.backup(copy);
  const [expected, actual] = [directory, copy].map((path) => {
    using store = new ReadOnlyStore(path);
    return { ...store.shape, id: 0 };
  });
  assert.equal(actual, expected);
  await using restored = await open({ directory: copy, create: false });
  assert.is(await (await restored.counter('n')).add(1), 8);
});

opening('creates nothing for a path without a store', async () => {
  const parent = temporaryDirectory();
  writeFileSync(join(parent, 'file'), '');
  const before = statSync(parent).mtimeMs;
  for (const options of [{ readOnly }, { create: false }, { create: false, processes: true }]) {
    for (const path of ['.', 'missing', 'missing/too', 'file', 'file/below'])
      assert.is(await codeOf(open({ ...options, directory: join(parent, path) })), 'ERR_NO_STORE');
  }
  assert.equal([readdirSync(parent), statSync(parent).mtimeMs], [['file'], before]);
});

opening('rejects invalid options', async () => {
  const directory = await filled();
  const wrong = [
    { create: true },
    { readOnly: 'yes' },
    { create: 0 },
    { directory: undefined },
    { durability: 'never' },
    { cacheBytes: 1 },
    { readonly: true },
  ];
  for (const options of [
    ...wrong.map((one) => ({ directory, readOnly, ...one })),
    { create: false },
  ])
    assert.is(
      await codeOf(open(options as OpenOptions)),
      'ERR_INVALID_ARGUMENT',
      JSON.stringify(options),
    );
  const etcd = { endpoints: [], prefix: 'p' };
  assert.is(await codeOf(open({ directory, readOnly, etcd })), 'ERR_UNSUPPORTED');
  assertNoOpenFiles(directory);
});

opening.run();
