/**
 * Tests the rules for all async calls: a task that awaits them in a loop yields to the event loop, and in a
 * transaction they throw their errors.
 */

import { AsyncLocalStorage } from 'node:async_hooks';
import { readFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { SLICE_MS } from '../../../runtime/log/tick-slices.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { heapBytes } from '../support/heap-bytes.ts';
import { LINKS, OpenedLogs } from '../support/opened-logs.ts';
import { asyncCalls, type Calls } from './async-calls.ts';

/**
 * A loop starves timers if no timer fires in this many rounds. Each round outlasts a time slice, so the next
 * round must yield. A pause of the process uses up only one round, however long the pause is.
 */
const ROUNDS_MAX = 10;
const ROUND_MS = 2 * SLICE_MS;
const ROUND_CALLS_MIN = 10;

const logs = new OpenedLogs({ logBytes: 2 ** 25 });
const calls = logs.suite('async calls');

/**
 * Resolves to whether a timer fires while the call is awaited in a loop, regardless of the call's outcome.
 */
async function letsTimersRun(call: () => unknown): Promise<boolean> {
  let hasRun = false;
  const timer = setTimeout(() => {
    hasRun = true;
  }, 0);
  try {
    for (let round = 0; round < ROUNDS_MAX; round++) {
      const endMs = performance.now() + ROUND_MS;
      for (let i = 0; !hasRun && (i < ROUND_CALLS_MIN || performance.now() < endMs); i++) {
        const result = call();
        await Promise.resolve(result).catch(() => {});
      }
    }
    return hasRun;
  } catch {
    // The call threw synchronously, so there is nothing to await.
    return true;
  } finally {
    clearTimeout(timer);
  }
}

async function starving(all: Readonly<Record<string, Calls>>): Promise<string[]> {
  const found: string[] = [];
  for (const [name, methods] of Object.entries(all)) {
    for (const [method, call] of Object.entries(methods)) {
      if (!(await letsTimersRun(call))) found.push(`${name}.${method}`);
    }
  }
  return found;
}

for (const link of LINKS) {
  calls(`async calls in a loop do not starve timers: ${link}`, async () => {
    const tango = await logs.open({ link });
    const all = await asyncCalls(tango);
    assert.equal(await starving(all), []);
    await tango.close();
    assert.equal(await starving(all), [], 'once the log is closed');
  });
}

inLongRun(calls)('async calls do not retain the async context of their callers', async () => {
  const contexts = new AsyncLocalStorage<object>();
  const retained = new Map<string, WeakRef<object>>();
  const inContext = <T>(name: string, call: () => T): T => {
    const context = { name };
    retained.set(name, new WeakRef(context));
    return contexts.run(context, call);
  };
  const tango = await inContext('open', () => logs.openWithThreads());
  const all = await inContext('objects', () => asyncCalls(tango));
  for (const [name, methods] of Object.entries(all)) {
    for (const [method, call] of Object.entries(methods)) {
      await inContext(`${name}.${method}`, async () => call()).catch(() => {});
    }
  }
  // One-shot timers retain their context until they fire.
  const left = (): string[] => {
    heapBytes();
    return [...retained].flatMap(([name, context]) => (context.deref() === undefined ? [] : name));
  };
  await until('the contexts are collected', () => left().length === 0).catch(() =>
    assert.equal(left(), []),
  );
});

/** The calls of these classes are never part of a transaction, or have their own tests (`Tango`). */
const NOT_TRANSACTIONAL = [
  'Tango',
  'SharedLog',
  'FeedIterable',
  'StreamCursor',
  'Dashboard',
  'TangoPool',
  'TangoSnapshot',
];

for (const readOnly of [false, true]) {
  calls(`in a transaction, a call throws instead of rejecting: readOnly=${readOnly}`, async () => {
    const tango = await logs.open();
    const rejected: string[] = [];
    let thrown = 0;
    for (const [name, methods] of Object.entries(await asyncCalls(tango))) {
      if (NOT_TRANSACTIONAL.includes(name)) continue;
      for (const [method, call] of Object.entries(methods)) {
        let result: unknown;
        await tango.transact(() => void (result = call()), { readOnly }).catch(() => thrown++);
        await Promise.resolve(result).catch(() => rejected.push(`${name}.${method}`));
      }
    }
    assert.equal(rejected, []);
    assert.ok(thrown > 0);
  });
}

calls('an async change to a snapshot fails a transaction, and rejects outside it', async () => {
  const tango = await logs.open();
  const live = await tango.counter('live');
  const past = await tango.at(await tango.sync());
  const map = await past.map<string, number>('map');
  const set = await past.set('set');
  const register = await past.register('register');
  const counter = await past.counter('counter');
  const list = await past.list('list');
  const queue = await past.queue('queue');
  const nodes = await past.namespace('namespace');
  const ledgers = await past.ledgers('ledgers');
  const jobs = await past.jobs('jobs');
  const lock = await past.lock('lock');
  const changes: (() => Promise<unknown>)[] = [
    () => map.set('a', 1),
    () => map.delete('a'),
    () => map.update('a', () => 1),
    () => map.clear(),
    () => set.add(1),
    () => register.set(1),
    () => register.compareAndSet(undefined, 1),
    () => counter.add(),
    () => list.insert(0, 1),
    () => queue.push(1),
    () => queue.take(),
    () => nodes.create('/a'),
    () => nodes.move('/a', nodes, '/b'),
    () => ledgers.create(),
    () => jobs.add(1),
    () => jobs.delete('a'),
    () => lock.tryAcquire(),
    () => lock.acquire(),
  ];
  for (const change of changes) {
    const transaction = tango.transact(() => {
      live.addSync(1);
      change().catch(() => {});
    });
    assert.is(await codeOf(() => transaction), 'ERR_UNSUPPORTED', String(change));
    const outside = change();
    assert.is(await codeOf(() => outside), 'ERR_UNSUPPORTED', String(change));
  }
  assert.is(live.value, 0);
});

calls('every public async method is covered', async () => {
  const all = await asyncCalls(await logs.open());
  const unknown: string[] = [];
  for (const [name, methods] of declaredAsyncMethods()) {
    for (const method of methods) {
      if (!Object.hasOwn(all[name] ?? {}, method)) unknown.push(`${name}.${method}`);
    }
  }
  assert.equal(unknown, []);
});

const DECLARED = /^(?:export )?(?:declare )?(?:abstract )?(?:class|interface) (\w+)/;
const ASYNC_METHOD =
  /^ {4}(\[?[\w.]+\]?)(?:<.*>)?\(.*\): .*\b(?:Promise|AsyncBodyRefused|AsyncIterable\w*|AsyncGenerator)\b/;

/** Returns the names of the public async methods, keyed by the declaring class or interface. */
function declaredAsyncMethods(): Map<string, Set<string>> {
  const read = (path: string): string =>
    readFileSync(new URL(`../../../${path}.d.ts`, import.meta.url), 'utf8');
  const found = new Map<string, Set<string>>();
  const index = read('index');
  const exported = new Set(index.match(/\w+/g));
  const paths = [...index.matchAll(/'\.\/(.*)\.ts'/g)].map(([, path]) => path);
  for (const path of new Set([...paths, 'runtime/tango'])) {
    for (const [name, methods] of declaredIn(read(path))) {
      if (exported.has(name)) found.set(name, new Set([...(found.get(name) ?? []), ...methods]));
    }
  }
  // `ObjectBinding` only implements the objects' own methods, which are already covered.
  found.delete('ObjectBinding');
  return found;
}

function declaredIn(text: string): [name: string, methods: string[]][] {
  const found: [name: string, methods: string[]][] = [];
  let isInternal = false;
  // Collapse object-typed parameters, which span several lines.
  for (const line of text.replace(/\{\n(?: {8}.*\n)+ {4}\}/g, '{}').split('\n')) {
    const [, name] = DECLARED.exec(line) ?? [];
    if (name !== undefined) found.push([name, []]);
    const [, method] = ASYNC_METHOD.exec(line) ?? [];
    if (method !== undefined && !isInternal) found.at(-1)?.[1].push(method);
    if (line.includes('@internal')) isInternal = true;
    else if (!/^ *(?:\/\*\*|\*)/.test(line)) isInternal = false;
  }
  return found;
}

calls.run();
