/** The topics of the API reference. Each topic has one page in docs/reference/api/. */
export interface Topic {
  readonly file: string;
  readonly title: string;
  /** Completes the sentence "This page covers". */
  readonly covers: string;
  /** A link to the page of the manual that introduces the topic. */
  readonly guide: string;
}

/** The topics of `index.ts`, in order. `names` lists a topic's exports, separated by whitespace. */
export const TOPICS: readonly (Topic & { readonly names: string })[] = [
  {
    file: 'open.md',
    title: 'Opening a log',
    covers: '`open()`, `attach()` and their options',
    guide: '[Options](../options.md)',
    names: 'open OpenOptions attach AttachOptions EtcdOptions Durability LinkKind TangoHandle',
  },
  {
    file: 'tango.md',
    title: 'The Tango class',
    covers: 'the methods of an open log: objects, transactions, history and maintenance',
    guide: '[Concepts](../../start/concepts.md)',
    names: `Tango ObjectOptions TransactOptions UntilOptions ExportOptions MigrateOptions
      BackupOptions UpgradeStep UpgradeOptions VacuumOptions VacuumResult`,
  },
  {
    file: 'maps.md',
    title: 'Maps',
    covers: 'maps and sorted maps, with their ranges, indexes and expiry',
    guide: '[Objects](../../guides/objects.md)',
    names: `TangoMap TangoSortedMap TangoLogMap IndexedMapOptions MapOptions
      LogMapOptions ExpiryOptions
      RangeOptions IndexRangeOptions IndexValueOptions RangeIterator KeyIterator KeyBound ValueCodec
      FieldIndex FieldPath IndexDefinition IndexOptions IndexFunction IndexName`,
  },
  {
    file: 'collections.md',
    title: 'Collections and values',
    covers: 'sets, lists, queues, counters and registers',
    guide: '[Objects](../../guides/objects.md)',
    names: 'TangoSet TangoList TangoQueue TangoCounter TangoRegister',
  },
  {
    file: 'jobs.md',
    title: 'Jobs',
    covers: 'job queues and running jobs',
    guide: '[Jobs](../../guides/jobs.md)',
    names: `TangoJobs JobOptions WorkOptions JobListOptions DeleteFailedOptions Job
      JobInfo JobDetails JobStatus
      JobSchedule JobLimit JobStats`,
  },
  {
    file: 'locks.md',
    title: 'Locks',
    covers: 'locks and semaphores',
    guide: '[Locks and sessions](../../guides/sessions.md)',
    names: 'TangoLock LockOptions AcquireOptions LockHold LockHolder SessionId',
  },
  {
    file: 'namespaces.md',
    title: 'Namespaces',
    covers: 'trees of nodes, and their watches',
    guide: '[Namespaces](../../guides/namespace.md)',
    names: `TangoNamespace CreateOptions WatchOptions NodeWatch NodeState Stat NodeChange
      NodeResult NodeEvent NodeEventType WatchKind`,
  },
  {
    file: 'ledgers.md',
    title: 'Ledgers',
    covers: 'sequences of byte entries with a single writer',
    guide: '[Objects](../../guides/objects.md#ledgers)',
    names: 'TangoLedgers LedgerEntriesOptions',
  },
  {
    file: 'pools.md',
    title: 'Pools',
    covers: 'pools of worker threads, and their tasks',
    guide: '[Pools](../../guides/pools.md)',
    names: 'TangoPool PoolOptions TaskOptions PoolCloseOptions TaskModule PoolStats TaskTimes',
  },
  {
    file: 'history.md',
    title: 'Snapshots and change feeds',
    covers: 'past states, and the changes that a feed reports',
    guide: '[History and feeds](../../guides/history.md)',
    names: `TangoSnapshot FeedIterable ChangesOptions Change ChangePlace ObjectChange MapChange
      SetChange ListChange QueueChange RegisterChange JobChange LedgerChange`,
  },
  {
    file: 'custom-objects.md',
    title: 'Custom objects',
    covers: 'the base class of your own objects, and the errors that every object can throw',
    guide: '[Custom objects](../../guides/custom-objects.md)',
    names: 'TangoObject ObjectType ApplyContext FrozenState Restoring ObjectBinding',
  },
  {
    file: 'log.md',
    title: 'The shared log',
    covers: 'appends, reads, streams and reconfiguration',
    guide: '[The log](../../guides/log.md)',
    names: `SharedLog AppendOptions TailOptions EntriesOptions StreamCursor LogEntry DataEntry
      JunkEntry TrimmedEntry PlayedEntry Position StreamId WriterId Projection Range Extent
      UnitId ProjectionChange ServedBy`,
  },
  {
    file: 'monitoring.md',
    title: 'Monitoring',
    covers: 'the dashboard, metrics, events and statistics',
    guide: '[Metrics, events and traces](../../operations/metrics.md)',
    names: `DashboardOptions Dashboard MetricsOptions mergeMetrics TangoEvents ObjectInfo
      TangoStats DiskStats ProcessStats ClusterStats UnitStats ActorThreadStats
      ThreadCounter`,
  },
  {
    file: 'errors.md',
    title: 'Errors',
    covers: 'the error class and its fields',
    guide: '[Errors](../errors.md)',
    names: 'TangoError TangoErrorCode TangoErrorOutcome TangoErrorDetails PlainTangoError',
  },
];

export const ADAPTERS: Topic = {
  file: 'adapters.md',
  title: 'Adapters',
  covers: 'the exports of each adapter',
  guide: '[Adapters](../../guides/adapters.md)',
};
