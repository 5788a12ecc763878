/**
 * The entry point of a test process. It loads test files in turn and runs their suites. The next file starts
 * once the event loop is empty. If a file has set the exit code, as a failed test does, the process exits.
 *
 *     node test-process-worker.js /abs/path/of/x.test.js … 3>events
 *
 * Globals are set here rather than with `--import`, because worker threads inherit the process's options
 * and would each load that module again.
 */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { pathToFileURL } from 'node:url';
import { setFlagsFromString } from 'node:v8';
import { collectGarbage } from '../../tango-objects/testing/support/heap-bytes.ts';
import { beginFile, describe, observed } from './observed-uvu.ts';
import { emitEvent, LIST_RESOURCES_SIGNAL, NEXT_FILE } from './test-events.ts';

const files = process.argv.splice(2);
/** The unit of CPU times in /proc, on every Linux architecture. */
const TICKS_PER_SECOND = 100;
/** Garbage is collected between two files if the array buffers exceed this size. */
const MAPPED_BYTES_MAX = 2 ** 30;

// Delay optimization: most tests finish before it pays off, and it would take a quarter of the short run's
// time. Later versions of Node do not have this flag.
if (process.env.LONG !== '1' && process.version.startsWith('v20.')) {
  setFlagsFromString('--interrupt-budget=1000000');
}

// uvu reads UVU_DEFER once, on load, and then starts no test until exec() is called.
Object.assign(globalThis, { UVU_DEFER: 1, observeUvu: observed });

let used = { seconds: 0, cpuS: 0 };

process.on('exit', endFile);
process.on(LIST_RESOURCES_SIGNAL, () => {
  emitEvent({ type: 'Stuck', resources: [...new Set(process.getActiveResourcesInfo())] });
  process.exit(1);
});
process.on('uncaughtExceptionMonitor', (thrown: unknown, origin) => {
  emitEvent({ type: 'Crashed', origin, message: describe(thrown) });
});

for (const file of files) {
  // Make the file look like the main script, because tests print the command that reruns them.
  process.argv[1] = file;
  beginFile();
  await load(file);
  const { exec } = await import('uvu');
  await exec();
  emitEvent({ type: 'Finished' });
  if (file === files.at(-1)) break;
  await once(process, 'beforeExit');
  if (process.exitCode) break;
  // Linux refuses to fork a process that has mapped too much memory, and closed logs stay mapped until they
  // are collected.
  if (process.memoryUsage().arrayBuffers > MAPPED_BYTES_MAX) collectGarbage();
  endFile();
  emitEvent(NEXT_FILE);
  process.stdout.write(NEXT_FILE);
  // Node emits `beforeExit` again only if the event loop has done more work.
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

/**
 * Loads a module with require() if Node supports that for ES modules. For a hundred modules, it is a fifth
 * faster than import().
 */
async function loadModule(path: string): Promise<void> {
  try {
    if ('require_module' in process.features) return createRequire(import.meta.url)(path);
  } catch (error) {
    // Fall back to import() if the module graph uses top-level await.
    if ((error as NodeJS.ErrnoException).code !== 'ERR_REQUIRE_ASYNC_MODULE') throw error;
  }
  await import(pathToFileURL(path).href);
}

/** Returns the CPU time of this process and, on Linux, of its exited children. */
function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6 + childrenSeconds();
}

function childrenSeconds(): number {
  try {
    // The fields after the parenthesized name are the state, 12 numbers, and the children's user and system
    // time in ticks.
    const fields = readFileSync('/proc/self/stat', 'latin1')
      .replace(/^.*\) /s, '')
      .split(' ');
    return (Number(fields[13]) + Number(fields[14])) / TICKS_PER_SECOND;
  } catch {
    return 0;
  }
}
