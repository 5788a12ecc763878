/** Many objects with few changes each must cost nothing while they are idle. */
import * as assert from 'uvu/assert';
import { IS_LONG } from '../../../shared-memory/testing/amounts.ts';
import { idlePolls } from '../support/call-counts.ts';
import { LINKS, OpenedLogs } from '../support/opened-logs.ts';

const COUNT = IS_LONG ? 1000 : 200;
const logs = new OpenedLogs({ logBytes: 16 * 2 ** 20, compaction: false });
const many = logs.suite('many objects');

for (const link of LINKS) {
  many(`idle objects do no work and are read without messages: ${link}`, async () => {
    const tango = await logs.open({ link });
    const names = Array.from({ length: COUNT }, (_, i) => `c${i}`);
    const counters = await Promise.all(names.map((name) => tango.counter(name)));
    await Promise.all(counters.map((one, i) => one.add(i)));
    const other = await logs.attach(tango);
    const same = await Promise.all(names.map((name) => other.counter(name)));
    assert.equal(
      same.map(({ value }) => value),
      names.map((_, i) => i),
    );
    const counted = (): string => JSON.stringify([tango, other].map((one) => one.stats().thread));
    const before = counted();
    await Promise.all([idlePolls(tango, 2), idlePolls(other, 2)]);
    for (const { value } of same) assert.type(value, 'number');
    assert.is(counted(), before, 'no message, no sleep, no entry fetched');
    // The checkpoint contains all objects, and a thread that opens one object reads only that object.
    await tango.forget(await tango.checkpoint());
    const third = await logs.attach(tango);
    assert.is((await third.counter('c77')).value, 77);
    assert.is(await counters[77].add(1), 78);
    assert.is(same[77].value, 78);
  });
}

many.run();
