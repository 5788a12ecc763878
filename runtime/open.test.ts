import { spawn } from 'node:child_process';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { extname } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { mailboxBytes } from '../actors/log-memory.ts';
import type { TangoError } from '../common/tango-error.ts';
import { inLongRun, onlyIf, someOf } from '../shared-memory/testing/amounts.ts';
import { errorOf, temporaryDirectory } from '../shared-memory/testing/fixtures.ts';
import { within } from '../shared-memory/testing/within.ts';
import { open } from './open.ts';
import { checkOpenOptions, defaultAttachMax, type OpenOptions } from './options/open-options.ts';
import { Tango } from './tango.ts';
import { attach } from './testing/attach-log.ts';
import { openLight } from './testing/in-thread-log.ts';

const KIB = 1024;
const MIB = 1024 * KIB;
const SMALL: OpenOptions = { logBytes: MIB, entryBytesMax: 4096, holeFillMs: 5000 };
const DEADLINE_MS = 15_000;

const opening = suite('open');

const opened: Tango[] = [];

async function openLog(options: OpenOptions = SMALL): Promise<Tango> {
  const tango = await open(options);
  opened.push(tango);
  return tango;
}

function withinDeadline<T>(what: string, promise: Promise<T>): Promise<T> {
  return within(DEADLINE_MS, what, promise);
}

/** Lists the resources, such as threads and sockets, that keep this process alive. Ignores timers. */
function resources(): string[] {
  return process.getActiveResourcesInfo().filter((one) => one !== 'Timeout');
}

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

opening.after.each(async () => {
  for (const tango of opened.splice(0)) await withinDeadline('a close', tango.close());
});

/** The number of actor threads in addition to those that the `actorThreads` option asks for. */
const HOUSEKEEPERS = 1;

/** Runs `body` as if only `bytesMax` of shared memory were available. Allocations fail as they do in Node. */
async function withMemory<T>(bytesMax: number, body: () => Promise<T>): Promise<T> {
  const whole = globalThis.SharedArrayBuffer;
  let left = bytesMax;
  globalThis.SharedArrayBuffer = class extends whole {
    constructor(byteLength: number) {
      left -= byteLength;
      if (left < 0) throw new RangeError('Array buffer allocation failed');
      super(byteLength);
    }
  } as SharedArrayBufferConstructor;
  try {
    return await body();
  } finally {
    globalThis.SharedArrayBuffer = whole;
  }
}

inLongRun(opening)('names the option to lower if memory runs out', async () => {
  const before = resources();
  const cases: [OpenOptions, RegExp][] = [
    [{ logBytes: 64 * MIB }, /lower logBytes=67108864, with 2 storageUnits and 2 spareUnits/],
    [{ ...SMALL, attachMax: 1024 }, /lower attachMax=1024 or actorThreads=\d+$/],
  ];
  for (const [options, message] of cases) {
    const error = await withMemory(100 * MIB, () => errorOf(open(options)));
    assert.is(error.code, 'ERR_OUT_OF_MEMORY');
    assert.match(error.message, message);
    assert.instance(error.cause, RangeError);
  }
  assert.equal(resources(), before);
  await openLog();
});

opening(
  'allows more threads than there are cores, and the largest thread counts fit the mailboxes',
  () => {
    for (const cores of [1, 2, 96, 384]) assert.ok(defaultAttachMax(cores) > cores);
    const sizes = checkOpenOptions({ attachMax: 1024, actorThreads: 64 });
    // All mailboxes share one Int32Array, which has at most 2 ** 32 - 1 elements.
    assert.ok(mailboxBytes(sizes) / 4 < 2 ** 32);
  },
);

inLongRun(opening)(
  'accepts the largest entries and the largest log that the options allow',
  async () => {
    const small = { storageUnits: 1, replicas: 1, spareUnits: 0 };
    const large = await openLog({ ...small, entryBytesMax: 64 * MIB });
    const payload = new Uint8Array(64 * MIB).fill(7);
    for (let i = 0; i < 2; i++) {
      // The write is slow enough that its position may be filled first, so read where the append says.
      const entry = await large.log.read(await large.log.append(payload));
      assert.ok(entry.kind === 'data' && entry.payload.length === payload.length);
    }
    const most = await openLog({ ...small, logBytes: 2 ** 31 });
    assert.ok((await most.log.append(bytes('one'))) >= 0);
  },
);

