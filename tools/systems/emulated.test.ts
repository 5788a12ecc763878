/** Runs the library under the emulated rules of Windows and macOS. */
import { readdirSync } from 'node:fs';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { IS_LONG } from '../../shared-memory/testing/amounts.ts';
import { scenario, testsOn } from './system-tests.ts';
import { Project } from './systems.ts';

/** Matches the tests of the short run. */
const SHORT = /^Windows: .*(?:README|console)|cleaned/;
/** Matches the tests in which macOS differs from Linux, because they use sockets or locks. */
const ON_MACOS = /shared store|killed|threads|tools/;

const emulated = suite('emulated systems');
const [windows, macOS] = ['win32', 'darwin'] as const;

function define(name: string, test: () => Promise<void>): void {
  const runs = process.platform === 'linux' && (IS_LONG || SHORT.test(name));
  (runs ? emulated : emulated.skip)(name, test);
}

for (const [what, test] of Object.entries(testsOn(windows))) define(`Windows: ${what}`, test);
for (const [what, test] of Object.entries(testsOn(macOS)))
  if (ON_MACOS.test(what)) define(`macOS: ${what}`, test);

define('Windows: lets processes open and close a store at once', scenario(windows, 'opens'));
define('macOS: lets processes open and close a store at once', scenario(macOS, 'opens'));
define('macOS: attaches after the temporary folder was cleaned', scenario(macOS, 'cleaning'));

define('Windows: stops an export when its console is closed', async () => {
  using project = new Project(windows);
  const program = `
    import { exportTarget } from './node_modules/tangolog/dist/cli/store-tools/export-target.js';
    await exportTarget('store', 'out.jsonl')(async () => process.emit('SIGHUP', 'SIGHUP'));`;
  // The emulation terminates a process with SIGKILL.
  const outcome = await project.node('--input-type=module', '--eval', program).catch(String);
  assert.match(outcome, /: SIGKILL\n$/);
  assert.equal(readdirSync(project.folder), ['node_modules']);
});

emulated.run();
