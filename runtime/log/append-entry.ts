/** Appends entries from within a procedure. */
import { EntryKind } from '../../shared-memory/entry-layout.ts';
import type { LogAccess } from './log-access.ts';
import type { Position, StreamId } from './log-entry.ts';
import { type Procedure, pause } from './procedure.ts';

const POLL_MS = 0.05;
/** The most concurrent appends to etcd. A round trip is slow, and a checkpoint consists of many entries. */
const UNDER_WAY_MAX = 64;

/** Runs several appends concurrently. Their positions may be in a different order than the calls. */
export class EntryAppends {
  readonly #client: LogAccess;
  readonly urgent: boolean;
  readonly #underWayMax: number;
  #underWay = 0;
  #failure: { readonly error: unknown } | undefined;

  /** @param urgent See Appended.urgent. */
  constructor(client: LogAccess, urgent = true) {
    this.#client = client;
    this.urgent = urgent;
    // A local append has no network latency to hide, so one at a time is enough.
    this.#underWayMax = client.memory.capabilities.appendsLocally ? 1 : UNDER_WAY_MAX;
  }

  /**
   * Starts appending a copy of the payload. Throws if any append has failed.
   *
   * @param appended Called with the entry's position, at the latest before end() returns.
   */
  *add(
    payload: Uint8Array,
    streams: readonly StreamId[],
    kind: EntryKind,
    appended: (position: Position) => void,
  ): Procedure<void> {
    this.#underWay++;
    const completion = {
      done: (position: Position) => {
        this.#underWay--;
        appended(position);
      },
      failed: (error: unknown) => {
        this.#underWay--;
        this.#failure ??= { error };
      },
    };
    this.#client.append(payload, streams, this.urgent, completion, kind);
    while (this.#underWay >= this.#underWayMax) yield* pause(POLL_MS);
    if (this.#failure !== undefined) yield* this.end();
  }

  /** Waits until every entry is on all of its replicas. Throws the error of the first append that failed. */
  *end(): Procedure<void> {
    while (this.#underWay > 0) yield* pause(POLL_MS);
    if (this.#failure !== undefined) throw this.#failure.error;
  }
}

/** Appends an entry for the log's internal use, and waits until every replica holds it. */
export function* appendSystemEntry(client: LogAccess, payload: Uint8Array): Procedure<void> {
  const appends = new EntryAppends(client);
  yield* appends.add(payload, [], EntryKind.SYSTEM, () => {});
  yield* appends.end();
}
