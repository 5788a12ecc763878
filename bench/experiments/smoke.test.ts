import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { ETCD_VERSION } from '../../runtime/cluster/testing/etcd-cluster.ts';
import { inLongRun } from '../../shared-memory/testing/amounts.ts';
import { within } from '../../shared-memory/testing/within.ts';
import { collectGarbage } from '../../tango-objects/testing/support/heap-bytes.ts';
import { type Experiment, type ExperimentRun, runExperiment } from '../harness/experiment.ts';
import { benchCommand } from './bench-command.ts';
import { experiments, findExperiment } from './experiments.ts';
import { CASES as OBJECT_CASES } from './object-experiments.ts';
import { CASES } from './objects/growth-cases.ts';

const smoke = suite('experiments');

/** A deadline that every experiment meets, even on a busy machine. */
const EXPERIMENT_MS_MAX = 180_000;

const SWEPT = new Set([
  'payloadBytes',
  'windows',
  'clients',
  'threads',
  'writers',
  'keys',
  'underWay',
]);

/** Returns the names `first, second` for all combinations. An empty `second` yields only `first`. */
function combine(firsts: readonly string[], seconds: readonly string[]): string[] {
  return firsts.flatMap((first) =>
    seconds.map((second) => (second ? `${first}, ${second}` : first)),
  );
}

const APPEND_CALLS = ['promise', 'appendSync', 'appendMany', 'callback'];
const APPENDS = [...combine(APPEND_CALLS, ['', 'copied']), 'appendSync latency'];
const PHASES = ['terminate() to notice', 'notice to projection', 'projection to append'];
const PAUSES = ['pause', 'collector in that pause', 'pause without collector'];
const ENTRIES = ['one change an entry', 'a hundred changes an entry', 'one transaction an entry'];

/** The result names of each experiment. */
const RESULTS: Readonly<Record<string, readonly string[]>> = {
  'one-to-one-mailbox-throughput': ['mailbox', 'postMessage'],
  'ping-pong-mailbox-latency': ['mailboxes, spinning', 'postMessage', 'wait and notify'],
  'token-throughput': ['tokens'],
  ycsb: ['YCSB'],
  'ycsb-processes': ['YCSB'],
  'append-throughput': APPENDS,
  'direct-append-throughput': APPENDS,
  'append-latency': [
    'three round trips, bare mailboxes',
    'one round trip, postMessage',
    'appendSync',
    'await append',
  ],
  'random-read': ['readSync'],
  playback: ['sync, readnextSync', 'sync, playSync', 'entries()'],
  failover: ['gap in appends', ...PHASES, 'reconfigure() to projection'],
  'replace-unit': ['gap in appends', ...PHASES, 'projection to whole chain', 'copied'],
  'object-get': ['get', 'get, while another sets', 'set, meanwhile'],
  'object-set': ['set', 'set, then get'],
  'durable-set': ['set', 'set that does not wait'],
  processes: ['warm', 'cold', 'longest call, warm', 'longest call, cold', 'RSS'],
  'co-location': ['append'],
  'unit-failure': ['append', 'append, longest gap', 'read', 'read, longest gap'],
  seal: ['seal', 'next projection'],
  recovery: ['sequencer', 'map from a checkpoint', 'store from disk'],
  'object-increment': ['increment', 'increment, aborted'],
  'object-threads': [
    'from one core to another',
    'maps of their own',
    'keys of their own',
    'one key',
  ],
  'first-calls': ['first calls'],
  'object-transactions': ['read three, write three', 'read three, write three, aborted'],
  'object-playback': combine(['played', 'opened'], ENTRIES),
  'object-views': ['set, views at rest', 'set, views read'],
  'register-views': ['read', 'write, meanwhile', 'read by the clock'],
  objects: Object.keys(OBJECT_CASES),
  elements: [...combine(['load', 'checkpoint', 'open'], ['', 'pause']), 'size of the checkpoint'],
  expiry: [
    ...combine(['sweep', 'work'], ['', ...PAUSES]),
    ...combine(['load'], PAUSES),
    'memory',
    'first read of a backlog',
  ],
  namespace: [
    'create',
    'set',
    'get',
    'exists',
    'children',
    'multi of 2',
    'move',
    'set to watch event',
  ],
  service: ['requests, cold', 'requests, warm'],
  ledgers: ['append', 'read'],
  'plain-loops': ['turn'],
  size: [
    ...combine(['reopen', 'load'], ['', 'slowdown']),
    ...combine(['setSync', 'transaction'], ['', 'sustained', 'overall']),
    ...['RSS', 'loaded', 'get'],
  ],
  'large-maps': [
    ...combine(['first get'], ['restart', 'new thread', 'new thread, larger map']),
    ...combine(['overwrites'], ['', 'writer pause', 'reader pause', 'peak RSS']),
    ...['RSS', 'get, hot keys', 'get, random keys', 'iteration'],
  ],
  adapters: ['both'],
  pool: ['empty task', 'task with a transaction'],
  redis: ['get', 'set', 'increment', 'job'],
  'corfu-store': ['multi-get', 'multi-get, reads', 'multi-put', 'multi-put, appends'],
  'corfu-smr': ['executed'],
  waits: [
    'open()',
    'open(), first object, first change',
    'join: load the package',
    'join: attach',
    'join: first map',
    'join: first get',
    'join: all of it',
    'first get after only writing',
    'first get of an idle thread',
    'transactSync in a small log',
    'gap, nobody dies',
    'gap, a client dies',
    "gap, the sequencer's thread dies",
    "gap, a unit's thread dies",
  ],
  structures: ['array keys', 'list', 'list, memory', 'get a node', 'changed table'],
  dashboard: ['transactions'],
  growth: CASES.map(({ name }) => name),
  cluster: ETCD_VERSION === undefined ? [] : ['set'],
};

