/** A repeatable invocation of every public method that returns a promise. */
import type { Job } from '../../jobs/worker/job.ts';
import { TangoMap } from '../../map/tango-map.ts';
import { attach, type Tango } from '../../tango.ts';
import type { TangoSnapshot } from '../../tango-snapshot.ts';

export type Calls = Readonly<Record<string, () => unknown>>;

/** Returns the calls, keyed by the declaring class or interface. */
export async function asyncCalls(tango: Tango): Promise<Record<string, Calls>> {
  const position = await tango.log.append(new Uint8Array(1));
  const closed = await attach(tango.handle);
  await closed.close();
  return {
    Tango: { ...tangoCalls(tango, position), ...endOf(closed) },
    ...logCalls(tango, position),
    Dashboard: endOf(await tango.dashboard()),
    ...(await elementCalls(tango)),
    ...(await mapCalls(tango)),
    ...(await coordinationCalls(tango)),
    ...(await jobCalls(tango)),
    TangoSnapshot: snapshotCalls(await tango.at(position)),
  };
}

/** Closing is idempotent, so these calls are repeatable. */
function endOf(one: AsyncDisposable & { close(): Promise<void> }): Calls {
  return { close: () => one.close(), '[Symbol.asyncDispose]': () => one[Symbol.asyncDispose]() };
}

/** Casts an invalid argument, as an untyped caller might pass it. */
function wrong<T>(value?: unknown): T {
  return value as T;
}

/** Returns a call that fetches the next element and restarts after the last. */
function nextOf(iterable: () => AsyncIterable<unknown>): () => unknown {
  let iterator = iterable()[Symbol.asyncIterator]();
  return () => {
    const next = iterator.next();
    return next.then(({ done }) => {
      if (done) iterator = iterable()[Symbol.asyncIterator]();
    });
  };
}

/** Irreversible calls get invalid arguments, so that they are rejected. */
function tangoCalls(tango: Tango, position: number): Calls {
  return {
    actorStats: () => tango.actorStats(),
    at: () => tango.at(position),
    backup: () => tango.backup(''),
    changes: nextOf(() => tango.changes({ from: 0, to: position })),
    checkpoint: () => tango.checkpoint(),
    vacuum: () => tango.vacuum(),
    counter: () => tango.counter('counter'),
    dashboard: () => tango.dashboard({ port: -1 }),
    drop: () => tango.drop('nothing'),
    export: nextOf(() => tango.export({ objects: [] })),
    objects: () => tango.objects(),
    flush: () => tango.flush(),
    forget: () => tango.forget(0),
    jobs: () => tango.jobs('jobs'),
    kill: () => tango.kill(wrong('unknown')),
    ledgers: () => tango.ledgers('ledgers'),
    list: () => tango.list('list'),
    lock: () => tango.lock('lock'),
    map: () => tango.map('map'),
    migrate: () => tango.migrate(wrong({})),
    namespace: () => tango.namespace('namespace'),
    object: () => tango.object(TangoMap, 'map'),
    queue: () => tango.queue('queue'),
    register: () => tango.register('register'),
    dropIndex: () => tango.dropIndex(wrong<TangoMap>(), 'nothing'),
    rename: () => tango.rename('nothing', 'other'),
    set: () => tango.set('set'),
    sortedMap: () => tango.sortedMap('sorted'),
    stall: () => tango.stall('sequencer', -1),
    sync: () => tango.sync(),
    transact: () => tango.transact(() => 1),
    until: () => tango.until(() => 1),
    upgrade: () => tango.upgrade({ step1: () => {} }),
  };
}

function logCalls({ log }: Tango, position: number): Record<string, Calls> {
  const stream = log.stream(1);
  return {
    SharedLog: {
      append: () => log.append(new Uint8Array(1)),
      appendMany: () => log.appendMany([new Uint8Array(1)]),
      entries: nextOf(() => log.entries({ from: position, to: position + 1 })),
      fill: () => log.fill(position),
      read: () => log.read(position),
      reconfigure: () => log.reconfigure(wrong({})),
      tail: () => log.tail(),
      trim: () => log.trim(-1),
      trimPrefix: () => log.trimPrefix(0),
    },
    FeedIterable: {
      return: () => log.entries().return(),
      '[Symbol.asyncDispose]': () => log.entries()[Symbol.asyncDispose](),
      '[Symbol.asyncIterator]': () => log.entries({ to: 1 })[Symbol.asyncIterator]().next(),
    },
    StreamCursor: { readnext: () => stream.readnext(), sync: () => stream.sync() },
  };
}

function snapshotCalls(past: TangoSnapshot): Calls {
  return {
    counter: () => past.counter('counter'),
    jobs: () => past.jobs('jobs'),
    ledgers: () => past.ledgers('ledgers'),
    list: () => past.list('list'),
    lock: () => past.lock('lock'),
    map: () => past.map('map'),
    namespace: () => past.namespace('namespace'),
    object: () => past.object(TangoMap, 'map'),
    queue: () => past.queue('queue'),
    register: () => past.register('register'),
    set: () => past.set('set'),
    sortedMap: () => past.sortedMap('sorted'),
  };
}

