/**
 * Checks the promises of durability.md#disk-space for random quotas, value sizes, bursts, writers and
 * restarts. A call that does not settle fails the test through the timeout of Peer.run().
 */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { suite } from 'uvu';
import { Random } from '../../../actors/simulation/random.ts';
import { amount, IS_LONG, onlyIf, seedsOf } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { moduleUrl, Peer } from '../processes/peer.ts';
import type * as Writers from './quota-writers.ts';
import { ENTRY_BYTES_MAX, type Load, type Task, type Written } from './quota-writers.ts';
import { canPreload, WriteShim } from './write-shim.ts';

const quotas = suite('random quotas');
const test = onlyIf(canPreload, quotas);

const MIB = 2 ** 20;
/** The manual promises overwrites for this share of the quota, after this many bytes are subtracted. */
const [DATA_SHARE, OVERHEAD_BYTES] = [1 / 4, 8 * MIB];
/** An upper bound for what an entry adds to the data besides its value. */
const KEY_BYTES = 40;

const shim = new WriteShim(
  'return end > atol(getenv("QUOTA"));',
  'int fdatasync(int fd) { long us = atol(getenv("SYNC_US")); if (us) usleep(us); return 0; }',
);

function scenarioOf(random: Random) {
  const quota = Math.round(random.logarithmic(9, 36)) * MIB;
  const writers = 1 + random.below(3);
  const bytesEach = (DATA_SHARE * (quota - OVERHEAD_BYTES)) / writers;
  const valueBytes = Math.floor(
    random.logarithmic(IS_LONG ? 200 : 2000, bytesEach / 2 - KEY_BYTES),
  );
  const call = random.pick(['set', 'set', 'setSync', 'transact'] as const);
  const valuesMax = Math.floor(bytesEach / (valueBytes + KEY_BYTES));
  const burstMax = call === 'transact' ? 500 : 5000;
  const burst = Math.min(burstMax, Math.ceil(random.logarithmic(50_000, quota) / valueBytes));
  // The change that is being written counts as data too.
  const keysMax = valuesMax - 1;
  const load: Load = {
    ...{ valueBytes, burst, call },
    keys: random.chance(0.7) ? keysMax : 1 + random.below(keysMax),
    values: random.chance(0.15) ? 'log' : 'memory',
  };
  const processes = random.chance(0.5);
  const options = {
    processes,
    durability: random.pick(['commit', 'later'] as const),
    ...(random.chance(0.2) && { logBytes: random.pick([1, 2]) * quota }),
    ...(random.chance(0.2) && { cacheBytes: 4 * MIB }),
    ...(!processes && random.chance(0.2) && { link: 'mailbox' as const }),
  };
  return {
    ...{ quota, writers, load, options },
    inProcesses: processes && random.chance(0.7),
    // The store knows a limit on the file size in advance, as it knows the size of a disk.
    isKnown: random.chance(0.25),
    syncUs: load.call === 'setSync' ? 0 : random.pick([0, 0, 2000]),
  };
}

class Run {
  readonly scenario: ReturnType<typeof scenarioOf>;
  readonly #random: Random;
  readonly #directory = temporaryDirectory();
  #peers: Peer[] = [];
  #expected: Written['versions'] = new Map();
  #nextVersion = 1;

