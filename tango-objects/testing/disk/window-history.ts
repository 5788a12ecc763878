/** For window.test.ts: writes a history that is larger than the window, and reads it back in every way. */
import * as assert from 'uvu/assert';
import type { Tango } from '../../tango.ts';

export const STREAM = 7;
const VALUE_BYTES = 24 * 1024;
const SNAPSHOTS = 5;

/** Returns a value that starts with `label`, so that it can be found in the store's file. */
export function bytesOf(label: string): Buffer {
  return Buffer.alloc(VALUE_BYTES, '.').fill(`<${label}>`, 0, label.length + 2);
}

export function assertBytes(found: Uint8Array | undefined, label: string): void {
  assert.ok(found !== undefined && bytesOf(label).equals(found), `the bytes of ${label}`);
}

/**
 * Adds `count` steps of 48 KiB: each changes a register, then appends an entry to STREAM. Returns `steps`,
 * the positions of these entries.
 */
export async function writeHistory(
  tango: Tango,
  count: number,
  steps: number[] = [],
): Promise<number[]> {
  const register = await tango.register<Uint8Array>('value');
  for (const end = steps.length + count; steps.length < end;) {
    await register.set(new Uint8Array(bytesOf(`value ${steps.length}`)));
    const position = await tango.log.append(bytesOf(`entry ${steps.length}`), {
      streams: [STREAM],
    });
    steps.push(position);
  }
  await tango.flush();
  return steps;
}

export async function checkHistory(tango: Tango, steps: readonly number[]): Promise<void> {
  for (let part = 0; part < SNAPSHOTS; part++) {
    const i = Math.floor((part * steps.length) / SNAPSHOTS);
    const snapshot = await tango.at(steps[i]);
    assertBytes((await snapshot.register<Uint8Array>('value')).get(), `value ${i}`);
    snapshot.close();
  }
  let count = 0;
  const to = await tango.sync();
  for await (const { updates } of tango.changes<{ set: Uint8Array }>({ from: 0, to })) {
    assertBytes(updates[0].operation.set, `value ${count++}`);
  }
  assert.is(count, steps.length);
  for (let i = steps.length - 1; i >= 0; i -= 3) {
    const entry = await tango.log.read(steps[i]);
    assertBytes(entry.kind === 'data' ? entry.payload : undefined, `entry ${i}`);
  }
  assert.equal(await positionsOf(tango), steps);
  assert.equal(await positionsOf(tango, [STREAM]), steps);
  const cursor = tango.log.stream(STREAM);
  await cursor.sync();
  count = 0;
  cursor.playSync(({ payload }) => assertBytes(payload, `entry ${count++}`));
  assert.is(count, steps.length);
}

/** The positions of the entries of STREAM among those that `log.entries` delivers. */
export async function positionsOf(tango: Tango, streams?: number[]): Promise<number[]> {
  const positions: number[] = [];
  for await (const entry of tango.log.entries(streams && { streams })) {
    if (entry.streams.includes(STREAM)) positions.push(entry.position);
  }
  return positions;
}
