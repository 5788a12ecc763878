/**
 * The chapters of the API reference, in order. Each title maps to the names of its exports, separated by
 * whitespace. An export that no chapter lists appears under "Other types".
 */
export const CHAPTERS: Readonly<Record<string, string>> = {
  'Opening a log':
    'open OpenOptions attach AttachOptions EtcdOptions Durability LinkKind TangoHandle',
  'The Tango class':
    'Tango ObjectOptions TransactOptions UntilOptions ExportOptions MigrateOptions UpgradeStep',
  Maps: `TangoMap TangoSortedMap TangoLogMap MapOptions LogMapOptions ExpiryOptions RangeOptions
    IndexRangeOptions RangeIterator ValueCodec IndexDefinition IndexFunction IndexName`,
  'Collections and values': 'TangoSet TangoList TangoQueue TangoCounter TangoRegister',
  Jobs: 'TangoJobs JobOptions WorkOptions Job JobInfo JobStatus JobSchedule JobLimit JobStats',
  Locks: 'TangoLock LockOptions AcquireOptions LockHold LockHolder SessionId',
  Namespaces: `TangoNamespace CreateOptions WatchOptions NodeWatch NodeState Stat NodeChange NodeResult
    NodeEvent NodeEventType WatchKind`,
  Ledgers: 'TangoLedgers LedgerEntriesOptions',
  Pools: 'TangoPool PoolOptions TaskOptions PoolCloseOptions TaskModule PoolStats TaskTimes',
  'Snapshots and change feeds': `TangoSnapshot FeedIterable ChangesOptions Change ChangePlace
    ObjectChange MapChange
    SetChange ListChange QueueChange RegisterChange JobChange LedgerChange`,
  'Custom objects': 'TangoObject ObjectType ApplyContext FrozenState Restoring ObjectBinding',
  'The shared log': `SharedLog AppendOptions TailOptions EntriesOptions StreamCursor LogEntry DataEntry
    JunkEntry TrimmedEntry PlayedEntry Position StreamId WriterId Projection Range Extent UnitId
    ProjectionChange ServedBy`,
  Monitoring: `DashboardOptions Dashboard MetricsOptions mergeMetrics TangoEvents ObjectInfo TangoStats
    DiskStats ClusterStats UnitStats ActorThreadStats ThreadCounter`,
  Errors: 'TangoError TangoErrorCode TangoErrorDetails PlainTangoError',
};

/** Variable names for instances, where the type's name without `Tango` is not the usual one. */
const INSTANCE_NAMES: Readonly<Record<string, string>> = {
  Tango: 'tango',
  SharedLog: 'log',
  StreamCursor: 'cursor',
  LockHold: 'hold',
  NodeWatch: 'watch',
};

/** Returns the variable name that headings use for an instance: `sortedMap` for `TangoSortedMap`. */
export function instanceName(typeName: string): string {
  const name = INSTANCE_NAMES[typeName] ?? typeName.replace(/^Tango/, '');
  return name[0].toLowerCase() + name.slice(1);
}
