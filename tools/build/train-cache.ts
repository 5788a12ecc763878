/**
 * Creates the code cache that is published with the bundle. V8 caches the functions that have run, so this
 * program does what most programs do first. Its argument is the path of the bundle's `load.js`.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { OpenOptions } from '../../runtime/options/open-options.ts';
import type { Tango } from '../../tango-objects/tango.ts';
import { COMPLETE } from './code-cache.ts';

const loaded: typeof import('./load-bundle.ts') = createRequire(import.meta.url)(process.argv[2]);
const { attach, open } = loaded.bundle.index;

const folder = mkdtempSync(join(tmpdir(), 'tangolog-build-'));
try {
  const tango = await open();
  await use(tango);
  await useAndClose(await attach(tango.handle));
  await tango.close();
  await createAndReopen({ directory: join(folder, 'own') });
  await createAndReopen({ directory: join(folder, 'shared'), processes: true });
  loaded.cached?.save(COMPLETE);
} finally {
  rmSync(folder, { recursive: true, force: true });
}

async function createAndReopen(options: OpenOptions): Promise<void> {
  await useAndClose(await open(options));
  await useAndClose(await open(options));
}

async function useAndClose(tango: Tango): Promise<void> {
  await use(tango);
  await tango.close();
}

async function use(tango: Tango): Promise<void> {
  const map = await tango.map<string, object>('map');
  const counter = await tango.counter('counter');
  const value = { text: 'text', number: 1.5, list: [1, true, null] };
  map.get('key');
  await Promise.all(Array.from({ length: 100 }, (_, i) => map.set(`key ${i}`, value)));
  await map.set('key', value);
  await map.update('key', (old) => ({ ...old }));
  await map.delete('key 0');
  await counter.add();
  await tango.transact(() => void map.set('key', { ...map.get('key') }));
  tango.transactSync(() => map.setSync('key', { ...map.get('key') }));
  map.setSync('key', value);
}