async function elementCalls(tango: Tango): Promise<Record<string, Calls>> {
  const register = await tango.register<number>('register');
  const counter = await tango.counter('counter');
  const set = await tango.set<number>('set');
  const list = await tango.list<number>('list');
  const queue = await tango.queue<number>('queue');
  await list.push(0, 1, 2);
  await queue.push(0);
  // Replaces a removed element, because take() would wait forever on an empty queue.
  const refill = (): void => queue.pushSync(0);
  return {
    TangoRegister: {
      compareAndSet: () => register.compareAndSet(0, 1),
      set: () => register.set(1),
    },
    TangoCounter: {
      add: () => counter.add(),
      increase: () => counter.increase(),
      next: () => counter.next(),
    },
    TangoSet: { add: () => set.add(1), delete: () => set.delete(2), clear: () => set.clear() },
    TangoList: {
      append: () => list.append(1),
      delete: () => list.delete(-1),
      insert: () => list.insert(0, 1),
      push: () => list.push(1),
      set: () => list.set(0, 1),
      clear: () => list.clear(),
    },
    TangoQueue: {
      push: () => queue.push(1),
      shift: () => queue.shift().then(refill),
      take: () => queue.take().then(refill),
      clear: () => queue.clear(),
    },
  };
}

async function mapCalls(tango: Tango): Promise<Record<string, Calls>> {
  const map = await tango.map<string, number>('map');
  const sorted = await tango.sortedMap<string, number>('sorted');
  const logMap = await tango.map<string, number>('log map', { values: 'log' });
  const of = (one: typeof map | typeof sorted | typeof logMap): Calls => ({
    set: () => one.set('a', 1),
    delete: () => one.delete('b'),
    setIfAbsent: () => one.setIfAbsent('a', 1),
    setIfVersion: () => one.setIfVersion('a', 1, undefined),
    touch: () => one.touch('a', 60_000),
    update: () => one.update('a', () => 1),
    clear: () => one.clear(),
  });
  return { TangoMap: of(map), TangoSortedMap: of(sorted), TangoLogMap: of(logMap) };
}

async function coordinationCalls(tango: Tango): Promise<Record<string, Calls>> {
  const lock = await tango.lock('lock');
  const free = await tango.lock('free');
  const hold = await lock.acquire();
  const nodes = await tango.namespace<number>('namespace');
  await nodes.create('/a', 1);
  const watch = nodes.watch('/a');
  await watch.return();
  const ledgers = await tango.ledgers('ledgers');
  const ledger = await ledgers.create();
  await ledgers.append(ledger, new Uint8Array(1));
  const pool = tango.pool({ module: import.meta.url, minThreads: 0 });
  return {
    TangoLock: {
      acquire: () => free.acquire().then((held) => void held.release()),
      tryAcquire: () => lock.tryAcquire(),
    },
    LockHold: {
      release: () => hold.release(),
      '[Symbol.asyncDispose]': () => hold[Symbol.asyncDispose](),
    },
    TangoNamespace: {
      create: () => nodes.create('/a'),
      delete: () => nodes.delete('/b'),
      move: () => nodes.move('/b', nodes),
      multi: () => nodes.multi([]),
      set: () => nodes.set('/a', 1),
      watchOnce: () => nodes.watchOnce('/b', 'data'),
    },
    NodeWatch: {
      next: () => watch.next(),
      return: () => watch.return(),
      '[Symbol.asyncDispose]': () => watch[Symbol.asyncDispose](),
    },
    TangoLedgers: {
      append: () => ledgers.append(ledger, new Uint8Array(1)),
      create: () => ledgers.create(),
      delete: () => ledgers.delete(ledger + 1),
      entries: nextOf(() => ledgers.entries(ledger)),
      seal: () => ledgers.seal(ledger),
    },
    TangoPool: {
      run: () => pool.run(wrong<string>(1)),
      onceBelow: () => pool.onceBelow(1),
      drained: () => pool.drained(),
      ...endOf(pool),
    },
  };
}

async function jobCalls(tango: Tango): Promise<Record<string, Calls>> {
  const jobs = await tango.jobs<number>('jobs');
  await jobs.add(1);
  const end = new AbortController();
  let job: Job<number> | undefined;
  const take = (taken: Job<number>): void => {
    job = taken;
    end.abort();
  };
  await jobs.work(take, end);
  return {
    Job: {
      fail: () => job?.fail('no'),
      finish: () => job?.finish(),
      progress: () => job?.progress(1),
      retryIn: () => job?.retryIn(1),
    },
    TangoJobs: {
      add: () => jobs.add(1, { key: 'a' }),
      delete: () => jobs.delete('b'),
      drain: () => jobs.drain({ timeoutMs: 0 }),
      limit: () => jobs.limit({}),
      pause: () => jobs.pause(),
      result: () => jobs.result('b'),
      resume: () => jobs.resume(),
      runNow: () => jobs.runNow('b'),
      deleteFailed: () => jobs.deleteFailed(),
      work: () => jobs.work(() => {}, end),
    },
  };
}
