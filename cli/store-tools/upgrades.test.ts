/** Tests that the store tools preserve renames and the progress of upgrades, and list no internal object. */

import { Readable } from 'node:stream';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { codeOf } from '../../shared-memory/testing/fixtures.ts';
import { LogLocations } from '../../tango-objects/testing/contract/places.ts';
import { inStore } from '../../tango-objects/testing/support/any-store.ts';
import { numbered } from '../../tango-objects/testing/support/numbered-steps.ts';
import { exportStore } from './export-store.ts';
import { importStore } from './import-store.ts';
import { describeStore, inspectStore } from './inspect-store.ts';

const test = suite('store tools and upgrades');
const places = new LogLocations();
test.after(() => places.close());

test('export and import preserve a rename and an interrupted step', async () => {
  const [source, copy] = [places.newDirectory(), places.newDirectory()];
  let runningExport = '';
  await inStore(source, async (tango) => {
    await (await tango.counter('old')).add(7);
    const steps = [() => tango.rename('old', 'new'), () => Promise.reject(new Error())];
    await tango.upgrade(numbered(steps)).catch(() => {});
    for await (const line of tango.export()) runningExport += line;
  });
  let text = '';
  const exported = await exportStore(source, async (lines) => {
    text += lines;
  });
  assert.is(text, runningExport);
  const imported = await importStore(copy, Readable.from([Buffer.from(text)]));
  assert.equal([exported.objects, imported.objects], [1, 1]);
  const report = await inspectStore(copy);
  assert.equal(
    Array.from(report.objects, ({ name }) => name),
    ['new'],
  );
  assert.match(describeStore(report), '1 step completed, step 2 begun');
  await inStore(copy, async (tango) => {
    const counter = await tango.counter('new');
    assert.is(await codeOf(() => tango.upgrade({ step1: () => {} })), 'ERR_OLD_VERSION');
    await tango.upgrade({ step1: () => counter.add(100), step2: () => counter.add(1) });
    assert.is(counter.value, 8);
  });
});

test.run();
