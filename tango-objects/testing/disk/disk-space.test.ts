/**
 * Measures the table of figures.md#disk-space, and checks the limit for backups without history:
 *
 *     DATA_MB=1,20,200 node dist/tango-objects/testing/disk/disk-space.test.js
 */
import { rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { onlyIf } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { open } from '../../tango.ts';

const test = suite('disk space');
const { DATA_MB = '' } = process.env;
const [BATCH, TEXT] = [1000, 'x'.repeat(970)];
const megabytesOf = (directory: string): number =>
  Math.round(statSync(join(directory, 'log')).size / 1e6);

onlyIf(DATA_MB !== '', test)('measures files under steady overwrites', async () => {
  for (const data of DATA_MB.split(',').map(Number)) {
    for (const historyBytes of [undefined, 0]) {
      const [directory, full, state] = Array.from({ length: 3 }, () => temporaryDirectory());
      const tango = await open({ directory, historyBytes });
      const map = await tango.map('records');
      let largest = 0;
      for (let batch = 0; batch < Math.max(500, 10 * data); batch++) {
        const first = (batch % data) * BATCH;
        await Promise.all(
          Array.from({ length: BATCH }, (_, i) => map.set(first + i, { batch, text: TEXT })),
        );
        largest = Math.max(largest, megabytesOf(directory));
      }
      await tango.backup(full);
      await tango.backup(state, { history: false });
      await tango.close();
      const [closed, backup, withoutHistory] = [directory, full, state].map(megabytesOf);
      console.log(JSON.stringify({ data, historyBytes, largest, closed, backup, withoutHistory }));
      assert.ok(withoutHistory < 15 + 1.2 * data);
      for (const path of [directory, full, state]) rmSync(path, { recursive: true });
    }
  }
});

test.run();