opening('opens, appends, reads, closes', async () => {
  const tango = await openLog();
  assert.is(await tango.log.append(bytes('zero')), 0);
  assert.is(await tango.log.append(bytes('one'), { streams: [7] }), 1);
  const entry = await tango.log.read(1);
  assert.is(entry.kind, 'data');
  if (entry.kind !== 'data') return;
  assert.equal(entry.payload, bytes('one'));
  assert.equal(entry.streams, [7]);
  const stats = tango.stats();
  assert.is(stats.log.tail, 2);
  assert.is(stats.log.epoch, 1);
  assert.is(stats.log.streams, 1);
  assert.is(stats.thread.appends, 2);
  assert.is(stats.attached, 1);
  assert.is(stats.busy, 0);
  assert.is((await tango.actorStats()).length, 1 + HOUSEKEEPERS);
  await tango.close();
});

opening('opens with defaults, and with an empty object', async () => {
  const tango = await openLight(Tango, {});
  opened.push(tango);
  assert.is(tango.stats().log.units.length, 2);
  const other = await open();
  assert.is(await other.log.append(new Uint8Array(64 * KIB)), 0);
  assert.is(other.stats().thread.received, 0, 'the direct link sends no requests');
  assert.is(
    (await errorOf(other.log.append(new Uint8Array(64 * KIB + 1)))).code,
    'ERR_ENTRY_TOO_LARGE',
  );
  await other.close();
});

inLongRun(opening)('applies the options for units, replicas and threads', async () => {
  const shapes: OpenOptions[] = [
    { ...SMALL, storageUnits: 6, replicas: 3, actorThreads: 3 },
    { ...SMALL, storageUnits: 1, replicas: 1 },
    { ...SMALL, storageUnits: 4, replicas: 1, actorThreads: 2, backpointers: 16, link: 'direct' },
    { ...SMALL, storageUnits: 4, replicas: 2, backpointers: 8, link: 'mailbox', attachMax: 1 },
  ];
  for (const shape of someOf(shapes, 1)) {
    const tango = await openLog(shape);
    const { ranges } = tango.log.projection();
    assert.is(ranges[0].extents.length * (shape.replicas ?? 2), shape.storageUnits);
    for (const { chain } of ranges[0].extents) assert.is(chain.length, shape.replicas);
    for (let i = 0; i < 20; i++) {
      assert.is(await tango.log.append(bytes(`${i}`), { streams: [i % 3] }), i);
    }
    for (let i = 0; i < 20; i++) assert.is(tango.log.readSync(i).kind, 'data');
    assert.is((await tango.actorStats()).length, (shape.actorThreads ?? 1) + HOUSEKEEPERS);
    await tango.close();
  }
});

/** Every numeric option, with a value below and a value above its range. */
const RANGES: Record<string, [below: number, above: number]> = {
  storageUnits: [0, 65],
  spareUnits: [-1, 65],
  replicas: [0, 9],
  actorThreads: [0, 65],
  logBytes: [64 * KIB - 1, 2 ** 31 + 1],
  entryBytesMax: [0, 64 * MIB + 1],
  attachMax: [0, 1025],
  holeFillMs: [0, 3_600_001],
  backpointers: [0, 20],
};

opening(
  'rejects an invalid option with its name, value and range, and starts nothing',
  async () => {
    const before = resources();
    for (const [name, [below, above]] of Object.entries(RANGES)) {
      const wrong: unknown[] = [below, above, -1, 1.5, Number.NaN, 2 ** 53];
      if (name !== 'logBytes') wrong.push(Number.POSITIVE_INFINITY);
      wrong.push('2', '', true, 2n, {}, [], Symbol('two'), () => 2);
      for (const value of wrong) {
        const error = await errorOf(open({ [name]: value } as OpenOptions));
        assert.is(error.code, 'ERR_INVALID_ARGUMENT', `${name}=${String(value)}`);
        assert.match(error.message, name);
        assert.match(error.message, `${name}=`);
        if (typeof value === 'number') {
          assert.match(error.message, `${name}=${value}`);
          assert.match(error.message, /from \d+ to \d+/);
        }
      }
    }
    assert.equal(resources(), before);
  },
);

opening('uses the default for an option that is absent or undefined', async () => {
  const names = [...Object.keys(RANGES), 'link', 'signal'];
  const options = Object.fromEntries(names.map((name) => [name, undefined]));
  const tango = await openLog({ ...options, logBytes: MIB } as OpenOptions);
  assert.is(tango.handle.buffers.sizes.storageUnits, 2);
  assert.is(tango.handle.buffers.sizes.spareUnits, 2, 'as many as storage units');
});

