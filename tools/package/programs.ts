/**
 * The files of a sample user project, by name: minimal programs that exercise threads, a pool and the
 * types.
 */

const OPEN = 'await open({ logBytes: 1 << 20, entryBytesMax: 4096 })';

const RUN = `
async function main() {
  const tango = ${OPEN};
  const map = await tango.map('m');
  await map.set('key', 'one');
  const pool = tango.pool({ module: TASKS });
  console.log(map.get('key'), await pool.run('double', 21), map.constructor.name);
  await tango.close();
}
main();
`;

const TYPES = `
class Total extends TangoObject<number> {
  #total = 0;
  protected apply(by: number): number {
    return (this.#total += by);
  }
  protected checkpoint(): unknown {
    return this.#total;
  }
  protected restore(state: unknown): void {
    this.#total = state as number;
  }
  add(by: number): Promise<number> {
    return this.update(by);
  }
}

interface User {
  name: string;
  address?: { city: string };
  tags: string[];
  'a.b': number;
}

export async function fieldIndexes<V extends User>(tango: Tango): Promise<void> {
  await tango.map<string, V>('generic', { indexes: { name: 'name' } });
  await tango.map<string, User>('users', {
    indexes: {
      city: 'address.city',
      pair: ['name', '"a.b"'],
      tag: { each: 'tags', stored: false },
      lower: (user) => user.name.toLowerCase(),
      word: { each: (user) => user.name.split(' ') },
    },
  });
  // @ts-expect-error: a misspelled field
  await tango.map<string, User>('users', { indexes: { city: 'adress.city' } });
  // @ts-expect-error: a misspelled field of a compound index
  await tango.sortedMap<string, User>('users', { indexes: { pair: ['name', 'tag'] } });
  // @ts-expect-error: a misspelled field with each
  await tango.map<string, User>('users', { values: 'log', indexes: { tag: { each: 'tag' } } });
  // @ts-expect-error: a name with a dot needs quotes
  await tango.map<string, User>('users', { indexes: { dotted: { by: 'a.b' } } });
  await tango.map<string, User | { id: 1 } | null>('union', { indexes: { a: 'id', b: 'name' } });
  await tango.map<string, Record<string, number>>('record', { indexes: { a: 'x.y' } });
  await tango.map<string, any>('any', { indexes: { a: 'x.y' } });
  // @ts-expect-error: not an index
  await tango.map<any, any>('any', { indexes: { a: 42 } });
  const untyped = await tango.map('untyped', { indexes: { city: 'address.city' } });
  await untyped.set(1, 2);
  await tango.dropIndex(untyped, 'town');
  await tango.dropIndex(await tango.sortedMap<string, User>('sorted'), 'town');
  // @ts-expect-error: an index that was not declared
  untyped.find('town', 'Rome');
}

export async function functionIndexes(tango: Tango, options: MapOptions<string, User, 'a'>) {
  const user: User = (await tango.map('users', options)).find('a', 1)[0][1];
  const index: IndexDefinition<string, User> = options.indexes!.a;
  if (typeof index === 'function') return index(user, 'key');
  return 'by' in index ? index.by(user, 'key') : index.each(user, 'key');
}

type Derived = Parameters<Tango['map']>[1] | Parameters<Tango['sortedMap']>[1];
export const derived: Derived = { indexes: { city: 'city', key: (_value, key) => key } };

export async function main(): Promise<number | undefined> {
  const tango: Tango = await open();
  const handle: TangoHandle = tango.handle;
  const map: TangoMap<string, number> = await tango.map<string, number>('m');
  const total: Total = await tango.object(Total, 'total');
  // @ts-expect-error: a value of another type
  await map.set('key', 'text');
  const indexes = { even: (value: number) => value % 2 === 0 };
  const numbers = await tango.map('numbers', { indexes });
  const unknownYet: string = handle.registrar.path;
  console.log(numbers.find('even', true), numbers.find(unknownYet, true), map.find(unknownYet, 1));
  // @ts-expect-error: an index that was not declared
  numbers.find('odd', true);
  for await (const { updates } of tango.changes<MapChange<string, number>>()) {
    for (const { operation } of updates) if ('value' in operation) return operation.value;
  }
  try {
    await (await attach(handle)).close();
  } catch (error) {
    if (error instanceof TangoError) console.log(error.code, await total.add(2));
  }
  return map.get('key');
}
`;

const NAMES =
  'attach, type IndexDefinition, type MapChange, type MapOptions, open, ' +
  'type Tango, TangoError, type TangoHandle, type TangoMap, TangoObject';

export const PROGRAMS: Readonly<Record<string, string>> = {
  'tasks.mjs': 'export const double = (_tango, n) => 2 * n;\n',
  'run.mjs': `import { open } from 'tangolog';
const TASKS = new URL('./tasks.mjs', import.meta.url);${RUN}`,
  'run.cjs': `const { open } = require('tangolog');
const TASKS = require.resolve('./tasks.mjs');${RUN}`,
  'workload.mts': `import { defineWorkload } from 'tangolog/bench';
export default defineWorkload({
  knobs: { keys: 10, order: ['up', 'down'] },
  setUp: ({ knobs }) => ({ last: knobs.keys + knobs.clients }),
  client: ({ data, knobs, tango }) => () => {
    // @ts-expect-error: a word that the knob does not have
    if (knobs.order === 'left') return;
    return tango.log.read(data.last);
  },
});
`,
  'adapters.cts': `import { createCache } from 'cache-manager';
import { Keyv } from 'keyv';
import { open } from 'tangolog';
import { createKeyv } from 'tangolog/cache-manager';
import { store } from 'tangolog/keyv';
export async function main() {
  const map = await (await open()).sortedMap('cache');
  // @ts-expect-error: a misspelled option
  createKeyv(map, { namespce: 'a' });
  return createCache({ stores: [createKeyv(map, { namespace: 'a', ttl: 5 }), new Keyv(store(map))] });
}
`,
  'types.mts': `import { ${NAMES} } from 'tangolog';\n${TYPES}`,
  'types.cts': `import { ${NAMES} } from 'tangolog';\n${TYPES}`,
};
