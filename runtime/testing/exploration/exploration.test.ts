/**
 * Explores configurations exhaustively: the small ones in `npm test`, the standard ones in `npm run
 * test:long`, and the large ones too with EXPLORE=long. To replay a trace:
 *
 *     CONFIGURATION='2A 1F' TRACE='a a b:dies f' node dist/runtime/testing/exploration/exploration.test.js
 */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../../actors/simulation/random.ts';
import { IS_LONG, SEED } from '../../../shared-memory/testing/amounts.ts';
import {
  CONFIGURATIONS,
  type Configuration,
  configurationOf,
  LONG_CONFIGURATIONS,
  logOf,
} from './configurations.ts';
import { Explorer } from './explorer.ts';
import { Process } from './process.ts';

const { CONFIGURATION, TRACE, EXPLORE } = process.env;
const exploration = suite('exploration');

/** The configurations that `npm test` explores. */
const SMALL: ReadonlySet<string> = new Set([
  '1A 1F 1G',
  '1B 2F, 1 kill',
  '1A 1G, 1 kill, sequencer crash, unit crash, spare',
]);

function explore(configuration: Configuration): void {
  const { violation, ...counts } = new Explorer(configuration).explore();
  if (violation !== undefined) {
    const repeat = `CONFIGURATION='${configuration.name}' TRACE='${violation.trace.join(' ')}'`;
    const lines = [violation.what, ...violation.words, `repeat with: ${repeat}`];
    throw new Error(lines.join('\n'));
  }
  const { states, transitions, ends, stalls } = counts;
  const text = `${states} states, ${transitions} transitions, ${ends} ends, ${stalls} of them stalls`;
  console.log(`${configuration.name}: ${text}`);
  assert.ok(ends > 0, 'at least one execution terminates');
}

function replay(configuration: Configuration, trace: string): void {
  const { words, what } = new Explorer(configuration).replay(trace.split(' '));
  console.log(words.join('\n'));
  assert.is(what, undefined);
}

if (TRACE !== undefined && CONFIGURATION !== undefined) {
  exploration(`replays the trace of ${CONFIGURATION}`, () => {
    const configuration = configurationOf(CONFIGURATION);
    assert.ok(configuration, 'such a configuration exists');
    replay(configuration, TRACE);
  });
} else {
  const large = EXPLORE === 'long' || CONFIGURATION !== undefined ? LONG_CONFIGURATIONS : [];
  const isUsual = IS_LONG || EXPLORE === 'long';
  for (const configuration of [...CONFIGURATIONS, ...large]) {
    const { name } = configuration;
    if (CONFIGURATION === undefined ? !isUsual && !SMALL.has(name) : CONFIGURATION !== name)
      continue;
    exploration(`violates no invariant: ${configuration.name}`, () => explore(configuration));
  }
}

/**
 * Repeats a walk with uninterrupted processes and no memory restores, and compares the memory after each
 * step.
 */
function repeatWalk(configuration: Configuration, walk: ReturnType<Explorer['walk']>): void {
  const { processes } = configuration;
  const log = logOf(configuration);
  const first = log.memory.threads.count - 1 - processes.length;
  const runs = processes.map((spec, i) => new Process(spec, log, first + i).begin());
  for (const [i, { process: number, isOver, bytes }] of walk.entries()) {
    runs[number].step(isOver);
    for (const [part, held] of log.bytes().entries()) {
      assert.ok(held.equals(bytes[part]), `part ${part} is the same after ${i + 1} steps`);
    }
  }
}

const WALKS = IS_LONG ? 60 : 15;

const WALKED = ['2A 1F 1G', '2G 1A 1F, different units', '1A 1R 1G, rebuild', '2A 1R'];

for (const name of CONFIGURATION === undefined ? WALKED : []) {
  exploration(`memoized steps match a real execution: ${name}`, () => {
    const configuration = configurationOf(name);
    assert.ok(configuration);
    const explorer = new Explorer(configuration);
    for (let seed = SEED; seed < SEED + WALKS; seed++) {
      const random = new Random(seed);
      const walk = explorer.walk((count) => random.below(count));
      assert.ok(walk.length > configuration.processes.length);
      repeatWalk(configuration, walk);
    }
  });
}

exploration.run();
