/** Tests the vacuum of filled stores. runtime/store/shrinking.test.ts crashes its steps. */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { TangoObject } from '../../runtime/objects/base/tango-object.ts';
import { errorOf } from '../../shared-memory/testing/fixtures.ts';
import type { Tango } from '../../tango-objects/tango.ts';
import { OpenedLogs } from '../../tango-objects/testing/support/opened-logs.ts';
import { vacuumStore } from './vacuum-store.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '20000';

const logs = new OpenedLogs({ logBytes: 16 * 2 ** 20, entryBytesMax: 64 * 1024 });
const test = logs.suite('vacuum');
const SECRET = 'SECRET';

const fileOf = (): Buffer => readFileSync(join(logs.directory, 'log'));
const numbers = (length: number): number[] => Array.from({ length }, (_, n) => n);

/** Stores SECRET in keys, values and property names, and then removes it again. */
async function fillAndDelete(tango: Tango): Promise<void> {
  const [map, inLog] = [await tango.map('map'), await tango.map('inLog', { values: 'log' })];
  const queue = await tango.queue('queue');
  await (await tango.list('list')).push(SECRET);
  await Promise.all(numbers(500).map((n) => map.set(n, { n, text: 'x'.repeat(100) })));
  await Promise.all(
    numbers(300).map((n) => map.set(`${SECRET}${n}`, { [SECRET]: SECRET.repeat(2000) })),
  );
  await Promise.all([inLog.set(1, SECRET), inLog.set(2, 'two'), queue.push(SECRET, 'next')]);
  await tango.checkpoint();
  await Promise.all(numbers(300).map((n) => map.delete(`${SECRET}${n}`)));
  await Promise.all([inLog.set(1, 'one'), queue.shift(), tango.drop('list')]);
}

async function checkData(): Promise<void> {
  await logs.close();
  const tango = await logs.openWithThreads({ directory: logs.directory });
  assert.is((await tango.map('map')).size, 500);
  assert.equal([...(await tango.map('inLog', { values: 'log' })).values()], ['one', 'two']);
  assert.equal([...(await tango.queue('queue')).values()], ['next']);
}

for (const processes of [false, true]) {
  test(`shrinks the file and erases deleted data beside a writer: processes=${processes}`, async () => {
    const tango = await logs.openWithThreads({ directory: logs.directory, processes });
    await fillAndDelete(tango);
    const before = fileOf();
    const counter = await (await logs.attach(tango)).map<number, number>('counter');
    let [isDone, count] = [false, 0];
    const writing = (async () => {
      while (!isDone) await counter.set(0, ++count);
    })();
    const result = await tango.vacuum().finally(() => (isDone = true));
    await writing;
    assert.equal(
      [result, before.includes(SECRET), fileOf().includes(SECRET)],
      [{ skipped: [] }, true, false],
    );
    assert.ok(fileOf().length < before.length / 2);
    assert.is((await tango.map('counter')).get(0), count);
    await checkData();
  });
}

test('the command vacuums a closed store, again and again', async () => {
  await fillAndDelete(await logs.openWithThreads({ directory: logs.directory }));
  await logs.close();
  const first = await vacuumStore(logs.directory);
  assert.equal([first.bytes, fileOf().includes(SECRET)], [fileOf().length, false]);
  assert.ok((await vacuumStore(logs.directory)).bytes <= first.bytes);
  await checkData();
});

class Last extends TangoObject<string> {
  static readonly typeName = 'last';
  value = '';
  protected apply(value: string): void {
    this.value = value;
  }
  protected checkpoint(): string {
    return this.value;
  }
  protected restore(value: string): void {
    this.value = value;
  }
  set(value: string): Promise<unknown> {
    return this.update(value);
  }
}

test('names an object whose class is unknown, and erases its values once the class is known', async () => {
  const { directory } = logs;
  const last = await (await logs.openWithThreads({ directory })).object(Last, 'last');
  for (const value of [SECRET, 'public']) await last.set(value);
  await logs.close();
  const { code, message } = await errorOf(vacuumStore(directory));
  assert.match(`${code} ${message}`, /^ERR_UNSUPPORTED .*"last".*--partial/);
  assert.equal((await vacuumStore(directory, true)).skipped, ['last']);
  const tango = await logs.openWithThreads({ directory });
  await tango.object(Last, 'last');
  assert.equal([await tango.vacuum(), fileOf().includes(SECRET)], [{ skipped: [] }, false]);
});

test('a close() during a vacuum loses nothing', async () => {
  const tango = await logs.openWithThreads({ directory: logs.directory });
  await fillAndDelete(tango);
  const ended = tango.vacuum().catch(({ code }) => assert.is(code, 'ERR_CLOSED'));
  await Promise.all([ended, tango.close()]);
  await checkData();
});

test.run();
