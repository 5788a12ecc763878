/** The workloads for which checkpoints and the value codec are tuned. The tuned code names its row. */
import { once } from 'node:events';
import { parentPort, Worker, workerData } from 'node:worker_threads';
import { attach, open, type Tango, TangoObject } from '../../../index.ts';
import type { Experiment } from '../../harness/experiment.ts';

const KEYS = 1000;
const parameters = { changes: { quick: KEYS, full: 100 * KEYS } } as const;

export const experiment: Experiment<typeof parameters> = {
  name: 'checkpoints',
  title: 'Checkpoints and encoding',
  description: 'The cost of checkpoints, of object values, and of changes near the data limit.',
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

/** Each row resolves to nanoseconds: per change, except for the pause. */
const ROWS: Record<string, (changes: number) => Promise<number>> = {
  'set, two threads on separate maps': separateMaps,
  async 'played, object values'(changes) {
    await using tango = await open({ compaction: false });
    await fill(await tango.map('m'), changes, KEYS, recordOf);
    await using other = await attach(tango.handle);
    return await nsEach(changes, () => other.map('m'));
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