  constructor(seed: number) {
    this.#random = new Random(seed);
    this.scenario = scenarioOf(this.#random);
  }

  async check(): Promise<void> {
    const random = this.#random;
    await this.#open();
    await this.#write('overwrite');
    shim.checkIntercepted();
    await (random.chance(0.6) ? this.#crashWhileWriting() : this.#restart());
    await this.#write('overwrite');
    deepEqual(await this.#read(), this.#expected);
    ok((await this.#write('insert')) > 0, 'new keys are rejected in the end');
    if (random.chance(0.5)) await this.#restart();
    deepEqual(await this.#read(), this.#expected);
    const removal = random.pick(['clear', 'clear', 'delete', 'drop'] as const);
    await this.#call(random.pick(this.#peers), 'emptyAndSet', this.scenario.load, removal);
    await this.#restart();
    this.#expected = new Map([['after', 0]]);
    deepEqual(await this.#read(), this.#expected);
    await this.#write(random.pick(['append', 'appendMany'] as const));
    // Automatic trims stop at these entries.
    await this.#peers[0].run(async ({ tango }) => tango.forget(await tango.checkpoint()));
    await this.#call(this.#peers[0], 'emptyAndSet', this.scenario.load, 'clear');
    await Promise.all(this.#peers.map((peer) => peer.closeLog()));
  }

  async kill(): Promise<void> {
    await Promise.all(this.#peers.splice(0).map((peer) => peer.kill()));
  }

  async #open(): Promise<void> {
    const { quota, syncUs, isKnown, inProcesses, writers, options } = this.scenario;
    const variables = { ...shim.environment(), QUOTA: quota, SYNC_US: syncUs, NODE_NO_WARNINGS: 1 };
    const prefix = ['env', ...Object.entries(variables).map((pair) => pair.join('='))];
    if (isKnown) prefix.push('prlimit', `--fsize=${quota}`);
    this.#peers = Array.from({ length: inProcesses ? writers : 1 }, () => Peer.under(prefix));
    await Promise.all(
      this.#peers.map((peer) => peer.open({ directory: this.#directory, ...options })),
    );
  }

  async #restart(): Promise<void> {
    await Promise.all(this.#peers.map((peer) => peer.closeLog()));
    await this.kill();
    await this.#open();
  }

  async #crashWhileWriting(): Promise<void> {
    const peers = [...this.#peers];
    for (const peer of peers) peer.reports.length = 0;
    const task = this.#nextTask('overwrite');
    const bursts = Math.floor((task.to - task.from) / this.scenario.load.burst);
    const ended = this.#run(task).catch((error) => equal(error.code, 'EXITED', error));
    await Promise.race([ended, peers[0].reported(1 + this.#random.below(Math.max(1, bursts)))]);
    await this.kill();
    await ended;
    for (const versions of peers.flatMap(({ reports }) => reports as Written['versions'][]))
      for (const [key, version] of versions) this.#expected.set(key, version);
    await this.#open();
    const found = await this.#read();
    for (const [key, version] of this.#expected)
      ok((found.get(key) ?? -1) >= version, `version ${version} of ${key} is lost`);
    this.#expected = found;
  }

  /** Writes one and a half times the quota, and returns the number of rejected calls. */
  async #write(kind: Task['kind']): Promise<number> {
    const all = await this.#run(this.#nextTask(kind));
    for (const { versions } of all)
      for (const [key, version] of versions) this.#expected.set(key, version);
    return all.reduce((sum, { rejected }) => sum + rejected, 0);
  }

  #nextTask(kind: Task['kind']): Task {
    const { quota, writers, load } = this.scenario;
    const bytes = Math.min(load.valueBytes, kind.startsWith('append') ? ENTRY_BYTES_MAX : Infinity);
    const from = this.#nextVersion;
    this.#nextVersion += Math.ceil((1.5 * quota) / writers / bytes);
    return { kind, from, to: this.#nextVersion };
  }

  async #run(task: Task): Promise<Written[]> {
    const { inProcesses, writers, load } = this.scenario;
    const all = Array.from({ length: writers }, (_, i) => i);
    const calls = this.#peers.map((peer, i) =>
      this.#call<Written[]>(peer, 'writeInThreads', inProcesses ? [i] : all, load, task),
    );
    return (await Promise.all(calls)).flat();
  }

  #read(): Promise<Written['versions']> {
    return this.#call(this.#peers[0], 'read', this.scenario.load);
  }

  async #call<Result>(peer: Peer, name: keyof typeof Writers, ...args: unknown[]): Promise<Result> {
    type Calls = Record<string, (...args: unknown[]) => Result>;
    try {
      return await peer.run(
        async (scope, url, name, args) => (await scope.load<Calls>(url))[name](scope, ...args),
        ...([moduleUrl('disk/quota-writers'), name, args] as const),
      );
    } catch (error) {
      (error as Error).message += ` in ${name}(${JSON.stringify(args.at(-1))})`;
      throw error;
    }
  }
}

for (const seed of seedsOf(amount('SEEDS', { short: 1, long: 12 }))) {
  test(`a store under a quota keeps working: SEED=${seed}`, async () => {
    const run = new Run(seed);
    try {
      await run.check();
    } catch (error) {
      const file = 'dist/tango-objects/testing/disk/random-quotas.test.js';
      const repeat = `${IS_LONG ? 'LONG=1 ' : ''}SEED=${seed} node ${file}`;
      const text = `${(error as Error).message}\n${JSON.stringify(run.scenario)}\nrepeat: ${repeat}`;
      throw new Error(text, { cause: error });
    } finally {
      await run.kill();
    }
  });
}

quotas.run();