opening('rejects options that conflict with each other', async () => {
  const together: [OpenOptions, RegExp][] = [
    [{ storageUnits: 3, replicas: 2 }, /storageUnits.*multiple of replicas=2.*storageUnits=3/],
    [{ storageUnits: 1 }, /storageUnits=1/],
    [{ backpointers: 6 }, /multiple of 4.*backpointers=6/],
    [{ logBytes: MIB, entryBytesMax: MIB }, /logBytes=1048576, entryBytesMax=1048576/],
    [{ logBytes: 64 * KIB, entryBytesMax: 64 * KIB }, /logBytes=65536, entryBytesMax=65536/],
  ];
  for (const [options, message] of together) {
    const error = await errorOf(open(options));
    assert.is(error.code, 'ERR_INVALID_ARGUMENT');
    assert.match(error.message, message);
  }
});

opening('suggests a logBytes that is large enough for the largest entries', async () => {
  const { message } = await errorOf(open({ logBytes: 128 * KIB }));
  const enough = Number(/need (\d+) bytes/.exec(message)?.[1]);
  assert.ok(enough > 128 * KIB, message);
  await openLog({ logBytes: enough });
  assert.match((await errorOf(open({ logBytes: enough - KIB }))).message, `need ${enough} bytes`);
});

opening('rejects options, link, sequencer and signal of the wrong type', async () => {
  for (const options of [null, 5, 'mailbox', true]) {
    const error = await errorOf(open(options as unknown as OpenOptions));
    assert.is(error.code, 'ERR_INVALID_ARGUMENT');
    assert.match(error.message, 'options=');
  }
  for (const link of ['Mailbox', '', 1, {}]) {
    const error = await errorOf(open({ link } as unknown as OpenOptions));
    assert.is(error.code, 'ERR_INVALID_ARGUMENT');
    assert.match(error.message, /link.*'mailbox'.*link=/);
  }
  for (const sequencer of [0, 'no', null]) {
    const error = await errorOf(open({ sequencer } as unknown as OpenOptions));
    assert.is(error.code, 'ERR_INVALID_ARGUMENT');
    assert.match(error.message, 'sequencer=');
  }
  for (const signal of [1, {}, 'abort', new AbortController()]) {
    const error = await errorOf(open({ signal } as unknown as OpenOptions));
    assert.is(error.code, 'ERR_INVALID_ARGUMENT');
    assert.match(error.message, 'signal=');
  }
});

opening('rejects an unknown option and suggests the closest name', async () => {
  const words: [string, string][] = [
    ['storageUnit', 'storageUnits'],
    ['replica', 'replicas'],
    ['logbytes', 'logBytes'],
    ['holeFillMS', 'holeFillMs'],
    ['attachmax', 'attachMax'],
    ['backPointers', 'backpointers'],
  ];
  for (const [wrong, right] of words) {
    const error = await errorOf(open({ [wrong]: 2 } as OpenOptions));
    assert.is(error.code, 'ERR_INVALID_ARGUMENT');
    assert.match(error.message, `"${wrong}"`);
    assert.match(error.message, `did you mean ${right}?`);
  }
  const far = await errorOf(open({ colour: 'red' } as unknown as OpenOptions));
  assert.is(far.code, 'ERR_INVALID_ARGUMENT');
  assert.not.match(far.message, 'did you mean');
});

opening('rejects an invalid compaction option', async () => {
  for (const compaction of [1, null, 'yes', { trigger: 0 }, { trigger: 1 }, { at: 0.5 }]) {
    const error = await errorOf(open({ compaction } as OpenOptions));
    assert.is(error.code, 'ERR_INVALID_ARGUMENT');
    assert.match(error.message, /compaction|at/);
  }
});

opening('rejects with ERR_ABORTED if aborted before or during startup', async () => {
  const reason = new Error('cancelled by the caller');
  const before = await errorOf(open({ ...SMALL, signal: AbortSignal.abort(reason) }));
  assert.is(before.code, 'ERR_ABORTED');
  assert.is(before.cause, reason);
  const workers = resources();
  const controller = new AbortController();
  const opening = errorOf(open({ ...SMALL, signal: controller.signal }));
  controller.abort(reason);
  const during = await opening;
  assert.is(during.code, 'ERR_ABORTED');
  assert.is(during.cause, reason);
  assert.equal(resources(), workers);
  const late = new AbortController();
  const tango = await openLog({ ...SMALL, signal: late.signal });
  late.abort();
  assert.is(await tango.log.append(bytes('still open')), 0);
});

