/** Runs the trial of a peer, so that its failure or its hang does not stop the experiment. */

/** A trial that failed twice has two of these. Its results then have no value for the peer. */
export interface PeerFailure {
  readonly peer: string;
  readonly reason: string;
  readonly isRepeat: boolean;
}

/** A trial should release its processes and connections when the signal is aborted. */
export type PeerTrial<T> = (signal: AbortSignal) => Promise<T>;

/** Repeats a trial once if it rejects or exceeds `msMax`. Resolves to undefined if the repeat fails too. */
export async function runPeerTrial<T>(
  peer: string,
  trial: PeerTrial<T>,
  msMax: number,
  onFailure: (failure: PeerFailure) => void,
): Promise<T | undefined> {
  for (const isRepeat of [false, true]) {
    const stop = new AbortController();
    const { promise: timedOut, reject } = Promise.withResolvers<never>();
    const timer = setTimeout(reject, msMax, new Error(`timed out after ${msMax / 1000} s`));
    try {
      return await Promise.race([trial(stop.signal), timedOut]);
    } catch (error) {
      stop.abort();
      // If the clean-up has failed too, the trial's own error is nested.
      let cause = error as Error & { suppressed?: Error };
      while (cause.suppressed) cause = cause.suppressed;
      onFailure({ peer, reason: cause.message, isRepeat });
    } finally {
      clearTimeout(timer);
    }
  }
  return undefined;
}

export function describeFailure({ peer, reason, isRepeat }: PeerFailure): string {
  const outcome = isRepeat ? 'failed again, and was left out' : 'failed, and was repeated';
  return `A trial of ${peer} ${outcome}: ${reason}`;
}
