/**
 * The options `historyBytes` and `compaction`, which the directory stores (protocol.md#stored-options). An
 * option that this process was given applies to it. Otherwise the stored value applies.
 */

import { nominalBytes } from '../../../actors/log-memory.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { DIRECTORY_ID } from '../base/checkpoint-index.ts';
import type { StoredOptions } from '../base/directory-operations.ts';
import { appendToDirectory } from '../checkpoints/record-appender.ts';
import type { ThreadContext } from '../playback/thread-context.ts';
import { type Procedure, untilDurableOrRejected } from '../records/log.ts';
import { type ObjectRecord, RecordKind } from '../records/record.ts';
import { ANY_GENERATION } from '../sessions/own-session.ts';

/** By default, the history's share of the log is `compaction.trigger`, clamped to these bounds. */
const [HISTORY_SHARE_MIN, HISTORY_SHARE_MAX] = [1 / 4, 7 / 16];

interface RetentionContext extends Pick<ThreadContext, 'client' | 'playback'> {
  readonly directory: { readonly options: StoredOptions; readonly isNew: boolean };
}

/** A change that is about to be appended. */
export interface PendingChange {
  readonly record: ObjectRecord;
  readonly generation?: number | undefined;
}

export class Retention {
  /** Set by an object whose changes look like those of the library. See ObjectBinding.beginWriting. */
  isWriter = false;
  readonly #context: RetentionContext;
  readonly #trigger: number;
  /** The given options that this thread has yet to compare with the log. A tool stores none. */
  readonly #unstored: { historyBytes?: number | undefined; compaction?: boolean | undefined };

  /** @param trigger The option `compaction.trigger`, or 0 if `compaction` is false. */
  constructor(context: RetentionContext, trigger: number) {
    const { historyBytes, compaction, isTool } = context.client.memory.sizes;
    this.#context = context;
    this.#trigger = trigger;
    this.#unstored = isTool ? {} : { historyBytes, compaction };
  }

  /** Whether this thread writes checkpoints and trims by itself. `historyBytes` implies that it does. */
  get isCompacted(): boolean {
    const { historyBytes, compaction } = this.#context.client.memory.sizes;
    if (this.#trigger === 0) return false;
    return (
      compaction ??
      (historyBytes !== undefined || this.#context.directory.options.compaction !== false)
    );
  }

  /** A tool retains everything, because a log of format 4 or earlier does not say what it needs. */
  get historyBytes(): number {
    const { historyBytes, isTool } = this.#context.client.memory.sizes;
    if (historyBytes !== undefined || isTool) return historyBytes ?? Infinity;
    return this.#context.directory.options.historyBytes ?? this.#defaultBytes(this.#trigger);
  }

  /** The options that a copy of the log inherits. */
  get inherited(): StoredOptions {
    return this.#isInMemory
      ? (this.#missing(true) ?? this.#context.directory.options)
      : this.#context.directory.options;
  }

  /** Whether changes must pass beforeChanges(). */
  get isPending(): boolean {
    const { historyBytes, compaction } = this.#unstored;
    return (
      (historyBytes ?? compaction) !== undefined &&
      this.#context.client.memory.capabilities.outlivesProcess
    );
  }

  /**
   * Learns the stored options. A log that has never had objects is not trimmed automatically, and must not
   * get an entry of the directory, which `log.trimPrefix` could not remove.
   */
  *atOpen(): Procedure<void> {
    const { client, playback, directory } = this.#context;
    yield* playback.playTo(client.tail());
    if (!directory.isNew && (yield* this.#store(false)))
      yield* untilDurableOrRejected(client, playback.position);
  }

  /**
   * Stores the options BEFORE the changes that they retain. A process that only reads also creates objects,
   * expires entries and ends sessions. Its `compaction: false` must not stop the trims of the writers.
   */
  *beforeChanges(changes: readonly PendingChange[]): Procedure<void> {
    const isWrite = ({ record, generation }: PendingChange): boolean =>
      generation !== ANY_GENERATION &&
      (record.kind !== RecordKind.UPDATE || record.object !== DIRECTORY_ID);
    try {
      yield* this.#store(this.isWriter || changes.some(isWrite));
    } catch (error) {
      // Deletions must succeed on a full disk. The next change tries again.
      if (!(error instanceof TangoError)) throw error;
    }
  }

  /** Call it BEFORE a backup or a migration reads the tail. A log in memory stores its options only then. */
  *beforeCopy(): Procedure<void> {
    const { client, playback, directory } = this.#context;
    if (
      !this.#isInMemory ||
      (this.#unstored.historyBytes ?? this.#unstored.compaction) === undefined
    )
      return;
    yield* playback.playTo(client.tail());
    if (!directory.isNew) yield* this.#store(true);
  }

  get #isInMemory(): boolean {
    const { sizes, capabilities } = this.#context.client.memory;
    return !sizes.hasWindow && !capabilities.outlivesProcess;
  }

  /** Stores each option at most once, so that processes that disagree do not keep replacing it. */
  *#store(hasWritten: boolean): Procedure<boolean> {
    const { client, playback } = this.#context;
    const unstored = this.#unstored;
    yield* playback.playTo(client.tail());
    const options = this.#missing(hasWritten);
    if (options !== undefined) yield* appendToDirectory(client, playback, { options });
    unstored.historyBytes = undefined;
    if (hasWritten || unstored.compaction || this.#context.directory.options.compaction === false)
      unstored.compaction = undefined;
    return options !== undefined;
  }

  /** Returns the given options that the log has to store, or undefined if there are none. */
  #missing(hasWritten: boolean): StoredOptions | undefined {
    const { options: stored, isNew } = this.#context.directory;
    const { historyBytes, compaction } = this.#unstored;
    // Only the log's creator can store less than the default.
    const floor = stored.historyBytes ?? (isNew || this.#isInMemory ? -1 : this.#defaultBytes(1));
    const raisesHistory = historyBytes !== undefined && historyBytes > floor;
    const switches = compaction === (stored.compaction === false) && (compaction || hasWritten);
    if (!raisesHistory && !switches) return undefined;
    return { ...(raisesHistory && { historyBytes }), ...(switches && { compaction }) };
  }

  #defaultBytes(trigger: number): number {
    const { memory, space } = this.#context.client;
    const share = Math.max(HISTORY_SHARE_MIN, Math.min(trigger, HISTORY_SHARE_MAX));
    return share * nominalBytes(memory.sizes) * space.chains;
  }
}
