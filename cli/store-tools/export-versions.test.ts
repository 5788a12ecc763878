/** An export and its import retain the version of a custom object. */
import { rmSync } from 'node:fs';
import { Readable } from 'node:stream';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { TangoObject } from '../../runtime/objects/base/tango-object.ts';
import { codeOf, temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { OpenedLogs } from '../../tango-objects/testing/support/opened-logs.ts';
import { importStore } from './import-store.ts';

class Note extends TangoObject {
  static readonly typeName = 'note';
  static readonly version: number = 1;
  restored: number | undefined;
  protected apply(): void {}
  protected checkpoint(): void {}
  protected restore(_state: unknown, version: number): void {
    this.restored = version;
  }
}

class Note2 extends Note {
  static override readonly version = 2;
}

const exported = suite('exported versions');

exported('an import retains the version of a state and of later changes', async () => {
  const logs = new OpenedLogs({ actorThreads: 1 });
  const directory = temporaryDirectory();
  try {
    const source = await logs.open();
    await source.object(Note2, 'state');
    await source.checkpoint();
    await source.object(Note2, 'changes');
    const lines: Buffer[] = [];
    for await (const line of source.export()) lines.push(Buffer.from(`${line.trimEnd()}\n`));
    await importStore(directory, Readable.from(lines));
    const tango = await logs.openWithThreads({ directory });
    for (const name of ['state', 'changes']) {
      assert.is(await codeOf(() => tango.object(Note, name)), 'ERR_OLD_VERSION');
    }
    assert.is((await tango.object(Note2, 'state')).restored, 2);
  } finally {
    await logs.close();
    rmSync(directory, { recursive: true });
  }
});

exported.run();
