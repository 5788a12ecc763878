import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { othersShare } from './other-load.ts';
import { wrap } from './run-report.ts';

const report = suite('run report');

report('wraps lines between words at the terminal width', () => {
  const text = '  1.3 s  unit 1 killed: 3 ms without service, whole after 20 ms';
  assert.is(wrap(text, 9, Number.POSITIVE_INFINITY), text);
  assert.equal(wrap(text, 9, 40).split('\n'), [
    '  1.3 s  unit 1 killed: 3 ms without',
    '         service, whole after 20 ms',
  ]);
  assert.is(wrap('unbreakable', 2, 5), 'unbreakable');
});

report('attributes CPU time that is neither idle nor ours to other processes', () => {
  const before = { nowMs: 100, idleMs: 1000, ownMs: 50 };
  const after = (idleMs: number, ownMs: number) => ({ nowMs: 1100, idleMs, ownMs });
  assert.is(othersShare(before, after(1000, 2050), 2), 0);
  assert.is(othersShare(before, after(2000, 1050), 2), 0);
  assert.is(othersShare(before, after(1500, 550), 2), 0.5);
  // Coarse clocks must not produce a negative share.
  assert.is(othersShare(before, after(2010, 1050), 2), 0);
});

report.run();
