/** Measures the CPU use of other processes during a measurement, because it distorts the results. */
import { cpus } from 'node:os';

/** The smallest load worth reporting, as a fraction of all cores. */
export const SHARE_MIN = 0.1;

interface Usage {
  /** Milliseconds since an arbitrary origin. */
  readonly nowMs: number;
  /** Idle milliseconds, summed over all cores. */
  readonly idleMs: number;
  /** The CPU time of this process. */
  readonly ownMs: number;
}

export class OtherLoad {
  readonly #cores = cpus().length;
  readonly #before = readUsage();

  /**
   * Returns the fraction of the machine that other processes have used since construction, from 0 to 1.
   *
   * @param childrenMs The CPU time of child processes, which counts as this process's own.
   */
  share(childrenMs = 0): number {
    const now = readUsage();
    return othersShare(this.#before, { ...now, ownMs: now.ownMs + childrenMs }, this.#cores);
  }

  /** Returns a warning for the report, or undefined if other processes used little CPU. */
  describe(): string | undefined {
    const share = this.share();
    if (!(share > SHARE_MIN)) return undefined;
    const percent = Math.round(100 * share);
    return `Other processes used ${percent} % of this machine, so the rates may be too low.`;
  }
}

/**
 * Returns the fraction of CPU time that was neither idle nor used by this process. It includes time stolen
 * by a hypervisor.
 */
export function othersShare(before: Usage, after: Usage, cores: number): number {
  const allMs = (after.nowMs - before.nowMs) * cores;
  const idleMs = after.idleMs - before.idleMs;
  const ownMs = after.ownMs - before.ownMs;
  return Math.max(0, allMs - idleMs - ownMs) / allMs;
}

function readUsage(): Usage {
  const { user, system } = process.cpuUsage();
  const idleMs = cpus().reduce((all, { times }) => all + times.idle, 0);
  return { nowMs: performance.now(), idleMs, ownMs: (user + system) / 1000 };
}
