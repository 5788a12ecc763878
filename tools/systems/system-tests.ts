/** The tests that must pass on every system. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Test as Suite, suite } from 'uvu';
import * as assert from 'uvu/assert';
import { programsOf } from '../docs/programs.ts';
import { Project, ROOT, type System, wineSystem } from './systems.ts';

type Test = () => Promise<void>;

/** The paths are relative to a project, so that they are also valid under Wine. */
const SCENARIO_WORKER = 'node_modules/tangolog/dist/tools/systems/scenario-worker.js';
const PROGRAM = 'node_modules/tangolog/dist/bench/tangolog.js';

/** Returns the tests by name. */
export function testsOn(system: System): Record<string, Test> {
  return {
    "runs the README's program twice": () => runReadme(system),
    'reopens, resizes and backs up a store': scenario(system, 'alone'),
    'reopens, resizes and backs up a shared store': scenario(system, 'shared'),
    'loses nothing when a process is killed': scenario(system, 'kills'),
    'runs a pool, and replaces its dead thread': scenario(system, 'pool'),
    'attaches threads, and detects their exits': scenario(system, 'threads'),
    'runs the store tools': scenario(system, 'tools'),
    'runs the job of npm start': () => runMainJob(system),
  };
}

/** Returns the tests whose names match, under Wine. They are skipped unless WINDOWS_NODE names `node.exe`. */
export function wineSuite(names: RegExp): Suite {
  const { WINDOWS_NODE } = process.env;
  const wine = suite('Windows under Wine');
  const define = WINDOWS_NODE === undefined ? wine.skip : wine;
  const system = wineSystem(WINDOWS_NODE ?? '');
  const tests = {
    'has the preloader of Wine': () => startWithLargeHeaps(system),
    ...testsOn(system),
  };
  for (const [name, test] of Object.entries(tests)) if (names.test(name)) define(name, test);
  return wine;
}

/**
 * Linux puts the heap of a process at a random address. Unless Wine's preloader has reserved the page at
 * 0x7ffe0000, the heap can cover it, and the start fails with `spawn UNKNOWN`. That is rare enough to look
 * like a fault of another test. With a heap of 64 MiB, it happens in about one start of 25.
 */
async function startWithLargeHeaps(system: System): Promise<void> {
  using project = new Project((scratch) => {
    const { command, env } = system(scratch);
    return { command, env: { ...env, MALLOC_TOP_PAD_: `${64 << 20}` } };
  });
  project.write(
    'starts.cjs',
    `const { spawnSync } = require('node:child_process');
    let started = 0;
    while (started < 100 && spawnSync('hostname', { stdio: 'ignore' }).status === 0) started++;
    console.log(started);`,
  );
  assert.is(await project.node('starts.cjs'), '100\n', 'install wine64-preloader');
}

/** Returns a test that runs a scenario of scenario-worker.ts. */
export function scenario(system: System, name: string): Test {
  return async () => {
    using project = new Project(system);
    assert.is(await project.node(SCENARIO_WORKER, name), 'passed\n');
  };
}

async function runReadme(system: System): Promise<void> {
  const [{ name, text, claims }] = programsOf(readFileSync(join(ROOT, 'README.md'), 'utf8'));
  using project = new Project(system);
  project.write(name, text);
  assert.is(await project.node(name), `${claims.join('\n')}\n`);
  assert.is(await project.node(name), "[ [ 'alice', 60 ], [ 'bob', 40 ] ]\n");
}

async function runMainJob(system: System): Promise<void> {
  using project = new Project(system);
  assert.match(await project.node(PROGRAM, 'run', '--seconds', '1'), /verified/);
}
