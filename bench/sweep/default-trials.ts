/** The default duration and number of trials per point. */

export const DEFAULT_TRIALS = { seconds: 1, repeats: 5 } as const;

/** The duration and number of trials with `--quick`, which is only a smoke test. */
export const QUICK_TRIALS = { seconds: 0.1, repeats: 1 } as const;
