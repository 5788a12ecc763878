import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { EntryKind } from '../../shared-memory/entry-layout.ts';
import { within } from '../../shared-memory/testing/within.ts';
import type { Procedure } from '../log/procedure.ts';
import { clientOfLog } from '../testing/client-of-log.ts';
import { encodeEntries } from './entry-batch.ts';
import { isInLog, LogFollower } from './log-follower.ts';

const logFollower = suite('following the cluster');

logFollower('a new gateway trims local entries that other processes have trimmed', () => {
  const client = clientOfLog(10);
  const follower = new LogFollower(client, () => {});
  const run = (procedure: Procedure<unknown>): unknown => {
    let result: { readonly value: unknown } | undefined;
    const failed = (error: unknown): never => {
      throw error;
    };
    client.run(procedure, { done: (value) => (result = { value }), failed });
    assert.ok(result, 'no other process is needed');
    return result.value;
  };
  follower.enqueue({ position: 6, bytes: undefined });
  run(follower.placeBacklog());
  assert.is(run(follower.trim(() => 4)), false);
  assert.is(client.memory.sequencer.trimMark(), 4);
  assert.is(run(follower.trim(() => 10)), true);
  assert.is(client.memory.sequencer.trimMark(), 6);
});

/** Returns a batch that exceeds the follower's queue limit. */
function batch(): Uint8Array {
  const payload = new Uint8Array(60_000);
  const entry = { kind: EntryKind.APPLICATION, writer: 70_000, sequence: 1, streams: [], payload };
  return encodeEntries(Array.from({ length: 300 }, () => entry));
}

/** Returns whether the follower was ready before the batch was played, and whether the whole batch fitted. */
async function readiness(freePositions: number): Promise<boolean[]> {
  const client = clientOfLog(0);
  const position = client.space.positionsMax - freePositions;
  client.memory.sequencer.setTail(position);
  const follower = new LogFollower(client, () => {});
  follower.enqueue({ position, bytes: batch() });
  let isReady = false;
  const ready = follower.ready().then(() => {
    isReady = true;
  });
  await Promise.resolve();
  const before = isReady;
  client.run(follower.placeBacklog(), { done: () => {}, failed: () => {} });
  await within(1000, 'more may come', ready);
  return [before, client.tail() === position + 300];
}

logFollower('accepts more batches once its backlog is small', async () => {
  assert.equal(await readiness(1000), [false, true]);
});

logFollower('accepts more batches if the log is full, because they may bring a trim', async () => {
  assert.equal(await readiness(10), [false, false]);
});

logFollower("distinguishes this process's log from a different log", () => {
  const client = clientOfLog(0);
  const follower = new LogFollower(client, () => {});
  const entries = (...texts: string[]): Uint8Array =>
    encodeEntries(
      texts.map((text, sequence) => {
        const payload = Buffer.from(text);
        return { kind: EntryKind.APPLICATION, writer: 70_000, sequence, streams: [], payload };
      }),
    );
  follower.enqueue({ position: 0, bytes: entries('a', 'b') });
  client.run(follower.placeBacklog(), { done: () => {}, failed: () => {} });
  assert.is(client.tail(), 2);
  assert.ok(isInLog(client, 0, entries('a', 'b', 'new')));
  assert.ok(isInLog(client, 1, entries('b')));
  assert.not(isInLog(client, 0, entries('a', 'x')));
  assert.not(isInLog(client, 1, entries('')));
});

logFollower.run();
