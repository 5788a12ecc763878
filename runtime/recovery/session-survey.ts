/**
 * Ends the sessions of this process's stalled threads, and reports which sessions are alive. It is used if
 * other processes share the log, because they cannot read the heartbeats in this process's memory.
 */
import type { LogMemory } from '../../actors/log-memory.ts';
import type { LivenessReport } from '../../shared-memory/process-table.ts';
import {
  type StallDetector,
  sessionPollMs,
  sessionStallDetector,
} from '../../shared-memory/stalls.ts';
import type { LogAccess } from '../log/log-access.ts';

export class SessionSurvey {
  /** The interval at which endStalledSessions() must be called. */
  readonly pollMs: number;
  readonly #memory: LogMemory;
  readonly #stalls: StallDetector;

  /** @param batchMs The longest period whose polls the caller makes all at once. */
  constructor({ memory, times }: Pick<LogAccess, 'memory' | 'times'>, batchMs = 0) {
    this.#memory = memory;
    this.pollMs = sessionPollMs(times.sessionTimeoutMs);
    this.#stalls = sessionStallDetector(memory.views, times.sessionTimeoutMs, batchMs);
  }

  endStalledSessions(): void {
    const { threads, views } = this.#memory;
    for (let thread = 0; thread < threads.count; thread++) {
      const incarnation = threads.tenant(thread);
      if (incarnation === 0) continue;
      this.#stalls.poll(thread, incarnation);
      const beats = this.#stalls.stalledAt(thread, incarnation);
      if (beats !== undefined) views.endSession(thread, beats);
    }
  }

  /** Ends every thread's session. Call it if other processes may have considered this process dead. */
  endAllSessions(): void {
    const { threads, views } = this.#memory;
    for (let thread = 0; thread < threads.count; thread++) {
      // Retry if a heartbeat of the thread races with ending its session.
      while (!views.endSession(thread, views.beats(thread)));
    }
  }

  report(): LivenessReport {
    const { threads, views } = this.#memory;
    // Read `upTo`, the highest incarnation that has used a session, FIRST. The owner assigns thread indexes
    // in the order of the incarnations, so the loop below finds every live thread up to `upTo`.
    const upTo = views.users();
    const living: [number, number][] = [];
    for (let thread = 0; thread < threads.count; thread++) {
      const session = views.session(thread);
      // Read the incarnation AFTER the session, so that the session belongs to it or to an earlier one.
      const incarnation = threads.tenant(thread);
      if (incarnation > 0 && incarnation <= upTo) living.push([incarnation, session]);
    }
    return { upTo, living };
  }
}
