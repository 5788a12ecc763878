/** The workloads for which checkpoints, playback and encoding are tuned. The tuned code names its row. */
import { once } from 'node:events';
import { parentPort, Worker, workerData } from 'node:worker_threads';
import { attach, open, type Tango, TangoObject } from '../../../index.ts';
import type { Experiment } from '../../harness/experiment.ts';

const KEYS = 1000;
const parameters = { changes: { quick: KEYS, full: 100 * KEYS } } as const;

export const experiment: Experiment<typeof parameters> = {
  name: 'checkpoints',
  title: 'Checkpoints and encoding',
  description:
    'The cost of checkpoints, of playback, of encoded values, and of changes near the data limit.',
  parameters,
  async run({ changes }, report) {
    for (const [name, measure] of Object.entries(ROWS)) {
      const work = { succeeded: changes, threads: measure === separateMaps ? 2 : 1 };
      report.add(
        { name, unit: 'ns', value: await measure(changes), parameters: { changes } },
        work,
      );
    }
  },
};

/** Each row resolves to nanoseconds: per call or change, except for the pause. */
const ROWS: Record<string, (changes: number) => Promise<number>> = {
  'set, two threads on separate maps': separateMaps,
  async 'get, array keys'(changes) {
    await using tango = await open({ compaction: false });
    const map = await tango.map('m');
    await fill({ set: (key, value) => map.set(['user', key], value) }, KEYS, KEYS, Number);
    return await nsEach(5 * changes, async () => {
      for (let n = 0; n < 5 * changes; n++) map.get(['user', n % KEYS]);
    });
  },
  async 'played, object values'(changes) {
    await using tango = await open({ compaction: false });
    await fill(await tango.map('m'), changes, KEYS, recordOf);
    await using other = await attach(tango.handle);
    return await nsEach(changes, () => other.map('m'));
  },
  async 'played, many maps'(changes) {
    await using tango = await open({ compaction: false });
    await using other = await attach(tango.handle);
    const names = Array.from({ length: Math.ceil(changes / 40) }, (_, n) => `m${n}`);
    const maps = await Promise.all(names.map((name) => tango.map(name)));
    const views = await Promise.all(names.map((name) => other.map(name)));
    // With so few changes per map, playing them is faster than restoring the checkpoint.
    const count = 6 * maps.length;
    for (let n = 0; n < count; n++) maps[n % maps.length].setSync(0, n);
    await tango.checkpoint();
    return await nsEach(count, async () => views[0].get(0));
  },
  async 'played, commits that read another map'(changes) {
    await using tango = await open({ compaction: false });
    await using other = await attach(tango.handle);
    const [read, written, rival] = [
      await tango.map('a'),
      await tango.map('b'),
      await other.map('a'),
    ];
    const count = changes / 5;
    for (let n = 0; n < count; n++) {
      tango.transactSync(() => {
        written.setSync(n % KEYS, read.has('absent'));
        // Put an entry of the first map between the snapshot and the commit.
        rival.setSync(0, n);
      });
    }
    await using reader = await attach(tango.handle);
    return await nsEach(count, () => reader.map('b'));
  },
  async 'longest pause, values in the log'(changes) {
    await using tango = await open({ compaction: false });
    const map = await tango.map('m', { values: 'log' });
    await fill(map, changes, changes, String);
    // Overwrite the keys in another order, so that their locations have to be sorted.
    await fill(
      { set: (key, value) => map.set((key * 7919) % changes, value) },
      changes,
      changes,
      String,
    );
    let [pauseMs, tickMs] = [0, performance.now()];
    const tick = (): void => {
      [pauseMs, tickMs] = [Math.max(pauseMs, performance.now() - tickMs), performance.now()];
    };
    const timer = setInterval(tick, 1);
    await tango.checkpoint().finally(() => clearInterval(timer));
    tick();
    return 1e6 * pauseMs;
  },
  async 'update near the data limit'(changes) {
    await using tango = await open({ logBytes: 2 ** 21 });
    const text = await tango.object(Text, 'text');
    await text.append('x'.repeat(800_000));
    const count = changes / 100;
    return await nsEach(count, () =>
      Promise.all(Array.from({ length: count }, () => text.append('x'))),
    );
  },
};

/** An application's class, whose growth the runtime has to measure by encoding its state. */
class Text extends TangoObject<string> {
  #text = '';
  readonly append = (text: string) => this.update(text);

  protected apply(text: string): void {
    this.#text += text;
  }

  protected checkpoint(): string {
    return this.#text;
  }

  protected restore(text: string): void {
    this.#text = text;
  }
}

function recordOf(n: number) {
  return { size: n, owner: 'user', tags: ['a', 'b'] };
}

async function nsEach(count: number, body: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await body();
  return (1e6 * (performance.now() - startMs)) / count;
}

/** Makes `changes` sets of `keys` keys, KEYS in each tick. */
async function fill(
  map: { set(key: number, value: unknown): Promise<unknown> },
  changes: number,
  keys: number,
  valueAt: (n: number) => unknown,
): Promise<void> {
  for (let n = 0; n < changes; n += KEYS)
    await Promise.all(
      Array.from({ length: KEYS }, (_, i) => map.set((n + i) % keys, valueAt(n + i))),
    );
}

async function separateMaps(changes: number): Promise<number> {
  await using tango = await open();
  const worker = new Worker(new URL(import.meta.url), {
    workerData: { separateMaps: tango.handle, changes },
  });
  await once(worker, 'message');
  return await nsEach(20 * changes, () =>
    Promise.all([setOwn(tango, 'a', changes), once(worker, 'exit')]),
  );
}

async function setOwn(tango: Tango, name: string, changes: number): Promise<void> {
  await fill(await tango.map(name), 10 * changes, KEYS, Number);
}

if (workerData?.separateMaps !== undefined) void runWorker();

async function runWorker(): Promise<void> {
  await using tango = await attach(workerData.separateMaps);
  parentPort?.postMessage('ready');
  await setOwn(tango, 'b', workerData.changes);
}
