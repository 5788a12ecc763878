/** A workload that repeatedly overwrites a map with values that identify their key and writer. */
import type { TangoLogMap } from '../../map/tango-log-map.ts';

export interface ChurnValue {
  readonly key: number;
  readonly writer: number;
  readonly count: number;
  readonly fill: string;
}

export type ChurnMap = TangoLogMap<number, ChurnValue>;

export interface ChurnOptions {
  readonly keys: number;
  readonly valueBytes: number;
  /** The writing thread's number, which also seeds the random keys. */
  readonly writer: number;
  /** The number of rounds. Each round makes a few changes. */
  readonly rounds: number;
}

const CHANGES_PER_ROUND = 4;

export function churnValue(key: number, writer: number, count: number, bytes: number): ChurnValue {
  return { key, writer, count, fill: String.fromCharCode(97 + (key % 26)).repeat(bytes) };
}

/** Throws if the value was not written for this key. */
export function checkChurnValue(key: number, value: ChurnValue | undefined, bytes: number): void {
  if (value === undefined) return;
  const { writer, count, fill } = value;
  const expected = churnValue(key, writer, count, bytes);
  if (value.key === key && fill === expected.fill) return;
  throw new Error(`another value was read: key=${key}, value=${value.key}:${writer}:${count}`);
}

/** Sets random keys and verifies values that any writer has set. Calls `onRound` after each round. */
export async function churn(
  map: ChurnMap,
  { keys, valueBytes, writer, rounds }: ChurnOptions,
  onRound: (turn: number) => void = () => {},
): Promise<void> {
  let chance = writer + 1;
  const next = (): number => {
    chance = (Math.imul(chance, 1_103_515_245) + 12_345) & 0x7fff_ffff;
    return (chance >>> 8) % keys;
  };
  for (let turn = 0; turn < rounds; turn++) {
    const changes: Promise<void>[] = [];
    for (let i = 0; i < CHANGES_PER_ROUND; i++) {
      const key = next();
      changes.push(map.set(key, churnValue(key, writer, turn, valueBytes)));
    }
    await Promise.all(changes);
    const key = next();
    checkChurnValue(key, map.get(key), valueBytes);
    onRound(turn);
  }
}
