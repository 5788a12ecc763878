/**
 * Injects failures and process deaths while a log migrates to a cluster. Afterwards exactly one of the two
 * logs must be active, and it must contain everything that was acknowledged.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import { TangoError } from '../../../common/tango-error.ts';
import { type Break, BreakingProxy } from '../../../runtime/cluster/testing/breaking-proxy.ts';
import { EtcdAdmin } from '../../../runtime/cluster/testing/etcd-admin.ts';
import { EtcdCluster, etcdSuite } from '../../../runtime/cluster/testing/etcd-cluster.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { codeOf, temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import { open, type Tango } from '../../tango.ts';

const SMALL: OpenOptions = { logBytes: 4 * 2 ** 20, actorThreads: 1 };
const WAIT_MS = 60_000;
/** Longer than the timeout of an etcd call, so that the call fails. */
const OUTAGE_MS = 1000;
const TIMEOUT_MS = 600;

/** The etcd requests of a migration in order, each with a string that occurs only in that request. */
const STEPS = {
  'the copy begins': '/copy',
  'entries are copied': '/log/0.1.',
  'the copy becomes the log': '"format"',
  'the log is opened there': '/lives',
};
const [, , LAST_STEP, OPENING] = Object.values(STEPS);

const moves = etcdSuite('moves to a cluster, under faults');

let etcd: EtcdCluster;
let admin: EtcdAdmin;
let folder: string;
let cases = 0;

class Fixture {
  readonly prefix = `move${++cases}`;
  readonly directory = join(folder, this.prefix);
  readonly link: BreakingProxy;

  private constructor(link: BreakingProxy) {
    this.link = link;
  }

  static async begin(...breaks: Break[]): Promise<Fixture> {
    return new Fixture(await BreakingProxy.to(etcd.endpoints[0], breaks));
  }

  get etcd() {
    return { endpoints: etcd.endpoints, prefix: this.prefix };
  }

  get overLink() {
    return { ...this.etcd, endpoints: [this.link.url], timeoutMs: TIMEOUT_MS };
  }

  async isInCluster(): Promise<boolean> {
    return (await admin.keys(`${this.prefix}/`)).includes(`${this.prefix}/meta`);
  }

  /** Checks that the last acknowledged `value` survived, and completes the migration to the cluster. */
  async check(value: number): Promise<void> {
    let last = value;
    const isInCluster = await this.isInCluster();
    const code = await codeOf(async () => {
      const own = await open({ ...SMALL, directory: this.directory });
      last = await increment(own, last);
      await own.close();
    });
    if (isInCluster) assert.is(code, 'ERR_UNSUPPORTED', 'the store is not in charge');
    const moved = await open({ ...SMALL, directory: this.directory, etcd: this.etcd });
    await increment(moved, last);
    assert.is(await codeOf(() => open({ directory: this.directory })), 'ERR_UNSUPPORTED');
    await moved.close();
    await this.link.close();
  }
}

async function increment(tango: Tango, last: number): Promise<number> {
  const map = await tango.map<string, number>('m');
  assert.is(map.get('x') ?? 0, last);
  await map.set('x', last + 1);
  return last + 1;
}

function test(name: string, body: () => Promise<void>): void {
  moves(name, () => within(WAIT_MS, name, body()));
}

moves.before(async () => {
  etcd = await EtcdCluster.start();
  admin = new EtcdAdmin({ endpoints: etcd.endpoints });
  folder = temporaryDirectory();
});
moves.after(async () => {
  admin.close();
  await etcd.stop();
});

