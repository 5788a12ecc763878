/** Fails if a built-in object type is only partly registered. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import * as library from '../../index.ts';
import { type ObjectType, typeNameOf } from '../../runtime/objects/base/object-type.ts';
import { BUILT_IN_CLASSES, BUILT_IN_TYPES } from '../../tango-objects/built-in-types.ts';
import { OpenedLogs } from '../../tango-objects/testing/support/opened-logs.ts';

const builtIn = suite('built-in types');
const logs = new OpenedLogs({ link: 'direct' });

builtIn.after.each(() => logs.close());

const EXPORTED_TYPES = Object.values<unknown>(library).filter(
  (value): value is ObjectType<unknown> => typeof value === 'function' && 'typeName' in value,
);
/** The types that are stored as objects of their own. Locks are parts of one shared object instead. */
const STANDALONE_NAMES = EXPORTED_TYPES.filter(({ keeper }) => !keeper).map(typeNameOf);

builtIn('every exported object class has exactly one descriptor', () => {
  const expected = EXPORTED_TYPES.map((type) => typeNameOf(type.keeper ?? type));
  assert.equal(BUILT_IN_CLASSES.map(typeNameOf).sort(), expected.sort());
});

builtIn('every type that is stored as an object of its own has a line format', () => {
  const exportable = BUILT_IN_TYPES.filter(({ lines }) => lines !== undefined);
  assert.equal(exportable.map(({ type }) => type.typeName).sort(), STANDALONE_NAMES.toSorted());
});

builtIn('Tango and TangoSnapshot have a method that opens each type', () => {
  // A log map is opened by map(), with an option.
  for (const name of EXPORTED_TYPES.map(typeNameOf).filter((name) => name !== 'log-map')) {
    const method = name.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase());
    for (const { prototype, name: owner } of [library.Tango, library.TangoSnapshot]) {
      assert.type(Reflect.get(prototype, method), 'function', `${owner}.${method} is missing`);
    }
  }
});

builtIn('objects() counts the elements of every type that is a collection', async () => {
  const tango = await logs.open();
  const types = BUILT_IN_TYPES.filter(({ type }) => STANDALONE_NAMES.includes(type.typeName));
  for (const { type, lines } of types) await tango.object(type, type.typeName, lines?.options);
  const infos = await tango.objects();
  assert.is(infos.length, STANDALONE_NAMES.length);
  const uncounted = infos.filter(({ elements }) => elements === undefined);
  assert.equal(
    uncounted.map((info) => info.class),
    ['register', 'counter'],
  );
});

builtIn.run();
