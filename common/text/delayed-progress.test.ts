/** Tests when and how the progress of a long task is shown. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { DelayedProgress } from './delayed-progress.ts';

const delayed = suite('delayed progress');

/** Reports at each of the times, and returns what was written. */
function writtenAt(times: readonly number[], isTTY: boolean): string[] {
  const written: string[] = [];
  let nowMs = 0;
  const stream = { isTTY, columns: 80, write: (text: string) => written.push(text) };
  using progress = new DelayedProgress('starting', { stream, now: () => nowMs });
  for (nowMs of times) progress.report(() => `at ${nowMs}`);
  return written;
}

delayed('a task that takes less than a second shows nothing', () => {
  for (const isTTY of [false, true]) assert.equal(writtenAt([0, 500, 999], isTTY), []);
});

delayed('prints a line every five seconds if the output is not a terminal', () => {
  assert.equal(writtenAt([1000, 2000, 5999, 6000], false), [
    'progress: at 1000 (1 s)\n',
    'progress: at 6000 (6 s)\n',
  ]);
});

delayed('updates one line on a terminal, and erases it at the end', () => {
  assert.equal(writtenAt([1000, 1050, 1100], true), [
    '\r\x1b[2Kprogress: at 1000 (1 s)',
    '\r\x1b[2Kprogress: at 1100 (1 s)',
    '\r\x1b[2K',
  ]);
});

delayed('the timer shows progress even if the task never reports', async () => {
  const { promise, resolve } = withResolver();
  const times = [0];
  const options = { stream: { write: resolve }, now: () => times.pop() ?? 3000 };
  // The timer of the progress line does not keep the process alive.
  const alive = setInterval(() => {}, 1000);
  using _progress = new DelayedProgress('starting', options);
  assert.is(await promise.finally(() => clearInterval(alive)), 'progress: starting (3 s)\n');
});

function withResolver(): { promise: Promise<string>; resolve: (text: string) => void } {
  let resolve = (_text: string): void => {};
  const promise = new Promise<string>((settle) => {
    resolve = settle;
  });
  return { promise, resolve };
}

delayed.run();
