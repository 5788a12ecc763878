/** Tests the entries of another process between the snapshot and the commit of a transaction. */
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { until } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import type { PeerScope } from './peer-worker.ts';
import { SharedDirectory } from './shared-directory.ts';

const store = new SharedDirectory();
const validation = store.suite('validated commits in a shared store');

/** Copies `x` from the source to the target, and blocks on `gate` in the first attempt. */
async function copy({ tango, blockOn, codeOf }: PeerScope, gate: string): Promise<string> {
  const [source, target] = [await tango.map('source'), await tango.map('target')];
  let runs = 0;
  const code = await codeOf(() =>
    tango.transactSync(() => {
      target.setSync('x', source.get('x'));
      if (runs++ === 0) blockOn(gate);
    }),
  );
  return code !== 'none' ? code : runs === 1 ? 'committed' : 'retried';
}

const set = async (tango: Tango, name: string, key: string) => (await tango.map(name)).set(key, 2);
const trim = async (tango: Tango) => tango.forget(await tango.checkpoint());

type Case = [title: string, event: (tango: Tango) => Promise<unknown>, outcome: string, x?: number];

const CASES: readonly Case[] = [
  ['changes another object', (tango) => set(tango, 'target', 'y'), 'committed', 1],
  ['changes another key', (tango) => set(tango, 'source', 'y'), 'committed', 1],
  ['changes the key', (tango) => set(tango, 'source', 'x'), 'retried', 2],
  ['writes a checkpoint', (tango) => tango.checkpoint(), 'retried', 1],
  [
    'changes the key and trims',
    (one) => set(one, 'source', 'x').then(() => trim(one)),
    'retried',
    2,
  ],
  ['renames the object', (tango) => tango.rename('source', 'renamed'), 'committed', 1],
  ['drops the object', (tango) => tango.drop('source'), 'ERR_DROPPED'],
];

for (const [title, event, expected, x] of CASES) {
  validation(`no update is lost if another process ${title}`, async () => {
    const [tango, peer] = await store.openBoth();
    const target = await tango.map('target');
    await (await tango.map('source')).set('x', 1);
    const gate = join(store.folder, 'gate');
    const outcome = peer.run(copy, gate);
    await until('the function has read the key', () => existsSync(gate));
    await event(tango);
    rmSync(gate);
    assert.equal([await outcome, target.get('x')], [expected, x]);
  });
}

validation.run();
