/**
 * Entry of a test process: loads test files one after the other and runs their suites. A file is over when
 * the process would end. After a red one it does end.
 *
 *     node test-process-worker.js /abs/path/of/x.test.js … 3>events
 *
 * Globals are set here and not by `--import`, because worker threads inherit the options of their process
 * and would each load them again.
 */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { pathToFileURL } from 'node:url';
import { setFlagsFromString } from 'node:v8';
import { collectGarbage } from '../../tango-objects/testing/support/heap-bytes.ts';
import { beginFile, describe, observed } from './observed-uvu.ts';
import { ASKS_WHAT_IS_OPEN, emitEvent, NEXT_FILE } from './test-events.ts';

const files = process.argv.splice(2);
/** Linux counts so, on whatever processor. */
const TICKS_A_SECOND = 100;
const MAPPED_BYTES_MAX = 2 ** 30;

// Most tests end so soon that optimizing their code takes longer than it saves: a quarter of the short run.
// Later versions of Node have no such flag.
if (process.env.LONG !== '1' && process.version.startsWith('v20.')) {
  setFlagsFromString('--interrupt-budget=1000000');
}

// uvu reads this once when it is loaded, and then leaves the start of the tests to us.
Object.assign(globalThis, { UVU_DEFER: 1, observeUvu: observed });

let used = { seconds: 0, cpuS: 0 };

process.on('exit', endFile);
process.on(ASKS_WHAT_IS_OPEN, () => {
  emitEvent({ type: 'Stuck', resources: [...new Set(process.getActiveResourcesInfo())] });
  process.exit(1);
});
process.on('uncaughtExceptionMonitor', (thrown: unknown, origin) => {
  emitEvent({ type: 'Crashed', origin, message: describe(thrown) });
});

for (const file of files) {
  // As if it had been started by itself: tests print the command that repeats them.
  process.argv[1] = file;
  beginFile();
  await load(file);
  const { exec } = await import('uvu');
  await exec();
  emitEvent({ type: 'Finished' });
  if (file === files.at(-1)) break;
  await once(process, 'beforeExit');
  if (process.exitCode) break;
  // Linux starts no process for one that has mapped too much, and closed logs count until they are collected.
  if (process.memoryUsage().arrayBuffers > MAPPED_BYTES_MAX) collectGarbage();
  endFile();
  emitEvent(NEXT_FILE);
  process.stdout.write(NEXT_FILE);
  // Node says `beforeExit` again only if its event loop has had something to do.
  await new Promise(setImmediate);
}

function endFile(): void {
  const before = used;
  used = { seconds: process.uptime(), cpuS: cpuSeconds() };
  emitEvent({
    type: 'Ended',
    seconds: used.seconds - before.seconds,
    cpuS: used.cpuS - before.cpuS,
  });
}

async function load(path: string): Promise<void> {
  try {
    await loadModule(path);
  } catch (thrown) {
    emitEvent({ type: 'LoadFailed', message: describe(thrown) });
    console.error(thrown);
    process.exit(1);
  }
}

/** By require() where Node can do that: for a hundred modules it takes a fifth less time than import(). */
async function loadModule(path: string): Promise<void> {
  try {
    if ('require_module' in process.features) return createRequire(import.meta.url)(path);
  } catch (error) {
    // A module of it awaits something while it loads.
    if ((error as NodeJS.ErrnoException).code !== 'ERR_REQUIRE_ASYNC_MODULE') throw error;
  }
  await import(pathToFileURL(path).href);
}

/** Of this process, and on Linux of its children that have ended. */
function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6 + childrenSeconds();
}

function childrenSeconds(): number {
  try {
    // After the name in brackets: state, then 12 numbers, then the children's user and system time in ticks.
    const fields = readFileSync('/proc/self/stat', 'latin1')
      .replace(/^.*\) /s, '')
      .split(' ');
    return (Number(fields[13]) + Number(fields[14])) / TICKS_A_SECOND;
  } catch {
    return 0;
  }
}
