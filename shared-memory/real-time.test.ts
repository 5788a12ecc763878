/** Checks that the real timers and clocks are used, whether fakes are installed before or after loading. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { extname } from 'node:path';
import { install } from '@sinonjs/fake-timers';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import * as loadedBefore from './real-time.ts';
import { within } from './testing/within.ts';

const DEADLINE_MS = 20_000;

/** A copy of the module, loaded now. */
async function loadedNow(): Promise<typeof loadedBefore> {
  const url = new URL(`./real-time${extname(import.meta.filename)}`, import.meta.url);
  return import(`${url.href}?loaded=${Math.random()}`);
}

const realTime = suite('real time');

for (const when of ['before', 'after'] as const) {
  realTime(`uses real time if fakes are installed ${when} it is loaded`, async () => {
    const clock = install();
    try {
      const real = when === 'after' ? loadedBefore : await loadedNow();
      await check(real);
    } finally {
      clock.uninstall();
    }
  });
}

realTime(
  'afterMicrotasks() needs no tick, and leaves the async context of its caller',
  async () => {
    const store = new AsyncLocalStorage<string>();
    const seen: unknown[] = [];
    const tick = new Promise((done) => setImmediate(() => done(seen.push('tick'))));
    store.run('caller', () => loadedBefore.afterMicrotasks(() => seen.push(store.getStore())));
    await tick;
    store.disable();
    assert.equal(seen, [undefined, 'tick']);
  },
);

async function check(real: typeof loadedBefore): Promise<void> {
  const began = real.performance.now();
  await within(DEADLINE_MS, 'setTimeout', new Promise((done) => real.setTimeout(done, 5)));
  assert.ok(real.performance.now() > began, 'the clock advances');
  await within(DEADLINE_MS, 'setImmediate', new Promise((done) => real.setImmediate(done)));
  await within(DEADLINE_MS, 'queueMicrotask', new Promise((done) => real.queueMicrotask(done)));
  const order: string[] = [];
  const after = new Promise<void>((done) =>
    real.afterMicrotasks(() => done(void order.push('after'))),
  );
  for (let i = 0; i < 10; i++) await undefined;
  order.push('microtasks');
  await within(DEADLINE_MS, 'afterMicrotasks', after);
  assert.equal(order, ['microtasks', 'after']);
  const never = new AbortController();
  await within(DEADLINE_MS, 'unrefDelay', real.unrefDelay(1, never.signal));
  const ended = real.unrefDelay(1_000_000, never.signal);
  never.abort();
  await within(DEADLINE_MS, 'an aborted delay', ended);

  let ticks = 0;
  let cleared = false;
  await new Promise<void>((resolve) => {
    const interval = real.setInterval(() => {
      if (++ticks < 3) return;
      real.clearInterval(interval);
      resolve();
    }, 1);
    interval.unref().ref();
    const timer = real.setTimeout(() => {
      cleared = true;
    }, 2);
    real.clearTimeout(timer);
    // ref() must not revive a cleared timer.
    timer.ref();
  });
  await new Promise((done) => real.setTimeout(done, 10));
  assert.is(ticks, 3);
  assert.not(cleared);
}

realTime.run();
