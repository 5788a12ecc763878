/** The task module of the pool tests. */
import { threadId } from 'node:worker_threads';
import type * as errors from '../../../common/tango-error.ts';
import type { Tango } from '../../tango.ts';

// Imports TangoError as a user's tasks would: from the package entry, whose class differs from the class in
// the separate modules.
const packageEntry = new URL('../../../index.js', import.meta.url).href;
const { TangoError } = (await import(packageEntry)) as typeof errors;

export interface Transfer {
  readonly from: string;
  readonly to: string;
  readonly amount: number;
}

/** Resolves to the remaining balance of `from`. */
export async function transfer(tango: Tango, { from, to, amount }: Transfer): Promise<number> {
  const accounts = await tango.map<string, number>('accounts');
  return tango.transact(() => {
    const left = (accounts.get(from) ?? 0) - amount;
    accounts.setSync(from, left);
    accounts.setSync(to, (accounts.get(to) ?? 0) + amount);
    return left;
  });
}

/** Runs blocking or async transactions forever. */
export async function transferForEver(tango: Tango, blocking: boolean): Promise<never> {
  const accounts = await tango.map<string, number>('accounts');
  const cursor = await tango.counter('progress');
  const body = (from: string, to: string) => () => {
    const amount = 1 + (accounts.size % 3);
    accounts.setSync(from, (accounts.get(from) ?? 0) - amount);
    cursor.addSync(1);
    accounts.setSync(to, (accounts.get(to) ?? 0) + amount);
  };
  for (let i = 0; ; i++) {
    const move = body(`a${i % 5}`, `a${(i + 1 + (i % 4)) % 5}`);
    if (blocking) tango.transactSync(move);
    else await tango.transact(move);
  }
}

export async function add(tango: Tango, amount: number): Promise<number> {
  const counter = await tango.counter('sum');
  await counter.add(amount);
  return threadId;
}

export async function objectsOpen(tango: Tango): Promise<[thread: number, objects: number]> {
  return [threadId, tango.stats().views.objects];
}

export function same(_tango: Tango, value: unknown): unknown {
  return value;
}

export function bytesOf(_tango: Tango, buffer: ArrayBuffer): number {
  return buffer.byteLength;
}

export function notCloneable(): unknown {
  return { call: () => {} };
}

class QuotaError extends Error {
  override readonly name = 'QuotaError';
  readonly code = 'E_QUOTA';
  readonly limit = 3;
}

/** Throws the kind of value that `how` names. */
export async function fail(tango: Tango, how: string): Promise<never> {
  switch (how) {
    case 'tango': {
      const details = {
        position: 7,
        object: 'accounts',
        key: ['k', 1n],
        cause: new QuotaError('c'),
      };
      throw new TangoError('ERR_LOCKED', 'as was asked for', details);
    }
    case 'type mismatch':
      await tango.counter('sum');
      await tango.map('sum');
      throw new Error('the name refers to two objects');
    case 'range':
      throw new RangeError('out of range', { cause: 'the cause' });
    case 'own class':
      throw new QuotaError('too much');
    case 'several':
      throw new AggregateError([new TypeError('one'), new QuotaError('two')], 'several');
    case 'a function inside':
      throw Object.assign(new Error('odd'), { call: () => {} });
    case 'text':
      throw 'just text';
    default:
      throw undefined;
  }
}

/** Acquires the lock and never releases it. */
export async function keepLock(tango: Tango, name: string): Promise<never> {
  const lock = await tango.lock(name);
  await lock.acquire();
  return hold(tango, 'never') as Promise<never>;
}

/**
 * Makes changes without awaiting them. `how` selects whether the task returns, throws or has a failing
 * change.
 */
export async function changeUnawaited(
  tango: Tango,
  { key, how }: { readonly key: string; readonly how: 'return' | 'throw' | 'fail' },
): Promise<string> {
  const map = await tango.map<string, string>('unawaited');
  for (let i = 0; i < 100; i++) void map.set(`${key}${i}`, 'x'.repeat(100));
  void tango.transact(() => map.setSync(key, map.get(`${key}99`) ?? 'nothing'));
  void tango.log.append(Buffer.from(key), { streams: [7] });
  if (how === 'throw') throw new RangeError('as was asked for');
  if (how === 'fail') void tango.log.append(new Uint8Array(1 << 24));
  return key;
}

/** Schedules a change for after the task has returned. */
export async function addLater(tango: Tango, amount: number): Promise<void> {
  const counter = await tango.counter('sum');
  AbortSignal.timeout(20).onabort = () => void counter.add(amount);
}

function throwError(message: string): never {
  throw new Error(message);
}

/** Kills its own thread. */
export async function die(tango: Tango, how: 'exit' | 'memory' | 'uncaught'): Promise<void> {
  const counter = await tango.counter('sum');
  await counter.add(1);
  if (how === 'exit') process.exit(3);
  if (how === 'uncaught') queueMicrotask(() => throwError('no handler catches this'));
  const retained: number[][] = [];
  while (how === 'memory') retained.push(new Array(100_000).fill(retained.length));
  await new Promise(() => {});
}

export async function close(tango: Tango): Promise<void> {
  await tango.close();
}

/** Runs until the test sets the register `name` to 'go'. */
export async function hold(tango: Tango, name: string): Promise<string> {
  const gate = await tango.register<string>(name);
  const began = await tango.counter('began');
  await began.add(1);
  for await (const _ of tango.changes({ objects: [name], from: 0 })) {
    if (gate.get() === 'go') break;
  }
  return name;
}

/** Runs a task in a nested pool. */
export async function nested(tango: Tango, module: string): Promise<number> {
  const pool = tango.pool<typeof import('./pool-tasks.ts')>({ module, maxThreads: 1 });
  try {
    return await pool.run('bytesOf', new ArrayBuffer(9));
  } finally {
    await pool.close();
  }
}

/** Not a task, because its first parameter is not a Tango. */
export function plus(a: number, b: number): number {
  return a + b;
}

export const LIMIT = 7;

/** Returns the thread's Node options and the environment variable `A`. */
export function surroundings(): unknown[] {
  return [process.execArgv, process.env.A];
}

let lastMoved = new Uint8Array(1);

/** Returns a value that is wrapped in the `move()` of a package. */
export async function moved(_tango: Tango, kind: string): Promise<unknown> {
  const { Piscina } = await import('piscina');
  lastMoved = Uint8Array.of(1, 2);
  if (kind === 'tinypool') return (await import('tinypool')).Tinypool.move(lastMoved);
  const values: Record<string, () => unknown> = {
    view: () => lastMoved,
    buffer: () => lastMoved.buffer,
    pooled: () => Buffer.from('\x01\x02'),
    shared: () => Object.assign(new Uint8Array(new SharedArrayBuffer(2)), [1, 2]),
    custom: () => ({
      [Piscina.valueSymbol]: lastMoved,
      [Piscina.transferableSymbol]: [lastMoved.buffer],
    }),
    invalid: () => ({ bytes: lastMoved }),
  };
  return Piscina.move(values[kind]() as never);
}

/** Returns the length of the given bytes, or of the bytes that moved() has created last. */
export function lengthOf(_tango: Tango, bytes = lastMoved): number {
  return bytes.length;
}