opening('can be closed twice, concurrently, and with await using', async () => {
  const tango = await openLog();
  const closing = tango.close();
  assert.is(tango.close(), closing);
  await Promise.all([closing, tango.close()]);
  await tango.close();
  const other = await openLight(Tango, SMALL);
  await other[Symbol.asyncDispose]();
  assert.is((await errorOf(other.log.append(bytes('x')))).code, 'ERR_CLOSED');
  {
    await using third = await openLight(Tango, SMALL);
    assert.is(third.log.appendSync(bytes('x')), 0);
  }
});

opening('rejects every operation after close with ERR_CLOSED', async () => {
  const tango = await openLight(Tango, SMALL);
  const { log } = tango;
  await log.append(bytes('x'));
  const stream = log.stream(1);
  const entries = log.entries()[Symbol.asyncIterator]();
  await tango.close();
  const calls: (() => unknown)[] = [
    () => log.append(bytes('x')),
    () => log.appendSync(bytes('x')),
    () => log.read(0),
    () => log.readSync(0),
    () => log.tail(),
    () => log.tailSync(),
    () => log.tail({ slow: true }),
    () => log.fill(0),
    () => log.fillSync(0),
    () => log.trim(0),
    () => log.trimSync(0),
    () => log.trimPrefix(0),
    () => log.trimPrefixSync(0),
    () => log.entries(),
    () => log.stream(1),
    () => log.projection(),
    () => stream.sync(),
    () => stream.syncSync(),
    () => stream.readnext(),
    () => stream.readnextSync(),
    () => stream.playSync(() => {}),
    () => entries.next(),
  ];
  for (const call of calls) {
    const error = await errorOf(call);
    assert.is(error.code, 'ERR_CLOSED', String(call));
  }
});

inLongRun(opening)('completes the appends in progress before it closes', async () => {
  for (const count of someOf([5000, 100, 1], 1)) {
    const tango = await openLog({ ...SMALL, logBytes: 8 * MIB });
    const appends = Array.from({ length: count }, (_, i) => tango.log.append(bytes(`${i}`)));
    const closing = tango.close();
    const positions = await withinDeadline('the appends', Promise.all(appends));
    assert.is(new Set(positions).size, count);
    await withinDeadline('the close', closing);
  }
});

opening('settles every kind of pending operation when it closes', async () => {
  const tango = await openLight(Tango, SMALL);
  const { log } = tango;
  for (let i = 0; i < 50; i++) await log.append(bytes(`${i}`), { streams: [i % 2] });
  const cursor = log.stream(1);
  const controller = new AbortController();
  const live = (async () => {
    for await (const _ of log.entries({ live: true, from: 10, signal: controller.signal }));
  })();
  const works = [
    live,
    log.append(bytes('x')),
    log.append(bytes('x'), { signal: controller.signal }),
    log.read(3),
    log.read(1000),
    log.fill(4),
    log.trim(5),
    log.trimPrefix(6),
    log.tail({ slow: true }),
    cursor.sync(),
    cursor.readnext(),
  ].map((one) => Promise.resolve(one).catch((error: unknown) => (error as TangoError).code));
  await withinDeadline('the close', tango.close());
  const codes = await withinDeadline('everything settled', Promise.all(works));
  assert.is(codes[0], undefined, 'closing ends a live iteration without an error');
  assert.is(codes[1], 50);
  assert.is(codes[4], 'ERR_UNWRITTEN');
});

// --- the process -----------------------------------------------------------------------------

/** The bundled build that users get. A process loads it in half the time. */
const INDEX_URL = new URL(`../index${extname(import.meta.url)}`, import.meta.url).href;

/** Runs a script in a child process, with `open` imported. Returns its output once it exits by itself. */
async function runScript(script: string): Promise<string> {
  const text = `import { open } from ${JSON.stringify(INDEX_URL)};\n${script}`;
  const args = ['--input-type=module', '-e', text];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'pipe'] });
  let output = '';
  child.stdout.on('data', (data) => {
    output += data;
  });
  child.stderr.on('data', (data) => {
    output += data;
  });
  const ended = new Promise<number | null>((resolve) => child.once('close', resolve));
  try {
    const code = await withinDeadline(`the process ends by itself; so far: ${output}`, ended);
    assert.is(code, 0, output);
    return output;
  } finally {
    child.kill('SIGKILL');
  }
}

