/** `log.appendMany` with competing calls, reconfigurations, restarts and a full log, on every backend. */

import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { TangoError } from '../../common/tango-error.ts';
import { inLongRun, someOf } from '../../shared-memory/testing/amounts.ts';
import { errorOf, temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { within } from '../../shared-memory/testing/within.ts';
import { EtcdCluster, withEtcd } from '../cluster/testing/etcd-cluster.ts';
import { open } from '../open.ts';
import type { OpenOptions } from '../options/open-options.ts';
import type { Tango } from '../tango.ts';

const DEADLINE_MS = 30_000;
const faults = suite('appendMany with faults');
const folder = temporaryDirectory();
let etcd: EtcdCluster | undefined;

faults.after(async () => {
  await etcd?.stop();
});

function payloadsOf(name: string, count: number): Buffer[] {
  return Array.from({ length: count }, (_, i) => Buffer.from(`${name}${i}`.padEnd(200)));
}

async function using<T>(options: OpenOptions, body: (tango: Tango) => Promise<T>): Promise<T> {
  const tango = await open({ actorThreads: 1, ...options });
  try {
    return await within(DEADLINE_MS, 'the test', body(tango));
  } finally {
    await tango.close();
  }
}

/** Checks that the log holds the payloads called `name` exactly once each, in order, at `positions`. */
async function checkLog({ log }: Tango, name: string, positions: readonly number[]): Promise<void> {
  const found: string[] = [];
  for await (const { position, payload } of log.entries()) {
    const text = Buffer.from(payload).toString().trimEnd();
    if (text.startsWith(name)) found.push(`${text} at ${position}`);
  }
  assert.is(found.join('\n'), positions.map((at, i) => `${name}${i} at ${at}`).join('\n'));
}

const STORES: Record<string, (name: string) => Promise<OpenOptions>> = {
  disk: async (name) => ({ directory: join(folder, name) }),
  'disk, mailbox': async (name) => ({ directory: join(folder, name), link: 'mailbox' }),
  'shared store': async (name) => ({ directory: join(folder, name), processes: true }),
  etcd: async (prefix) => {
    etcd ??= await EtcdCluster.start();
    return { etcd: { endpoints: etcd.endpoints, prefix } };
  },
};

for (const [store, optionsOf] of someOf(Object.entries(STORES), 1)) {
  const test = store === 'etcd' ? withEtcd(faults) : faults;
  test(`competing calls survive close() and a restart: ${store}`, async () => {
    const options = await optionsOf(`restart ${store}`);
    const calls = await using(options, async ({ log }) => {
      const payloads = payloadsOf('a', 1500);
      const first = log.appendMany(payloads);
      for (const payload of payloads) payload.fill(0);
      return [
        first,
        log.appendManySync(payloadsOf('b', 1100)),
        log.appendMany(payloadsOf('c', 1500)),
      ];
    });
    const positions = await Promise.all(calls);
    assert.equal(
      positions.map(({ length }) => length),
      [1500, 1100, 1500],
    );
    await using(options, async (tango) => {
      for (const [i, name] of ['a', 'b', 'c'].entries()) await checkLog(tango, name, positions[i]);
    });
  });

  test(`a full log holds exactly the reported prefix: ${store}`, async () => {
    const options = {
      ...(await optionsOf(`full ${store}`)),
      logBytes: 2 ** 19,
      entryBytesMax: 4096,
    };
    await using(options, async (tango) => {
      const error = await errorOf(tango.log.appendMany(payloadsOf('a', 4000)));
      const { code, index, positions = [] } = error;
      assert.equal([code, index], ['ERR_LOG_FULL', positions.length]);
      assert.ok(positions.length > 0);
      assert.is(TangoError.from(structuredClone(error)).index, index);
      await checkLog(tango, 'a', positions);
    });
  });
}

for (const link of someOf(['direct', 'mailbox'] as const, 1)) {
  faults(`competing calls keep their order without a sequencer: ${link}`, () =>
    using({ link, sequencer: false }, async (tango) => {
      const calls = ['a', 'b'].map((name) => tango.log.appendMany(payloadsOf(name, 100)));
      await checkLog(tango, 'a', await calls[0]);
      await checkLog(tango, 'b', await calls[1]);
    }),
  );

  faults(`calls keep their order during reconfigurations: ${link}`, () =>
    using({ link, storageUnits: 2, replicas: 2, spareUnits: 3 }, async (tango) => {
      const changes = [{ sequencer: 'replace' }, { remove: 0 }, { add: 2 }] as const;
      for (const [i, change] of changes.entries()) {
        const name = `${i}:`;
        const appended = tango.log.appendMany(payloadsOf(name, 2500));
        await tango.log.reconfigure(change);
        await checkLog(tango, name, await appended);
      }
    }),
  );
}

withEtcd(inLongRun(faults))(
  'calls keep their order when two connections to etcd compete',
  async () => {
    const options = await STORES.etcd('competing');
    await using(options, (first) =>
      using(options, async (second) => {
        const [a, b] = await Promise.all([
          first.log.appendMany(payloadsOf('a', 2500)),
          second.log.appendMany(payloadsOf('b', 2500)),
        ]);
        await checkLog(first, 'a', a);
        await checkLog(second, 'b', b);
      }),
    );
  },
);

faults.run();
