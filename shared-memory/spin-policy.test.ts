import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { SpinPolicy } from './spin-policy.ts';

const spinPolicy = suite('spin policy');

/** Runs `count` waits, and returns how many of them spun. Work arrives during the spin if `isPrompt`. */
function countSpins(policy: SpinPolicy, count: number, isPrompt: boolean): number {
  let spins = 0;
  for (let i = 0; i < count; i++) {
    if (policy.shouldSpin()) spins++;
    while (!isPrompt && policy.shouldSpin());
    policy.endWait();
  }
  return spins;
}

spinPolicy('stops spinning while spins find no work, and resumes when a probe does', () => {
  let nowMs = 0;
  const policy = new SpinPolicy(() => nowMs++);
  assert.is(countSpins(policy, 100, true), 100);
  assert.ok(countSpins(policy, 1000, false) < 15);
  countSpins(policy, 300, true);
  assert.is(countSpins(policy, 100, true), 100);
});

spinPolicy.run();
