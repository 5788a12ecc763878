/** Tests when the adapters' writes take effect: within the event-loop tick, at close(), and on disk. */
import assert from 'node:assert/strict';
import { suite } from 'uvu';
import { open } from '../../index.ts';
import { IS_LONG, someOf } from '../../shared-memory/testing/amounts.ts';
import { TangoLevel } from '../abstract-level.ts';
import { store as limitStore } from '../express-rate-limit.ts';
import { HOUR_MS, work } from './contract.ts';
import { PLACES, secondClient } from './places.ts';
import { promisifiedStore, sessionOf } from './session-cases.ts';

const writes = suite('the writes of adapters');
const ON_DISK = PLACES.filter(({ name }) => name.endsWith('on disk'));

for (const place of IS_LONG ? PLACES : ON_DISK) {
  writes(`other threads see a session as soon as the store is called: ${place.name}`, async () => {
    const options = place.options();
    await using tango = await open(options);
    await using other = await secondClient(tango, options);
    const [sessions, seen] = [
      promisifiedStore(await tango.map('sessions')),
      await other.map('sessions'),
    ];
    await sessions.get('a');
    // After this much work in one tick, the library defers plain changes to the next tick.
    work(5);
    const calls = [sessions.set('a', sessionOf('ann'))];
    assert.equal(seen.has('a'), true);
    calls.push(sessions.touch('a', sessionOf('ann', HOUR_MS)));
    assert.ok(seen.expiresAt('a')! <= Date.now() + HOUR_MS);
    const loaded = Object.assign((await sessions.get('a'))!, { user: 'bob' });
    work(5);
    calls.push(sessions.set('a', loaded));
    assert.match(String(seen.get('a')), /bob/);
    calls.push(sessions.destroy('a'));
    assert.equal(seen.has('a'), false);
    await Promise.all(calls);
  });
}

for (const place of someOf(ON_DISK, 1)) {
  writes(`close() completes the writes that were called before it: ${place.name}`, async () => {
    const options = place.options();
    const tango = await open(options);
    const hits = limitStore(await tango.map('hits'));
    const sessions = promisifiedStore(await tango.map('sessions'));
    await sessions.set('old', sessionOf('ann'));
    await Promise.all([
      ...[hits.increment('a'), hits.increment('a'), hits.decrement('a')],
      ...[sessions.set('new', sessionOf('bob')), sessions.destroy('old')],
      tango.close(),
    ]);
    await assert.rejects(hits.increment('a'), { code: 'ERR_CLOSED' });
    await assert.rejects(sessions.set('late', sessionOf('cy')), { code: 'ERR_CLOSED' });
    await using again = await open(options);
    assert.equal((await again.map('hits')).get('a'), 1);
    assert.deepEqual([...(await again.map('sessions')).keys()], ['new']);
  });

  writes(`level: sync flushes a map with durability 'later': ${place.name}`, async () => {
    const options = place.options();
    await using tango = await open(options);
    const database = new TangoLevel(await tango.sortedMap('level', { durability: 'later' }));
    const sync = { sync: true } as object;
    for (const write of [
      () => database.put('a', '1', sync),
      () => database.del('a', sync),
      () => database.batch([{ type: 'put', key: 'b', value: '2' }], sync),
      () => database.batch().put('c', '3').write(sync),
      () => database.sublevel('sub').put('d', '4', sync),
      () => database.clear({ lt: 'c', ...sync }),
      () => database.clear({ snapshot: database.snapshot(), ...sync }),
    ]) {
      await database.put('not synced', '0');
      await write();
      assert.equal(tango.stats().disk?.behind, 0, String(write));
    }
    assert.equal(database.supports.permanence, true);
  });
}

writes('level: a database in memory does not claim permanence', async () => {
  await using tango = await open();
  assert.equal(new TangoLevel(await tango.sortedMap('level')).supports.permanence, false);
});

writes.run();
