import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { within } from '../../shared-memory/testing/within.ts';
import { runnerOf, TANGOLOG, tryContender } from '../experiments/objects/contenders.ts';
import { type Experiment, runExperiment } from './experiment.ts';
import { type PeerFailure, type PeerTrial, runPeerTrial } from './peer-trial.ts';

const peerTrial = suite('peer trial');

const MS_MAX = 60_000;

/** Runs `trials` as the attempts of one trial. */
async function attempt(msMax: number, ...trials: PeerTrial<number>[]) {
  const failures: PeerFailure[] = [];
  const trial: PeerTrial<number> = (signal) => trials.shift()!(signal);
  const value = await runPeerTrial('p', trial, msMax, (failure) => failures.push(failure));
  return [value, failures.map(({ reason, isRepeat }) => `${reason}, ${isRepeat}`), trials.length];
}

const succeed = async () => 7;
const fail = () => Promise.reject(new Error('broken'));

peerTrial('repeats a failed trial once, and reports each failure', async () => {
  assert.equal(await attempt(MS_MAX, succeed, succeed), [7, [], 1]);
  assert.equal(await attempt(MS_MAX, fail, succeed), [7, ['broken, false'], 0]);
  const twice = ['broken, false', 'broken, true'];
  assert.equal(await attempt(MS_MAX, fail, fail, succeed), [undefined, twice, 1]);
});

peerTrial("reports the trial's error rather than the error of its clean-up", async () => {
  const failTwice = async (): Promise<number> => {
    await using _ = { [Symbol.asyncDispose]: () => Promise.reject(new Error('not closed')) };
    return await fail();
  };
  assert.equal(await attempt(MS_MAX, failTwice, succeed), [7, ['broken, false'], 0]);
});

peerTrial('aborts a trial that hangs, and repeats it with a new signal', async () => {
  let first: AbortSignal | undefined;
  const hang = (signal: AbortSignal): Promise<number> => {
    first = signal;
    return new Promise(() => {});
  };
  const repeat = async ({ aborted }: AbortSignal) => Number(first?.aborted && !aborted);
  assert.equal(await attempt(1, hang, repeat), [1, ['timed out after 0.001 s, false'], 0]);
});

peerTrial('an abort kills a process that ignores SIGTERM, and starts no further one', async () => {
  const folder = temporaryDirectory();
  const [program, ready] = [join(folder, 'hang.cjs'), join(folder, 'ready')];
  writeFileSync(ready, '');
  const source = `process.on('SIGTERM', () => {}); console.log('[]');
    require('node:fs').writeFileSync(${JSON.stringify(ready)}, 'x'); setTimeout(() => {}, ${MS_MAX})`;
  writeFileSync(program, source);
  const stop = new AbortController();
  const run = () => runnerOf(pathToFileURL(program))({ signal: stop.signal }, {});
  const running = run().catch((error) => error.message);
  const started = async () => {
    while (readFileSync(ready, 'utf8') === '') await setTimeout(5);
  };
  await within(MS_MAX, 'the start', started());
  stop.abort();
  assert.match(await within(MS_MAX, 'the kill', running), /^killed by SIGKILL/);
  assert.is(await run().catch((error) => error.name), 'AbortError');
});

peerTrial('an experiment notes the failures of a peer, but fails if tangolog does', async () => {
  const experimentOf = (contender: typeof TANGOLOG): Experiment => ({
    ...{ name: 'x', title: 'X', description: '', parameters: {} },
    run: async (_, report) => void (await tryContender(contender, report, fail)),
  });
  const run = await runExperiment(experimentOf({ name: 'earlier', build: 'other' }), 'quick');
  assert.equal(run.notes, [
    'A trial of earlier failed, and was repeated: broken',
    'A trial of earlier failed again, and was left out: broken',
  ]);
  assert.is(run.peerFailures?.length, 2);
  assert.is(await runExperiment(experimentOf(TANGOLOG), 'quick').catch(String), 'Error: broken');
});

peerTrial.run();
