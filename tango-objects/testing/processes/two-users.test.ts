/** Follows the manual's commands with which two users share a store. Only root can run it. */
import { execSync } from 'node:child_process';
import { chmodSync, readFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { Peer } from './peer.ts';
import { failureOf, SharedDirectory } from './shared-directory.ts';

const [ANN, BOB, STRANGER, SHOP] = [54321, 54322, 54323, 54320];
const PAGE = new URL('../../../../docs/reference/platforms.md', import.meta.url);

const shared = new SharedDirectory();
const test = shared.suite('two users of a store');
const rootTest = process.getuid?.() === 0 ? test : test.skip;

/** Starts a process of a user, whose primary group has the same number. */
async function processOf(user: number, groups: number[]): Promise<Peer> {
  const peer = shared.add(Peer.inProcess());
  const become = (_: unknown, id: number, others: number[]): void => {
    process.setgroups?.(others);
    process.setgid?.(id);
    process.setuid?.(id);
  };
  await peer.run(become, user, groups);
  return peer;
}

const add = (peer: Peer) => peer.run(async ({ tango }) => (await tango.counter('orders')).add());

rootTest('the members of a group share a store, which no other user can open', async () => {
  const [, commands] = /^## Permissions$.*?```sh\n(.*?)```/ms.exec(readFileSync(PAGE, 'utf8'))!;
  chmodSync(shared.folder, 0o777);
  const [ann, bob] = [await processOf(ANN, [SHOP]), await processOf(BOB, [SHOP])];
  const stranger = await processOf(STRANGER, []);
  await ann.open(shared.options());
  assert.is(await add(ann), 1);
  assert.match(await failureOf(bob.open(shared.options())), /permission denied/);

  const script = commands.replaceAll('sudo ', '').replaceAll('shop', `${SHOP}`);
  execSync(script.replaceAll(/\bdata\b/g, shared.directory));
  await bob.open(shared.options());
  assert.equal([await add(bob), await add(ann)], [2, 3]);
  // Now the second user creates the files beside `log`.
  for (const peer of [ann, bob]) await peer.closeLog();
  await bob.open(shared.options());
  await bob.run(({ tango }) => tango.vacuum());
  await ann.open(shared.options());
  assert.equal([await add(ann), await add(bob)], [4, 5]);
  assert.match(await failureOf(stranger.open(shared.options())), /permission denied/);
});

test.run();
