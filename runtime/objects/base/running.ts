import type { LogClient } from '../records/log.ts';

/**
 * The clients whose transaction functions are on this thread's stack, outermost first. They may belong to
 * different logs, because one transaction function can call another.
 */
export const running: LogClient[] = [];
