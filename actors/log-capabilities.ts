/**
 * The properties of a log that depend on its backend (runtime/backends/backend.ts). Code that has to behave
 * differently for some backends reads one of these flags, so that it needs no change for a new backend. The
 * flags are plain booleans that never change, and are cheap enough for hot paths.
 */
export interface LogCapabilities {
  /** The log is still there after this process has exited, and another process may continue it. */
  readonly outlivesProcess: boolean;
  /**
   * An entry is visible in memory before it is durable. The sequencer's durable mark records how far the log
   * has been flushed. If false, the mark is meaningless, and there is nothing to wait for.
   */
  readonly hasDurableMark: boolean;
  /**
   * This process alone assigns the positions, so an append waits for no other process. If false, the log is
   * in etcd or in a shared store, and every append must go through the gateway.
   */
  readonly appendsLocally: boolean;
  /** Other processes may use the log too, and the storage units hold this process's copy of it. */
  readonly hasOtherProcesses: boolean;
  /**
   * Appending, and learning of other processes' entries, take a round trip over the network. Synchronous
   * reads do not wait for either, so they may be stale.
   */
  readonly isRemote: boolean;
}

/** Derives the capabilities from the flags in a log's sizes, which every thread has. */
export function capabilitiesOf(sizes: {
  readonly isKept?: boolean;
  readonly isClustered?: boolean;
  readonly isShared?: boolean;
}): LogCapabilities {
  const { isKept = false, isClustered = false, isShared = false } = sizes;
  return {
    outlivesProcess: isKept || isClustered,
    hasDurableMark: isKept,
    appendsLocally: !isClustered && !isShared,
    hasOtherProcesses: isClustered || isShared,
    isRemote: isClustered,
  };
}
