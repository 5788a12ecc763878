/** Names the steps of `tango.upgrade()` by their order, for tests in which the names do not matter. */
import type { UpgradeStep } from '../../tango.ts';

export function numbered(steps: readonly UpgradeStep[]): Record<string, UpgradeStep> {
  return Object.fromEntries(steps.map((step, i) => [`step${i + 1}`, step]));
}
