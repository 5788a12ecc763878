/** Appends as steps of a procedure. */
import { EntryKind } from '../../shared-memory/entry-layout.ts';
import type { LogAccess } from './log-access.ts';
import type { Position, StreamId } from './log-entry.ts';
import { type Procedure, pause } from './procedure.ts';

const POLL_MS = 0.05;
/** A cluster takes a while to answer, and a checkpoint has many parts. */
const UNDER_WAY_MAX = 64;

/** Several appends at a time. Their positions may be in another order than the calls. */
export class EntryAppends {
  readonly #client: LogAccess;
  readonly urgent: boolean;
  readonly #underWayMax: number;
  #underWay = 0;
  #failure: { readonly error: unknown } | undefined;

  /** `urgent`: see Appended. */
  constructor(client: LogAccess, urgent = true) {
    this.#client = client;
    this.urgent = urgent;
    // Within a process there is nothing to wait for.
    this.#underWayMax = client.memory.capabilities.appendsLocally ? 1 : UNDER_WAY_MAX;
  }

  /**
   * Appends a copy of the payload; `appended` learns its position, at the latest before end() has ended.
   * Throws as end().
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

  /** Ends once every replica holds each entry. Throws what any of the appends has failed with. */
  *end(): Procedure<void> {
    while (this.#underWay > 0) yield* pause(POLL_MS);
    if (this.#failure !== undefined) throw this.#failure.error;
  }
}

/** For the log's own work: ends once every replica holds the entry. */
export function* appendSystemEntry(client: LogAccess, payload: Uint8Array): Procedure<void> {
  const appends = new EntryAppends(client);
  yield* appends.add(payload, [], EntryKind.SYSTEM, () => {});
  yield* appends.end();
}