const OPEN_SMALL = 'const tango = await open({ logBytes: 1 << 20, entryBytesMax: 4096 });\n';

inLongRun(opening)('lets the process exit after close', async () => {
  const script = `${OPEN_SMALL}
    await tango.log.append(new Uint8Array(5));
    await tango.close();
    console.log('closed');`;
  assert.is(await runScript(script), 'closed\n');
});

inLongRun(opening)('lets the process exit without close if no operation is pending', async () => {
  const script = `${OPEN_SMALL}
    await tango.log.append(new Uint8Array(5));
    process.once('exit', () => console.log('exit at', tango.log.tailSync()));`;
  assert.is(await runScript(script), 'exit at 1\n');
});

opening('keeps the process alive until pending appends have settled', async () => {
  const script = `const tango = await open({ logBytes: 1 << 20, entryBytesMax: 4096, link: 'mailbox' });
    for (let i = 0; i < 500; i++) tango.log.append(new Uint8Array(9)).then(() => { done++; });
    let done = 0;
    process.once('exit', () => console.log('done', done));`;
  assert.is(await runScript(script), 'done 500\n');
});

inLongRun(opening)('lets the process exit with an idle attached thread and a cursor', async () => {
  const script = `${OPEN_SMALL}
    const { attach } = await import(${JSON.stringify(INDEX_URL)});
    const other = await attach(tango.handle);
    await other.log.append(new Uint8Array(5), { streams: [1] });
    const cursor = tango.log.stream(1);
    await cursor.sync();
    console.log((await cursor.readnext()).kind);`;
  assert.is(await runScript(script), 'data\n');
});

onlyIf(process.platform !== 'win32', inLongRun(opening))(
  'works on platforms where sockets are files, and removes the files',
  async () => {
    const folder = temporaryDirectory();
    const script = `
    import { readdirSync } from 'node:fs';
    Object.defineProperty(process, 'platform', { value: 'darwin' });
    process.env.TMPDIR = ${JSON.stringify(folder)};
    const tango = await open({ logBytes: 1 << 20, entryBytesMax: 4096, link: 'mailbox' });
    const files = readdirSync(process.env.TMPDIR).length;
    await tango.kill('housekeeper');
    await tango.log.append(new Uint8Array(5));
    await tango.close();
    console.log(files, readdirSync(process.env.TMPDIR).length);`;
    assert.is(await runScript(script), '2 0\n');
  },
);

opening('appends before its actor threads are ready, even if one is killed', async () => {
  await using tango = await open({ logBytes: 1 << 20, entryBytesMax: 4096 });
  const killed = tango.kill('housekeeper');
  assert.is(await tango.log.append(new Uint8Array(5)), 0);
  await killed;
  // attach() completes once the thread has connected to the replacement housekeeper.
  await using other = await attach(tango.handle);
  assert.is(await other.log.append(new Uint8Array(5)), 1);
});

inLongRun(opening)(
  'lets the process exit if an actor thread exits before it is ready',
  async () => {
    const script = `${OPEN_SMALL}
    await tango.kill('housekeeper');
    console.log('killed');`;
    assert.is(await runScript(script), 'killed\n');
  },
);

opening('has no side effects on import', async () => {
  const script = `
    const seen = () => process.getActiveResourcesInfo().filter((one) => !/TTY|Pipe/.test(one));
    const before = JSON.stringify(seen());
    const names = Object.keys(globalThis).length;
    await import(${JSON.stringify(INDEX_URL)});
    console.log(JSON.stringify(seen()) === before, Object.keys(globalThis).length === names);`;
  assert.is(await runScript(script), 'true true\n');
});

const TRIGGERS: Record<string, (tango: Tango) => unknown> = {
  'its handle is read': (tango) => ({ ...tango }).handle,
  'it begins to fill': ({ log }) => {
    for (let i = 0; i < 200; i++) log.appendSync(new Uint8Array(32 * KIB));
  },
  'actor statistics are read': (tango) => tango.actorStats(),
};

for (const [when, need] of Object.entries(TRIGGERS)) {
  opening(`starts the actor threads when ${when}`, async () => {
    let started = 0;
    const count = (): void => void started++;
    subscribe('worker_threads', count);
    const tango = await openLog({ logBytes: 64 * MIB, link: 'direct', actorThreads: 1 });
    tango.log.appendSync(bytes('a'));
    const result = need(tango);
    unsubscribe('worker_threads', count);
    assert.is(started, 1 + HOUSEKEEPERS);
    await result;
  });
}

opening.run();