for (const [step, at] of Object.entries(STEPS)) {
  for (const arrives of [false, true]) {
    const when = `${arrives ? 'after' : 'before'}: ${step}`;
    // A short run tests only the moment at which the cluster's log becomes active.
    const define = at === LAST_STEP && arrives ? test : inLongRun(test);

    define(`survives a process death ${when}`, async () => {
      const fixture = await Fixture.begin({ at, arrives });
      const broken = fixture.link.broken();
      const options = { ...SMALL, directory: fixture.directory };
      // With a short timeout, the process could give up on a busy machine before it reaches the step.
      const patient = { ...fixture.overLink, timeoutMs: WAIT_MS };
      const program = `
        import { open } from ${JSON.stringify(new URL('../../tango.js', import.meta.url))};
        const own = await open(${JSON.stringify(options)});
        await (await own.map('m')).set('x', 1);
        await own.migrate({ etcd: ${JSON.stringify(patient)} });
      `;
      const child = spawn(process.execPath, ['--input-type=module', '-e', program], {
        stdio: 'ignore',
      });
      await broken;
      const ended = once(child, 'exit');
      child.kill('SIGKILL');
      await ended;
      await fixture.check(1);
    });

    inLongRun(test)(`survives an etcd outage ${when}`, async () => {
      const fixture = await Fixture.begin({ at, arrives });
      await moveOver(fixture);
    });
  }
}

inLongRun(test)('survives a second etcd outage after the copy was rolled back', async () => {
  const fixture = await Fixture.begin(
    { at: LAST_STEP, arrives: false },
    // The end key of the prefix's range, which identifies the request for all its keys.
    { at: `move${cases + 1}0`, arrives: true },
  );
  await moveOver(fixture, 2);
});

/** Migrates a running log over a link that is repaired after each break. */
async function moveOver(fixture: Fixture, breaks = 1): Promise<void> {
  const own = await open({ ...SMALL, directory: fixture.directory });
  let last = await increment(own, 0);
  const mending = (async () => {
    for (let i = 0; i < breaks; i++) {
      await fixture.link.broken();
      await delay(OUTAGE_MS);
      fixture.link.restore();
    }
  })();
  let moved: Tango | undefined;
  const code = await codeOf(async () => {
    moved = await own.migrate({ etcd: fixture.overLink });
  });
  await mending;
  const hasMoved = moved !== undefined || code === 'ERR_CLOSED';
  assert.is(await fixture.isInCluster(), hasMoved, code);
  if (hasMoved) assert.is(await codeOf(() => own.map('m')), 'ERR_CLOSED');
  else last = await increment(own, last);
  if (moved !== undefined) last = await increment(moved, last);
  await Promise.all([own.close(), moved?.close()]);
  await fixture.check(last);
}

inLongRun(test)(
  'can be closed while etcd does not answer the last step of a migration',
  async () => {
    const fixture = await Fixture.begin({ at: LAST_STEP, arrives: false });
    const own = await open({ ...SMALL, directory: fixture.directory });
    const last = await increment(own, 0);
    const broken = fixture.link.broken();
    const code = codeOf(() => own.migrate({ etcd: fixture.overLink }));
    await broken;
    await own.close();
    // Only the cluster knows whether the migration completed.
    assert.is(await codeOf(() => open({ directory: fixture.directory })), 'ERR_UNSUPPORTED');
    assert.is(await code, 'ERR_CLOSED');
    await fixture.check(last);
  },
);

inLongRun(test)('the migrating thread never blocks', async () => {
  const fixture = await Fixture.begin({ at: LAST_STEP, arrives: true });
  const own = await open({ ...SMALL, directory: fixture.directory });
  const map = await own.map<string, number>('m');
  await map.set('x', 1);
  const broken = fixture.link.broken();
  const moving = own.migrate({ etcd: fixture.overLink });
  await broken;
  assert.throws(() => map.setSync('x', 2), /this thread is blocked while it migrates the log/);
  const change = codeOf(() => map.set('x', 3));
  assert.is(map.get('x'), 1);
  fixture.link.restore();
  const moved = await moving;
  // If the read had waited for this change, the change would have settled before the migration finished.
  assert.is(await change, 'ERR_CLOSED');
  await moved.close();
  await fixture.check(1);
});

inLongRun(test)(
  'reports that the log has moved if it then cannot be opened in the cluster',
  async () => {
    const fixture = await Fixture.begin({ at: OPENING, arrives: false });
    const own = await open({ ...SMALL, directory: fixture.directory });
    const error = await own.migrate({ etcd: fixture.overLink }).catch((one) => one);
    assert.is(error.code, 'ERR_CLOSED');
    assert.match(error.message, /the log has moved.*open it with `etcd`/);
    assert.is(error.outcome, 'applied');
    assert.instance(error.cause, TangoError);
    await fixture.check(0);
  },
);

moves.run();
