/** Tests how the dashboard and the metrics report the processes that share a store. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import { open } from '../../tango.ts';

const processList = suite('process list');

async function pageAt(url: string): Promise<string> {
  return (await fetch(url)).text();
}

processList('a log of one process has no process panel, and counts one process', async () => {
  const tango = await open({ actorThreads: 1 });
  try {
    assert.not.match(await pageAt((await tango.dashboard()).url), /Processes|all processes/);
    assert.match(tango.metrics(), /^tangolog_processes 1$/m);
  } finally {
    await tango.close();
  }
});

for (const freezes of process.platform === 'win32' ? [false] : [false, true]) {
  const define = freezes ? inLongRun(processList) : processList;
  define(
    `lists another process until it is killed${freezes ? ', also if frozen' : ''}`,
    async () => {
      const directory = temporaryDirectory();
      const options = { directory, processes: true, actorThreads: 1 };
      const tango = await open(options);
      const program = `
      import { open } from ${JSON.stringify(new URL('../../tango.js', import.meta.url))};
      await open(${JSON.stringify(options)});
      console.log('open');
      process.stdin.resume();
    `;
      const child = spawn(process.execPath, ['--input-type=module', '-e', program]);
      try {
        await within(30_000, 'the other process', once(child.stdout, 'data'));
        const { url } = await tango.dashboard();
        const shows = async (row: string) =>
          new RegExp(`<td>${row}</td></tr>`).test(await pageAt(url));
        const other = `${child.pid}</td>\\s<td>2</td><td>[-\\d]{10} [:\\d]{8} UTC</td><td>`;
        await until('the other process is listed', () => shows(`${other}running`));
        assert.match(await pageAt(url), `<td>${process.pid} (this process)</td>`);
        assert.match(await pageAt(url), 'Appends and Trimmed cover all processes');
        assert.match(tango.metrics(), /^tangolog_processes 2$/m);
        if (freezes) {
          child.kill('SIGSTOP');
          await until('it is shown as frozen', () => shows(`${other}frozen`));
        }
        child.kill('SIGKILL');
        await until('it is gone', async () => !(await shows(`${other}\\w+`)));
        await until('it is not counted', () => /^tangolog_processes 1$/m.test(tango.metrics()));
      } finally {
        child.kill('SIGKILL');
        await tango.close();
      }
    },
  );
}

processList.run();
