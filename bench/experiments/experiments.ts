/** All experiments, in the order in which they run and are listed. */

import type { Experiment } from '../harness/experiment.ts';
import { ledgers, namespace } from './coordination-experiments.ts';
import { experiment as corfuSmr } from './corfu/corfu-smr.bench.ts';
import { experiment as corfuStore } from './corfu/corfu-store.bench.ts';
import { failover, replaceUnit, unitFailure } from './fault-experiments.ts';
import { experiment as recovery } from './faults/recovery.bench.ts';
import { experiment as seal } from './faults/seal.bench.ts';
import { experiment as waits } from './faults/waits.bench.ts';
import * as log from './log-experiments.ts';
import { experiment as mailboxThroughput } from './mailboxes/one-to-one-mailbox-throughput.bench.ts';
import { experiment as mailboxLatency } from './mailboxes/ping-pong-mailbox-latency.bench.ts';
import { experiment as tokenThroughput } from './mailboxes/token-throughput.bench.ts';
import * as object from './object-experiments.ts';
import { experiment as adapters } from './objects/adapters.bench.ts';
import { experiment as checkpoints } from './objects/checkpoints.bench.ts';
import { experiment as cluster } from './objects/cluster.bench.ts';
import { experiment as dashboard } from './objects/dashboard.bench.ts';
import { experiment as elements } from './objects/elements.bench.ts';
import { experiment as expiry } from './objects/expiry.bench.ts';
import { experiment as growth } from './objects/growth.bench.ts';
import { experiment as indexReaders } from './objects/index-readers.bench.ts';
import { experiment as largeMaps } from './objects/large-maps.bench.ts';
import { experiment as largeObjects } from './objects/large-objects.bench.ts';
import { experiment as pool } from './objects/pool.bench.ts';
import { experiment as redis } from './objects/redis.bench.ts';
import { experiment as size } from './objects/size.bench.ts';
import { experiment as structures } from './objects/structures.bench.ts';
import { experiment as overhead } from './overhead/overhead.bench.ts';
import { experiment as service } from './service/service.bench.ts';
import * as transaction from './transaction-experiments.ts';

export const experiments: readonly Experiment[] = [
  mailboxThroughput,
  mailboxLatency,
  tokenThroughput,
  log.appendThroughput,
  log.directAppendThroughput,
  log.appendLatency,
  log.coLocation,
  log.randomRead,
  log.playback,
  failover,
  replaceUnit,
  unitFailure,
  seal,
  recovery,
  object.objectGet,
  object.objectSet,
  object.durableSet,
  object.processes,
  cluster,
  transaction.objectIncrement,
  transaction.objectThreads,
  transaction.firstCalls,
  overhead,
  transaction.objectTransactions,
  object.objectPlayback,
  object.objectViews,
  object.registerViews,
  object.objects,
  elements,
  expiry,
  object.plainLoops,
  size,
  largeMaps,
  indexReaders,
  largeObjects,
  namespace,
  ledgers,
  pool,
  service,
  adapters,
  redis,
  object.ycsb,
  object.ycsbProcesses,
  corfuStore,
  corfuSmr,
  waits,
  dashboard,
  growth,
  structures,
  checkpoints,
];

export function findExperiment(name: string): Experiment | undefined {
  return experiments.find((experiment) => experiment.name === name);
}
