/** Tests the workloads that users write: the example, the evidence in a result, and mistakes. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { readRun } from '../bench/compare/compare-command.ts';
import { loadWorkloads } from '../bench/sweep/load-workloads.ts';
import { evidenceOf } from '../bench/workloads/evidence.ts';
import { runTiny } from '../bench/workloads/testing/tiny-trial.ts';
import { TrialFolder } from '../bench/workloads/trial-log.ts';
import { inLongRun, someOf } from '../shared-memory/testing/amounts.ts';
import { findRoot } from '../tools/tidy/source-tree.ts';
import { tangolog } from './tangolog.ts';

const modules = suite('workload modules');
const EXAMPLE = join(findRoot(import.meta.dirname), 'examples/my-workload.mjs');
const folder = join(new TrialFolder(tmpdir()).path, 'with spaces');
mkdirSync(folder);
let files = 0;

/** Runs a module whose default export has these fields, and whose trials open no log. */
async function run(fields: string, settings = '', name = `${files++}.mjs`, seconds = 0.02) {
  const text = `export default {\nsettings: () => ({ log: false, ${settings} }), ${fields} };`;
  writeFileSync(join(folder, name), fields.startsWith('export') ? fields : text);
  const [workload] = await loadWorkloads(pathToFileURL(join(folder, name)).href);
  return await runTiny(workload, {}, { seconds });
}

modules('the example verifies its increments', async () => {
  const [workload] = await loadWorkloads(pathToFileURL(EXAMPLE).href);
  const { figures } = await runTiny(workload, { clients: 2, keys: 10 });
  assert.equal([figures.succeeded, figures.failed, figures.busy_threads], [figures.count, 0, 2]);
});

inLongRun(modules)('sweeps over the example in threads and in processes', async () => {
  const out = join(folder, 'out');
  const args = ['bench', EXAMPLE, '--clients-as', 'threads,processes', '--quick', '--out', out];
  assert.is(await tangolog(args), 0);
  assert.equal(
    (await readRun(out)).trials.map(({ figures }) => figures.cores > 0),
    [true, true],
  );
  assert.is(await tangolog(['compare', out, out]), 0);
});

modules('counts failed operations apart, and times each kind of operation', async () => {
  const call = "call: async () => (n++ % 2 ? 'hit' : (counts.failed++, 'miss'))";
  const client = `client(_, n = 0, counts = { failed: 0 }) { return { counts, ${call} } }`;
  const { figures, histograms } = await run(client, "kinds: ['hit', 'miss']");
  const { succeeded, failed, hit_count, miss_count } = figures;
  assert.equal([succeeded, failed], [hit_count, miss_count]);
  assert.equal(Object.keys(histograms), ['latency', 'hit', 'miss']);
});

const CLIENT = 'client: () => () => {}';
const LOADING: [string, RegExp, string?, string?][] = [
  ['client: (', /: syntax error in line 2: /],
  ['export const client = 1', /: the default export must be an object/],
  [`${CLIENT}, setup() {}`, /: the workload has no field setup: did you mean setUp\?$/],
  ['knobs: {}', /: the workload needs the field client$/],
  [`${CLIENT}, knobs: { seconds: 1 }`, /: --seconds is reserved$/],
  [`${CLIENT}, knobs: { size: { default: 1 } }`, /: the knob size has no field default/],
  [`${CLIENT}, knobs: { size: [1, 2] }`, /: the knob size needs a list of strings/],
  [`${CLIENT}, knobs: { clients: 0 }`, /: clients must be an integer from 1 to 64: clients=0$/],
  [CLIENT, /cannot load this type of file/, '', 'typed.tsx'],
  [CLIENT, /settings has no field warmupMs: did you mean warmUpMs\?$/, 'warmupMs: 1'],
];
const RUNNING: typeof LOADING = [
  ['client: () => () => null.x', /^an operation failed: Cannot read .* \(\d+\.mjs:2\)$/],
  [`${CLIENT}, setUp: () => ({ f() {} })`, /^the result of setUp must be cloneable/],
  [`${CLIENT}, setUp: () => ({ a: new (class A {})() })`, /cloneable.*: it contains a A$/],
  ['client: () => ({ call: 1 })', /^client failed: it must return a function/],
  ['client: () => ({ async callSync() {} })', /callSync returned a promise/],
  ['client: () => () => process.exit(3)', /^a client exited: code=3$/, "clientsAs: 'processes'"],
  ['client: () => () => { for (;;); }', /did not finish in time/, 'timeoutMs: 1000'],
  [`${CLIENT}, verify: () => false`, /^verify failed/],
];
for (const [fields, message, settings, name] of [...LOADING, ...someOf(RUNNING, 3)]) {
  modules(`reports ${message}`, async () => {
    assert.match(await run(fields, settings, name).then(String, (error) => error.message), message);
  });
}

inLongRun(modules)('reports the error of one client while another never returns', async () => {
  const client = 'client: ({ index }) => () => { while (!index); throw 7; }';
  // The error ends the trial. A short trial or warm-up could end before the second client has made a call.
  const outcome = await run(client, 'clients: 2, warmUpMs: 0', undefined, 30).then(
    String,
    (error) => error.message,
  );
  assert.is(outcome, 'an operation failed: 7');
});

modules('fails a trial whose statistics contradict its knobs', () => {
  const judge = (link: string, given: object, { durability = 'memory', call = 'usual' } = {}) => {
    const stats = {
      appends: 5000,
      appendedBytes: 5000 * 1000,
      sparedAppends: 0,
      received: 0,
      fills: 0,
      trims: 0,
      syncs: 0,
      reconfigurations: 0,
      ...given,
    };
    const plan = { log: { link }, durability, clients: 1, knobs: { call } };
    return () => evidenceOf(plan as never, { succeeded: 5000, counts: {}, stats } as never, true);
  };
  assert.is(judge('mailbox', { received: 20_000 })().figures?.messages_per_operation, 4);
  assert.throws(judge('mailbox', {}), /link=mailbox, .*messages=0/);
  assert.throws(judge('mailbox', { received: 9000, sparedAppends: 2600 }), /sparedAppends=2600/);
  const checkpoint = { received: 9000, sparedAppends: 2600, appendedBytes: 2600 * 32_000 };
  assert.not.throws(judge('mailbox', checkpoint));
  assert.throws(judge('direct', { received: 20_000 }), /link=direct/);
  assert.throws(judge('direct', {}, { durability: 'disk' }), /syncs=0/);
  assert.throws(judge('direct', {}, { call: 'promise' }), /call=promise/);
});

modules.run();
