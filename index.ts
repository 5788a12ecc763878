/** The public API of tangolog. */
/// <reference types="node" preserve="true" />

export type { UnitId } from './actors/actor-ids.ts';
export type { ActorThreadStats } from './actors/actor-thread.ts';
export type { Extent, Projection, Range } from './actors/projection.ts';
export type { ThreadCounter } from './actors/thread-counters.ts';
export {
  type PlainTangoError,
  TangoError,
  type TangoErrorCode,
  type TangoErrorDetails,
  type TangoErrorOutcome,
} from './common/tango-error.ts';
export type { EtcdOptions } from './runtime/cluster/etcd/etcd-options.ts';
export type { Dashboard, DashboardOptions } from './runtime/dashboard/dashboard.ts';
export type { EntriesOptions } from './runtime/entries.ts';
export type { LinkKind } from './runtime/log/client-options.ts';
export type { Durability, ObjectOptions } from './runtime/log/durability.ts';
export type { TangoEvents } from './runtime/log/events.ts';
export type { FeedIterable } from './runtime/log/feed.ts';
export type {
  DataEntry,
  JunkEntry,
  LogEntry,
  PlayedEntry,
  Position,
  StreamId,
  TrimmedEntry,
  WriterId,
} from './runtime/log/log-entry.ts';
export type { ObjectBinding } from './runtime/objects/base/object-binding.ts';
export type { FrozenState, Restoring } from './runtime/objects/base/object-state.ts';
export type { ObjectType } from './runtime/objects/base/object-type.ts';
export type { ApplyContext } from './runtime/objects/base/player.ts';
export { TangoObject } from './runtime/objects/base/tango-object.ts';
export type { TransactOptions } from './runtime/objects/changes/transact-options.ts';
export type {
  Change,
  ChangePlace,
  ChangesOptions,
  ObjectChange,
} from './runtime/objects/history/change-feed.ts';
export type { SessionId } from './runtime/objects/sessions/own-session.ts';
export type { VacuumResult } from './runtime/objects/trims/vacuum.ts';
export type { AttachOptions } from './runtime/open.ts';
export type {
  BackupOptions,
  MigrateOptions,
  UntilOptions,
  VacuumOptions,
} from './runtime/options/call-options.ts';
export type { OpenOptions } from './runtime/options/open-options.ts';
export type { ProjectionChange } from './runtime/recovery/projection-change.ts';
export type { ServedBy } from './runtime/served-by.ts';
export type {
  AppendOptions,
  SharedLog,
  TailOptions,
} from './runtime/shared-log.ts';
export type {
  ClusterStats,
  DiskStats,
  TangoStats,
  UnitStats,
} from './runtime/stats/tango-stats.ts';
export type { ProcessStats } from './runtime/store/locks/process-files.ts';
export type { StreamCursor } from './runtime/stream-cursor.ts';
export type { TangoHandle } from './runtime/tango-handle.ts';
export type {
  LedgerChange,
  ListChange,
  MapChange,
  QueueChange,
  RegisterChange,
  SetChange,
} from './tango-objects/base/change-types.ts';
export type {
  IndexRangeOptions,
  IndexValueOptions,
  KeyBound,
  KeyIterator,
  RangeIterator,
  RangeOptions,
} from './tango-objects/collections/key-range.ts';
export { TangoCounter } from './tango-objects/counter/tango-counter.ts';
export type {
  FieldIndex,
  FieldPath,
  IndexDefinition,
  IndexFunction,
  IndexOptions,
} from './tango-objects/indexes/index-definition.ts';
export type { JobChange } from './tango-objects/jobs/job-change.ts';
export type { JobLimit, JobOptions } from './tango-objects/jobs/state/job-options.ts';
export type {
  DeleteFailedOptions,
  JobDetails,
  JobInfo,
  JobListOptions,
  JobSchedule,
  JobStats,
  JobStatus,
  WorkOptions,
} from './tango-objects/jobs/state/job-types.ts';
export { TangoJobs } from './tango-objects/jobs/tango-jobs.ts';
export type { Job } from './tango-objects/jobs/worker/job.ts';
export { type LedgerEntriesOptions, TangoLedgers } from './tango-objects/ledgers/tango-ledgers.ts';
export { TangoList } from './tango-objects/list/tango-list.ts';
export type { LockHold, LockHolder } from './tango-objects/lock/lock-hold.ts';
export {
  type AcquireOptions,
  type LockOptions,
  TangoLock,
} from './tango-objects/lock/tango-lock.ts';
export type {
  ExpiryOptions,
  IndexedMapOptions,
  IndexName,
  LogMapOptions,
  MapOptions,
  ValueCodec,
} from './tango-objects/map/map-options.ts';
export { TangoLogMap } from './tango-objects/map/tango-log-map.ts';
export { TangoMap } from './tango-objects/map/tango-map.ts';
export { TangoSortedMap } from './tango-objects/map/tango-sorted-map.ts';
export type { MetricsOptions } from './tango-objects/monitoring/metrics.ts';
export { mergeMetrics } from './tango-objects/monitoring/metrics-text.ts';
export type { ObjectInfo } from './tango-objects/monitoring/object-info.ts';
export type { CreateOptions, NodeChange } from './tango-objects/namespace/node-changes.ts';
export type {
  NodeEvent,
  NodeEventType,
  NodeResult,
} from './tango-objects/namespace/node-operations.ts';
export type { Stat } from './tango-objects/namespace/node-tree.ts';
export type {
  NodeWatch,
  WatchKind,
  WatchOptions,
} from './tango-objects/namespace/node-watches.ts';
export { type NodeState, TangoNamespace } from './tango-objects/namespace/tango-namespace.ts';
export type {
  PoolCloseOptions,
  PoolOptions,
  TaskOptions,
} from './tango-objects/pool/pool-options.ts';
export type { PoolStats, TangoPool, TaskTimes } from './tango-objects/pool/tango-pool.ts';
export type { TaskModule } from './tango-objects/pool/task-types.ts';
export { TangoQueue } from './tango-objects/queue/tango-queue.ts';
export { TangoRegister } from './tango-objects/register/tango-register.ts';
export { TangoSet } from './tango-objects/set/tango-set.ts';
export {
  attach,
  type ExportOptions,
  open,
  Tango,
  type UpgradeStep,
} from './tango-objects/tango.ts';
export { TangoSnapshot } from './tango-objects/tango-snapshot.ts';
export type { UpgradeOptions } from './tango-objects/upgrades/upgrade.ts';
