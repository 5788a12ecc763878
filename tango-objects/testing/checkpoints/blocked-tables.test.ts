/** A thread that never yields must release the tables that it has replaced (protocol.md#tables). */
import * as assert from 'uvu/assert';
import type { Procedure } from '../../../runtime/log/procedure.ts';
import { sharedMemoryOf } from '../../../runtime/objects/playback/table-loader.ts';
import { collectGarbage } from '../support/heap-bytes.ts';
import { OpenedLogs, viewsOf } from '../support/opened-logs.ts';

/** glibc may keep a freed block of up to 32 MiB resident, so the tables are larger. */
const [TABLES, TABLE_BYTES] = [8, 33 * 2 ** 20];
const FURTHER_TABLES_MAX = 200;

const logs = new OpenedLogs({ logBytes: 2 ** 22, link: 'direct' });
const blocked = logs.suite('tables of a blocked thread');

for (const source of ['the owner', 'the registries']) {
  blocked(`releases old tables that come from ${source}`, async () => {
    const owner = await logs.openWithThreads();
    const { client, host } = viewsOf(source === 'the owner' ? owner : await logs.attach(owner));
    let position = 0;
    const request = () => {
      const steps = sharedMemoryOf(client, { object: 0, position, bytes: TABLE_BYTES });
      return host.runSync(steps as Procedure<SharedArrayBuffer>);
    };
    request();
    const rssMax = process.memoryUsage.rss() + (TABLES * TABLE_BYTES) / 2;
    while (++position <= TABLES) {
      new Uint8Array(request()).fill(1);
      // Both registries know the table by now, so both reply.
      request();
    }
    // Further tables make the registries collect their garbage. They are never written, so they add no RSS.
    while (process.memoryUsage.rss() > rssMax) {
      assert.ok(++position < TABLES + FURTHER_TABLES_MAX, 'the old tables are still in memory');
      request();
      collectGarbage();
    }
  });
}

blocked.run();
