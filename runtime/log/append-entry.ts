/** Appends entries from within a procedure. */
import { EntryKind } from '../../shared-memory/entry-layout.ts';
import type { LogAccess } from './log-access.ts';
import type { Position, StreamId } from './log-entry.ts';
import { type Procedure, pause } from './procedure.ts';

/** The interval at which a procedure checks whether its appends have completed. */
const POLL_MS = 0.05;
/**
 * The maximum number of concurrent appends to etcd. A round trip is slow, and a checkpoint consists of many
 * entries.
 */
const CONCURRENCY_MAX = 64;

/**
 * Runs a series of appends. With etcd they run concurrently, so the entries may not be in the order of the
 * calls.
 */
export class EntryAppends {
  readonly #client: LogAccess;
  readonly urgent: boolean;
  readonly #concurrencyMax: number;
  #pending = 0;
  #failure: { readonly error: unknown } | undefined;

  /** @param urgent See AppendRequest.urgent. */
  constructor(client: LogAccess, urgent = true) {
    this.#client = client;
    this.urgent = urgent;
    // A local append has no network latency to hide, so one at a time is enough.
    this.#concurrencyMax = client.memory.capabilities.isRemote ? CONCURRENCY_MAX : 1;
  }

  /**
   * Starts appending a copy of the payload, and waits until another append may start. Throws if any append
   * has failed.
   *
   * @param appended Called with the entry's position, at the latest before end() returns.
   */
  *add(
    payload: Uint8Array,
    streams: readonly StreamId[],
    kind: EntryKind,
    appended: (position: Position) => void,
  ): Procedure<void> {
    this.#pending++;
    const completion = {
      done: (position: Position) => {
        this.#pending--;
        appended(position);
      },
      failed: (error: unknown) => {
        this.#pending--;
        this.#failure ??= { error };
      },
    };
    this.#client.append(payload, streams, this.urgent, completion, kind);
    while (this.#pending >= this.#concurrencyMax) yield* pause(POLL_MS);
    if (this.#failure !== undefined) yield* this.end();
  }

  /** Waits until every entry is on all of its replicas. Throws the error of the first append that failed. */
  *end(): Procedure<void> {
    while (this.#pending > 0) yield* pause(POLL_MS);
    if (this.#failure !== undefined) throw this.#failure.error;
  }
}

/** Appends an entry for the log's internal use, and waits until every replica holds it. */
export function* appendSystemEntry(client: LogAccess, payload: Uint8Array): Procedure<void> {
  const appends = new EntryAppends(client);
  yield* appends.add(payload, [], EntryKind.SYSTEM, () => {});
  yield* appends.end();
}
