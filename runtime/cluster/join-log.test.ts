import * as assert from 'uvu/assert';
import type { TangoError } from '../../common/tango-error.ts';
import type { OpenOptions } from '../options/open-options.ts';
import { FORMAT } from './etcd/log-keys.ts';
import { joinLog } from './join-log.ts';
import { EtcdAdmin } from './testing/etcd-admin.ts';
import { EtcdCluster, etcdSuite } from './testing/etcd-cluster.ts';

const test = etcdSuite('clustered log');

const SIZES = { entryBytesMax: 65_536, logBytes: Infinity, backpointers: 4 };
const OLD_DEFAULT = 268_435_456;
const DEFAULT_SIZES = { ...SIZES, storageUnits: 2 };

let cluster: EtcdCluster;
let admin: EtcdAdmin;

/** Joins the log under `prefix` and returns its effective sizes, or the error code. */
async function sizesWith(prefix: string, given: OpenOptions = {}): Promise<object | string> {
  const etcd = { endpoints: cluster.endpoints, prefix };
  try {
    const { options } = await joinLog({ ...given, etcd });
    const { entryBytesMax, logBytes, backpointers, storageUnits } = options;
    return { entryBytesMax, logBytes, backpointers, storageUnits };
  } catch (error) {
    return (error as TangoError).code;
  }
}

test.before(async () => {
  cluster = await EtcdCluster.start();
  admin = new EtcdAdmin({ endpoints: cluster.endpoints });
});
test.after(async () => {
  admin.close();
  await cluster.stop();
});

test('a new log stores its sizes, including the defaults', async () => {
  assert.equal(await sizesWith('new', { backpointers: 8 }), { ...DEFAULT_SIZES, backpointers: 8 });
  const meta = JSON.parse(await admin.value('new/meta'));
  assert.equal(meta, {
    format: FORMAT,
    ...SIZES,
    logBytes: OLD_DEFAULT,
    hasLimit: false,
    backpointers: 8,
    chains: 1,
  });
  const { logBytes } = DEFAULT_SIZES;
  assert.equal(await sizesWith('new', { logBytes }), { ...DEFAULT_SIZES, backpointers: 8 });
  assert.is(await sizesWith('new', { backpointers: 4 }), 'ERR_INVALID_ARGUMENT');
});

test('a log created without stored sizes uses the original defaults', async () => {
  await admin.put('unsaid/meta', '{"format":1}');
  await admin.put('unsaid/log/base', '{"revision":0,"position":0,"batches":0}');
  assert.equal(await sizesWith('unsaid'), DEFAULT_SIZES);
  assert.equal(await sizesWith('unsaid', DEFAULT_SIZES), DEFAULT_SIZES);
  assert.is(await sizesWith('unsaid', { entryBytesMax: 4096 }), 'ERR_INVALID_ARGUMENT');
});

test('a log of format 1 has a limit unless its logBytes is the old default', async () => {
  for (const [logBytes, limit] of [
    [OLD_DEFAULT, Infinity],
    [2 ** 26, 2 ** 26],
  ]) {
    const prefix = `old-${logBytes}`;
    await admin.put(`${prefix}/meta`, JSON.stringify({ format: 1, logBytes }));
    await admin.put(`${prefix}/log/base`, '{"revision":0,"position":0,"batches":0}');
    assert.equal(await sizesWith(prefix, { logBytes }), { ...DEFAULT_SIZES, logBytes });
    assert.equal(await sizesWith(prefix), { ...DEFAULT_SIZES, logBytes: limit });
  }
});

test('the old default is a limit when it is given for a new log', async () => {
  await sizesWith('chosen', { logBytes: OLD_DEFAULT });
  assert.equal(await sizesWith('chosen'), { ...DEFAULT_SIZES, logBytes: OLD_DEFAULT });
});

test('when processes raise the limit concurrently, the largest value wins', async () => {
  await sizesWith('race', { logBytes: 2 ** 20 });
  await Promise.all([22, 25, 21, 24, 23].map((bits) => sizesWith('race', { logBytes: 2 ** bits })));
  assert.equal(await sizesWith('race'), { ...DEFAULT_SIZES, logBytes: 2 ** 25 });
});

test('the log has the same capacity in each process, whatever its replica count', async () => {
  assert.equal(await sizesWith('wide', { storageUnits: 4 }), { ...DEFAULT_SIZES, storageUnits: 4 });
  assert.equal(await sizesWith('wide'), { ...DEFAULT_SIZES, storageUnits: 4 });
  assert.equal(await sizesWith('wide', { replicas: 1 }), DEFAULT_SIZES);
  assert.equal(await sizesWith('wide', { storageUnits: 6, replicas: 3 }), {
    ...DEFAULT_SIZES,
    storageUnits: 6,
  });
  assert.is(await sizesWith('wide', { storageUnits: 2 }), 'ERR_INVALID_ARGUMENT');
});

test.run();
