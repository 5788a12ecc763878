/** Tests how the dashboard and the metrics report the processes that share a store. */

import * as assert from 'uvu/assert';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { Peer } from '../processes/peer.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const logs = new OpenedLogs({ actorThreads: 1 });
const processList = logs.suite('process list');

async function pageAt(url: string): Promise<string> {
  return (await fetch(url)).text();
}

processList('a log of one process has no process panel, and counts one process', async () => {
  const tango = await logs.openWithThreads();
  assert.not.match(await pageAt((await tango.dashboard()).url), /Processes|all processes/);
  assert.match(tango.metrics(), /^tangolog_processes 1$/m);
});

for (const freezes of process.platform === 'win32' ? [false] : [false, true]) {
  const define = freezes ? inLongRun(processList) : processList;
  define(
    `lists another process until it is killed${freezes ? ', also if frozen' : ''}`,
    async () => {
      const options = { directory: logs.directory, processes: true, actorThreads: 1 };
      const tango = await logs.openWithThreads(options);
      const peer = await logs.addPeer(Peer.inProcess()).open(options);
      const { url } = await tango.dashboard();
      const shows = async (row: string) =>
        new RegExp(`<td>${row}</td></tr>`).test(await pageAt(url));
      const other = `${peer.pid}</td>\\s<td>2</td><td>[-\\d]{10} [:\\d]{8} UTC</td><td>`;
      await until('the other process is listed', () => shows(`${other}running`));
      assert.match(await pageAt(url), `<td>${process.pid} (this process)</td>`);
      assert.match(await pageAt(url), 'Appends and Trimmed cover all processes');
      assert.match(tango.metrics(), /^tangolog_processes 2$/m);
      if (freezes) {
        await peer.stop();
        await until('it is shown as frozen', () => shows(`${other}frozen`));
      }
      await peer.kill();
      await until('it is gone', async () => !(await shows(`${other}\\w+`)));
      await until('it is not counted', () => /^tangolog_processes 1$/m.test(tango.metrics()));
    },
  );
}

processList.run();
