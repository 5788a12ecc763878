/**
 * The library must not hang under the fake timers of test frameworks, whether their clock is frozen or
 * jumps.
 */
import { mock } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { install } from '@sinonjs/fake-timers';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { within } from '../../../shared-memory/testing/within.ts';
import type { TangoMap } from '../../map/tango-map.ts';
import type { Tango } from '../../tango.ts';
import { LINKS, OpenedLogs } from '../support/opened-logs.ts';

const DEADLINE_MS = 60_000;
const HOUR_MS = 3_600_000;

interface Fakes {
  /** Advances the fake clock by `ms`. */
  tick(ms: number): void;
  remove(): void;
}

const FRAMEWORKS: Record<string, () => Fakes> = {
  'node:test': () => {
    mock.timers.enable();
    return { tick: (ms) => mock.timers.tick(ms), remove: () => mock.timers.reset() };
  },
  // The library behind vitest and jest. They do not fake `nextTick()`, without which Node cannot open
  // sockets.
  '@sinonjs/fake-timers': () => {
    const clock = install({ toNotFake: ['nextTick'] });
    return { tick: (ms) => void clock.tick(ms), remove: () => clock.uninstall() };
  },
};

const fakeTimers = suite('fake timers');

for (const [name, fake] of Object.entries(FRAMEWORKS)) {
  for (const link of LINKS) {
    fakeTimers(`nothing hangs under the fake timers of ${name}: ${link}`, async () => {
      const logs = new OpenedLogs({ logBytes: 4 << 20, link, sessionTimeoutMs: 5000 });
      const fakes = fake();
      try {
        await within(DEADLINE_MS, 'all of it', useAll(logs, fakes));
        await within(DEADLINE_MS, 'close()', logs.close());
      } finally {
        fakes.remove();
      }
    });
  }
}

const AWAITED_CALLS: Record<
  string,
  (tango: Tango, map: TangoMap<string, number>) => Promise<unknown>
> = {
  'log.append()': (tango) => tango.log.append(Uint8Array.of(1)),
  'set()': (_, map) => map.set('a', 1),
  'transact()': (tango, map) => tango.transact(() => map.setSync('a', (map.get('a') ?? 0) + 1)),
};
/** A loop that shares its ticks must yield long before it has made this many calls. */
const CALLS_MAX = 50_000;
const TICKS = 20;

const CLOCKS: typeof FRAMEWORKS = {
  'real timers': () => ({ tick() {}, remove() {} }),
  ...FRAMEWORKS,
  'a fake nextTick()': () => {
    const clock = install();
    return { tick: (ms) => void clock.tick(ms), remove: () => clock.uninstall() };
  },
};

for (const [name, fake] of Object.entries(CLOCKS)) {
  fakeTimers(`a loop of awaited calls on the mailbox link lets timers run: ${name}`, async () => {
    const logs = new OpenedLogs({ link: 'mailbox' });
    const tango = await logs.open();
    const map = await tango.map<string, number>('m');
    let ticks = 0;
    const timer = setInterval(() => ticks++, 1);
    const fakes = fake();
    try {
      for (const [what, call] of Object.entries(AWAITED_CALLS)) {
        let [calls, seen] = [0, ticks];
        for (const end = ticks + TICKS; ticks < end; calls++) {
          if (ticks > seen) [calls, seen] = [0, ticks];
          assert.ok(calls < CALLS_MAX, `${what} yields to the event loop`);
          await call(tango, map);
        }
      }
    } finally {
      fakes.remove();
      clearInterval(timer);
      await logs.close();
    }
  });
}

async function useAll(logs: OpenedLogs, { tick }: Fakes): Promise<void> {
  const tango = await logs.open();
  const other = await logs.attach(tango);
  const map = await tango.map<string, number>('m');
  const otherMap = await other.map<string, number>('m');
  const lock = await tango.lock('l');
  const hold = await lock.acquire();

  const changes = tango.changes()[Symbol.asyncIterator]();
  const next = changes.next();
  const found = tango.until(() => map.get('a'));
  const taken = (await tango.queue<string>('q')).take();
  tick(HOUR_MS);
  await otherMap.set('a', 1);
  await (await other.queue<string>('q')).push('job');
  assert.is(await found, 1);
  assert.is(await taken, 'job');
  assert.equal((await next).value?.updates[0].operation, { set: 'a', value: 1 });

  for (let i = 0; i < 600; i++) await map.set('b', i);
  await tango.transact(() => map.setSync('c', 3));
  await tango.sync();
  tick(HOUR_MS);
  assert.ok(hold.isHeld, 'a clock jump does not end a session');
  await hold.release();

  const pool = tango.pool<typeof import('../pool/pool-tasks.ts')>({
    module: new URL('../pool/pool-tasks.js', import.meta.url),
    maxThreads: 1,
  });
  assert.is(await pool.run('same', 4), 4);
  await pool.close();
}

fakeTimers('a stored date is deeply equal to a date of the fake clock', async () => {
  const logs = new OpenedLogs();
  const map = await (await logs.open()).map('dates');
  const clock = install({ toFake: ['Date'] });
  try {
    await map.set(1, new Date(5));
    assert.ok(isDeepStrictEqual(map.get(1), new Date(5)));
  } finally {
    clock.uninstall();
    await logs.close();
  }
});

fakeTimers.run();
