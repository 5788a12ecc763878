import assert from 'node:assert/strict';
import { suite } from 'uvu';
import { open, type TangoSortedMap } from '../index.ts';
import { TangoLevel } from './abstract-level.ts';
import { store as expressLimits } from './express-rate-limit.ts';
import { store as expressSessions } from './express-session.ts';
import { store as fastifyLimits } from './fastify-rate-limit.ts';
import { store as fastifySessions } from './fastify-session.ts';
import { store as cache } from './keyv.ts';

type Create = (map: TangoSortedMap, options?: { prefix: string }) => unknown;

const PREFIXED: Create[] = [expressLimits, fastifyLimits, expressSessions];
const level: Create = (map) => new TangoLevel(map);
const OVERLAP = { code: 'ERR_INVALID_ARGUMENT', message: /would use the same keys.* its own map/ };

const test = suite('key claims');

test('stores of one kind share a prefix, and no other stores overlap', async () => {
  await using tango = await open();
  const pairs = [
    ['', ''],
    ['a:', 'a:'],
    ['', 'a:'],
    ['a:b', 'a:'],
    ['a:', 'b:'],
  ];
  let maps = 0;
  for (const first of PREFIXED) {
    for (const second of PREFIXED) {
      for (const [one, other] of pairs) {
        const map = await tango.sortedMap(`map ${maps++}`);
        first(map, { prefix: one });
        const create = () => second(map, { prefix: other });
        if (other === 'b:' || (first === second && one === other)) create();
        else assert.throws(create, OVERLAP, `${one} and ${other}`);
      }
    }
  }
});

test('a store without a prefix has the whole map', async () => {
  await using tango = await open();
  for (const [i, whole] of [...PREFIXED, level].entries()) {
    const [first, second] = [await tango.sortedMap(`a${i}`), await tango.sortedMap(`b${i}`)];
    whole(first);
    assert.throws(() => cache(first), OVERLAP);
    cache(second);
    assert.throws(() => whole(second), OVERLAP);
    expressSessions(second, { prefix: 'session:' });
    fastifySessions(second, { prefix: 'session:' });
  }
});

test.run();