smoke('registers every *.bench.ts file under its name', () => {
  const folder = fileURLToPath(new URL('.', import.meta.url));
  const files = readdirSync(folder, { recursive: true }).map((file) => basename(String(file)));
  const names = files.flatMap((file) => /^(.*)\.bench\.[jt]s$/.exec(file)?.[1] ?? []);
  assert.equal(
    names.filter((name) => findExperiment(name) === undefined),
    [],
  );
  assert.equal(Object.keys(RESULTS).sort(), experiments.map(({ name }) => name).sort());
});

smoke('runs a named experiment in its own process and writes JSON', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'tangolog-bench-'));
  try {
    const json = join(folder, 'results.json');
    const { code, text } = await command(['random-read'], { quick: true, json });
    assert.is(code, 0, text);
    assert.match(text, /^readSync +\d/m);
    const { machine, date, results } = JSON.parse(readFileSync(json, 'utf8'));
    assert.is(machine.date, date);
    assert.is(results.length, 1);
    checkRun({ ...results[0], machine });
  } finally {
    rmSync(folder, { recursive: true });
  }
});

smoke('lists the experiments without running any', async () => {
  const { code, text } = await command([], { list: true });
  assert.is(code, 0);
  for (const { name } of experiments) assert.ok(text.includes(name), name);
});

smoke('rejects an unknown name and suggests the closest one', async () => {
  const { code, text } = await command(['playback', 'random-raed'], { quick: true });
  assert.is(code, 2);
  assert.match(text, /name="random-raed" \(did you mean random-read\?\)/);
});

smoke('rejects an unwritable file before anything runs', async () => {
  const json = join(tmpdir(), 'no-such-folder', 'results.json');
  const { code, text } = await command(['playback'], { quick: true, json });
  assert.is(code, 2);
  assert.match(text, /^cannot write the results/);
});

// Skip these on one core, where two threads that spin for each other would run for minutes.
for (const experiment of availableParallelism() > 1 ? experiments : []) {
  if (!experiment.name.includes(process.env.CASE ?? '')) continue;
  inLongRun(smoke)(`${experiment.name} yields its results`, async () =>
    checkRun(await runQuickly(experiment)),
  );
}

smoke.run();

async function runQuickly(experiment: Experiment): Promise<ExperimentRun> {
  // Linux cannot fork a process that maps more memory than exists, and closed logs count until collected.
  collectGarbage();
  const run = runExperiment(narrowed(experiment), 'quick');
  return within(EXPERIMENT_MS_MAX, `the experiment ${experiment.name}`, run);
}

/** Reduces each swept parameter to its largest value. Other values run the same code, except for 0. */
function narrowed(experiment: Experiment): Experiment {
  const parameters = Object.entries(experiment.parameters).map(([name, { quick, full }]) => {
    const isSweep = SWEPT.has(name) && Array.isArray(quick) && !quick.includes(0);
    return [name, { quick: isSweep ? [Math.max(...quick)] : quick, full }];
  });
  return { ...experiment, parameters: Object.fromEntries(parameters) };
}

/** Checks only that the results exist and are positive, because a busy machine must not fail the test. */
function checkRun({ name, results }: ExperimentRun): void {
  assert.equal(
    [...new Set(results.map((result) => result.name))].sort(),
    [...RESULTS[name]].sort(),
  );
  for (const result of results) {
    const { value, limit = 1, ratio = 1, details = {}, peers = {} } = result;
    assert.ok(result.evidence && result.evidence.busyThreads > 0, JSON.stringify(result));
    // A percentage may be zero.
    if (result.unit === '%') assert.ok(value >= 0 && value <= 100, JSON.stringify(result));
    const figures = [result.unit === '%' ? 1 : value, limit, ratio];
    for (const figure of [...figures, ...Object.values(details), ...Object.values(peers)]) {
      assert.ok(Number.isFinite(figure) && figure > 0, JSON.stringify(result));
    }
  }
}

async function command(
  names: string[],
  options: Parameters<typeof benchCommand>[1],
): Promise<{ code: number; text: string }> {
  const lines: string[] = [];
  const add = (text: string): unknown => lines.push(text);
  const done = benchCommand(names, options, add, add);
  const code = await within(EXPERIMENT_MS_MAX, 'the bench command', done);
  return { code, text: lines.join('\n') };
}
