/**
 * A rejected `open()` must leave every byte of a store unchanged, and a store never records a smaller size.
 */

import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { TangoError } from '../../../common/tango-error.ts';
import { openAs } from '../../../runtime/open.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { FORMAT } from '../../../runtime/store/format/store-shape.ts';
import { lockDirectory } from '../../../runtime/store/locks/directory-lock.ts';
import { ReadOnlyStore } from '../../../runtime/store/read-only-store.ts';
import type { TangoParts } from '../../../runtime/tango-handle.ts';
import { codeOf, temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { open, Tango } from '../../tango.ts';
import {
  abortedAtNextThread,
  digestsIn,
  formatIn,
  setFormat,
  withoutMemory,
} from './refused-opens.ts';

const MIB = 2 ** 20;
const MADE = { logBytes: 16 * MIB, entryBytesMax: 2 ** 15, storageUnits: 2, replicas: 2 };
const LARGER = { entryBytesMax: 2 ** 16 };
const KEYS = 300;

const rejectedOpen = suite('rejected open');

let folder = '';
let directory = '';

rejectedOpen.before(async () => {
  folder = temporaryDirectory();
  directory = join(folder, 'store');
  const made = join(folder, 'made');
  const tango = await open({ ...MADE, directory: made, durability: 'later' });
  const map = await tango.map('map');
  for (let key = 0; key < KEYS; key++) map.setSync(key, 'x'.repeat(20_000));
  await tango.close();
  setFormat(made, 1);
});

rejectedOpen.before.each(() => {
  rmSync(directory, { recursive: true, force: true });
  cpSync(join(folder, 'made'), directory, { recursive: true });
});

function openWith(options: OpenOptions): Promise<Tango> {
  return open({ directory, ...options });
}

/** Fails in the last step of `open()`. */
class FailingTango extends Tango {
  constructor(parts: TangoParts) {
    super(parts);
    throw new TangoError('ERR_OUT_OF_MEMORY', 'no memory for the views');
  }
}

interface Rejection {
  readonly code: string;
  prepare?(): void;
  open(more: OpenOptions): Promise<unknown>;
}

const INVALID = 'ERR_INVALID_ARGUMENT';
const ETCD = { endpoints: ['127.0.0.1:1'], prefix: 'p' };

const REJECTIONS: Readonly<Record<string, Rejection>> = {
  'a wrong option': { code: INVALID, open: (more) => openWith({ ...more, holeFillMs: 0 }) },
  'other backpointers': { code: INVALID, open: (more) => openWith({ ...more, backpointers: 8 }) },
  'a log that is too small': {
    code: INVALID,
    open: (more) => openWith({ ...more, logBytes: MIB / 4 }),
  },
  'a lack of memory': {
    code: 'ERR_OUT_OF_MEMORY',
    open: (more) => withoutMemory(() => openWith(more)),
  },
  'a signal that is aborted already': {
    code: 'ERR_ABORTED',
    open: (more) => openWith({ ...more, signal: AbortSignal.abort() }),
  },
  'a signal that is aborted while threads start': {
    code: 'ERR_ABORTED',
    open: (more) => openWith({ ...more, durability: 'later', signal: abortedAtNextThread() }),
  },
  'a signal that is aborted while no thread starts': {
    code: 'ERR_ABORTED',
    open(more) {
      const controller = new AbortController();
      const opening = openWith({ ...more, signal: controller.signal });
      controller.abort();
      return opening;
    },
  },
  'a failure in the last step': {
    code: 'ERR_OUT_OF_MEMORY',
    open: (more) => openAs(FailingTango, { ...more, directory }),
  },
  'a failure in the last step, with threads': {
    code: 'ERR_OUT_OF_MEMORY',
    open: (more) => openAs(FailingTango, { ...more, directory, durability: 'later' }),
  },
  damage: {
    code: 'ERR_CORRUPT',
    prepare() {
      const bytes = readFileSync(join(directory, 'log'));
      // Damages the checkpoints as well as the history before them, but not the end of the file.
      const [letter] = Buffer.from('x');
      const end = bytes.lastIndexOf('xxxxxxxx') - bytes.length / 8;
      for (let at = 10_000; at < end; at += 10_000) if (bytes[at] === letter) bytes[at] ^= 1;
      writeFileSync(join(directory, 'log'), bytes);
    },
    open: openWith,
  },
  'a later format': {
    code: 'ERR_UNSUPPORTED',
    prepare: () => setFormat(directory, FORMAT + 1),
    open: openWith,
  },
  'a lock': {
    code: 'ERR_LOCKED',
    async open(more) {
      const lock = await lockDirectory(directory);
      await openWith(more).finally(() => lock.release());
    },
  },
  'a move to etcd': {
    code: 'ERR_UNSUPPORTED',
    prepare: () =>
      writeFileSync(join(directory, 'moved-to-etcd.json'), '{"name":"n","prefix":"p"}'),
    open: openWith,
  },
  'a wrong option of etcd': {
    code: INVALID,
    open: (more) => openWith({ ...more, etcd: { ...ETCD, prefix: '' } }),
  },
  'an option that etcd does not allow': {
    code: INVALID,
    open: (more) => openWith({ ...more, etcd: ETCD, sessionTimeoutMs: 500 }),
  },
};

for (const [reason, { code, prepare, open }] of Object.entries(REJECTIONS)) {
  rejectedOpen(`changes nothing after ${reason}`, async () => {
    prepare?.();
    const before = digestsIn(directory);
    for (const more of [{}, LARGER]) {
      assert.is(await codeOf(() => open(more)), code);
      assert.equal(digestsIn(directory), before);
    }
  });
}

rejectedOpen('creates no store in an empty directory', async () => {
  rmSync(join(directory, 'log'));
  const signal = abortedAtNextThread();
  assert.is(await codeOf(() => openWith({ ...MADE, durability: 'later', signal })), 'ERR_ABORTED');
  assert.equal(readdirSync(directory), []);
});

rejectedOpen('a successful open upgrades the format, and backups use the new format', async () => {
  const tango = await openWith({});
  assert.is(formatIn(directory), FORMAT, 'earlier versions refuse it');
  await tango.backup(join(folder, 'backup'));
  await tango.close();
  assert.is(formatIn(join(folder, 'backup')), FORMAT);
});

async function sizesAfter(options: OpenOptions): Promise<OpenOptions> {
  const tango = await openWith(options);
  assert.is((await tango.map('map')).size, KEYS);
  await tango.close();
  using store = new ReadOnlyStore(directory);
  const { logBytes, entryBytesMax, storageUnits, replicas } = store.shape;
  return { logBytes, entryBytesMax, storageUnits, replicas };
}

rejectedOpen('records larger sizes and ignores smaller sizes in the same open', async () => {
  const smaller = { logBytes: 15 * MIB, storageUnits: 1, replicas: 1 };
  assert.equal(await sizesAfter({ ...smaller, ...LARGER }), { ...MADE, ...LARGER });
  const wider = { ...MADE, ...LARGER, storageUnits: 4 };
  assert.equal(await sizesAfter({ logBytes: 8 * MIB, storageUnits: 4 }), wider);
  const larger = { ...wider, logBytes: 17 * MIB };
  assert.equal(await sizesAfter({ ...smaller, logBytes: 17 * MIB }), larger);
  assert.equal(await sizesAfter({ replicas: 1 }), larger);
});

rejectedOpen.run();
