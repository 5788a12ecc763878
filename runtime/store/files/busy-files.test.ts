import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { retryWhileBusy } from './busy-files.ts';

const busyFiles = suite('busy files');

/** Retries a change that fails `failures` times. Returns its result or error, and the delays. */
function outcomeOf(platform: typeof process.platform, code: string, failures: number) {
  const delays: number[] = [];
  const change = (): string => {
    if (delays.length < failures) throw Object.assign(new Error(code), { code });
    return 'done';
  };
  try {
    return { result: retryWhileBusy(change, platform, (ms) => void delays.push(ms)), delays };
  } catch (error) {
    return { result: (error as Error).message, delays };
  }
}

busyFiles('retries on Windows until the file is free', () => {
  assert.equal(outcomeOf('win32', 'EPERM', 0), { result: 'done', delays: [] });
  for (const code of ['EPERM', 'EACCES', 'EBUSY', 'ENOTEMPTY'])
    assert.equal(outcomeOf('win32', code, 3), { result: 'done', delays: [1, 2, 4] });
});

busyFiles('gives up after two seconds, and names the likely cause', () => {
  const { result, delays } = outcomeOf('win32', 'EPERM', Infinity);
  assert.is(result, 'EPERM; another program may have the file open');
  assert.is(
    delays.reduce((sum, ms) => sum + ms),
    2047,
  );
});

busyFiles('does not retry after other errors, or on other systems', () => {
  assert.equal(outcomeOf('win32', 'ENOSPC', 1), { result: 'ENOSPC', delays: [] });
  assert.equal(outcomeOf('linux', 'EPERM', 1), { result: 'EPERM', delays: [] });
});

busyFiles.run();
