/** The options of `tango.backup()`, `tango.migrate()` and `tango.until()`. */
import type { EtcdOptions } from '../cluster/etcd/etcd-options.ts';

/** The options of {@link Tango.backup}. */
export interface BackupOptions {
  /**
   * If false, the backup holds only the current state. See docs/operations/durability.md.
   * @default `true`
   */
  readonly history?: boolean | undefined;
}

/** The options of {@link Tango.migrate}. */
export interface MigrateOptions {
  /** The cluster and the key prefix to move the log to. */
  readonly etcd: EtcdOptions;
}

/** The options of {@link Tango.until}. */
export interface UntilOptions {
  /** Aborting the signal ends the wait with `ERR_ABORTED`. */
  readonly signal?: AbortSignal | undefined;
}
