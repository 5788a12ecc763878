/** A look at the clock for each append would cost more than a few per cent. */
export const APPENDS_PER_TIMED = 64;

/** What one client has done; plain numbers of its own thread. */
export class ClientCounters {
  appends = 0;
  appendedBytes = 0;
  /** Appends whose time was taken, and the sum of their times. */
  timedAppends = 0;
  timedAppendNs = 0;
  /** Appends that met an answer other than OK on their way. */
  disturbedAppends = 0;
  /** Appends on the mailbox link that did without the actors (late-actors.ts). */
  sparedAppends = 0;
  reads = 0;
  /** Entries fetched from a storage unit's memory. */
  fetches = 0;
  /** Values copied down a chain for a writer that had not finished. */
  repairs = 0;
  /** Positions this client decided as junk. */
  fills = 0;
  trims = 0;
  /** Checkpoints of all objects that this client wrote. */
  checkpoints = 0;
  /** Projections this client installed. */
  reconfigurations = 0;
  /** Attempts of transactions that have lost. */
  conflicts = 0;

  /** An append has ended whose time is taken: each APPENDS_PER_TIMED-th. */
  timed(ms: number): void {
    this.timedAppends++;
    this.timedAppendNs += Math.round(ms * 1e6);
  }
}
