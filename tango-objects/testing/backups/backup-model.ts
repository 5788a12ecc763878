/** Numbered transactions that a seed determines, and the state after each of them. */
import * as assert from 'uvu/assert';
import { Random } from '../../../actors/simulation/random.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import type { Tango } from '../../tango.ts';

/** What a process of model.test.ts does. */
export interface Task {
  readonly seed: number;
  readonly round: number;
  readonly options: OpenOptions;
  readonly backup: string;
  readonly keepMs: number;
  /** If false, the process only makes steps. */
  readonly isWriter: boolean;
  /** If true, the clock is wrong by years during some steps, which are not reported. */
  readonly hasWrongClocks: boolean;
}

/** A finished step. At the time `atMs`, the backup had the state after a transaction from `min` to `max`. */
export type FinishedStep = Readonly<Record<'min' | 'max' | 'atMs', number>>;

type Change = [map: 'plain' | 'logged', key: string | number, value: unknown];

/** Returns the changes of transaction `n`. An undefined value deletes the key. */
export function changesOf(seed: number, n: number): Change[] {
  const random = new Random(seed, String(n));
  const changes = Array.from({ length: 1 + random.below(3) }, (): Change => {
    const length = random.chance(1 / 40) ? 20_000 + random.below(100_000) : random.below(300);
    const value = random.chance(0.2) ? undefined : `${n}:`.padEnd(length, 'abc'[n % 3]);
    return [random.chance(0.5) ? 'plain' : 'logged', random.below(200), value];
  });
  return [...changes, ['plain', 'n', n]];
}

export async function mapsOf(tango: Tango) {
  return { plain: await tango.map('plain'), logged: await tango.map('logged', { values: 'log' }) };
}

/** Compares a store with the model, and resolves to the number of its last transaction. */
export async function checkStore(seed: number, tango: Tango): Promise<number> {
  const maps = await mapsOf(tango);
  const [last, model] = [Number(maps.plain.get('n') ?? 0), { plain: new Map(), logged: new Map() }];
  for (let n = 1; n <= last; n++)
    for (const [map, key, value] of changesOf(seed, n))
      value === undefined ? model[map].delete(key) : model[map].set(key, value);
  for (const name of ['plain', 'logged'] as const) {
    assert.is(maps[name].size, model[name].size, `the size of ${name} after ${last}`);
    for (const [key, value] of model[name])
      assert.ok((await maps[name].get(key)) === value, `${name}[${key}] after ${last}`);
  }
  return last;
}
