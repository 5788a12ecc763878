/** The tests that must pass on every system. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { programsOf } from '../docs/programs.ts';
import { Project, ROOT, type System } from './systems.ts';

type Test = () => Promise<void>;

/** The paths are relative to a project. */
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
