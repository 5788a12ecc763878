/** The options of `tango.migrate()` and `tango.until()`. */
import type { EtcdOptions } from '../cluster/etcd/etcd-options.ts';

export interface MigrateOptions {
  /** As for `open`. */
  readonly etcd: EtcdOptions;
}

export interface UntilOptions {
  readonly signal?: AbortSignal | undefined;
}
