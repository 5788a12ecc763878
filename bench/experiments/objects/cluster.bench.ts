/**
 * Measures a log in an etcd cluster on the local machine. tangolog sends map sets to etcd in batches, one
 * batch at a time, so their limit is derived from the rate of sequential etcd puts of the same size as a
 * batch. Then etcd members are killed, and the pause in sets is compared with the pause that a plain etcd
 * client sees at the same time.
 */

import { setTimeout } from 'node:timers/promises';
import { open } from '../../../index.ts';
import { EtcdClient } from '../../../runtime/cluster/etcd/etcd-client.ts';
import { TXN } from '../../../runtime/cluster/etcd/etcd-messages.ts';
import { checkEtcdOptions, type EtcdOptions } from '../../../runtime/cluster/etcd/etcd-options.ts';
import { LogKeys } from '../../../runtime/cluster/etcd/log-keys.ts';
import { ETCD_VERSION, EtcdCluster } from '../../../runtime/cluster/local-etcd.ts';
import { watchLog } from '../../harness/evidence.ts';
import type { Experiment, ParameterValues, Report } from '../../harness/experiment.ts';
import { deadline, waitWhile } from '../../harness/faults.ts';
import {
  callFor,
  latencySpread,
  measureRate,
  rateResult,
  spreadOf,
} from '../../harness/measure.ts';

const parameters = {
  members: { quick: 1, full: 3 },
  underWay: { quick: [16], full: [1, 64, 1024] },
  valueBytes: { quick: 100, full: 100 },
  ms: { quick: 100, default: 500, full: 2000 },
  warmUp: { quick: 0, default: 2, full: 3 },
  rounds: { quick: 1, default: 3, full: 5 },
  /** The number of rounds of kills. A round kills each member in turn, and therefore also the leader. */
  failures: { quick: 0, default: 1, full: 5 },
} as const;

const KEYS = 10_000;
const WARM_UP_WINDOW = 16;
const ONCE = { warmUp: 0, rounds: 1 };
/** The time for the cluster to settle after a member is killed or restarted. */
const SETTLE_MS = 3000;
/** How long to wait for the end of a pause that lasts longer than `SETTLE_MS`. */
const PAUSE_MS_MAX = 60_000;

export const experiment: Experiment<typeof parameters> = {
  name: 'cluster',
  title: 'A log in etcd',
  description: 'Map sets in a log that is shared through etcd, compared with plain etcd.',
  parameters,
  async run(values, report) {
    if (ETCD_VERSION === undefined) {
      return report.note(
        'Nothing was measured: etcd was not found. Add it to the PATH, or set TANGOLOG_ETCD.',
      );
    }
    const cluster = await EtcdCluster.start({ members: values.members, syncs: true });
    try {
      const etcd = { endpoints: cluster.endpoints, prefix: 'bench' };
      for (const underWay of values.underWay)
        await measureSets(etcd, { ...values, underWay }, report);
      if (values.failures > 0) await measureGaps(cluster, etcd, values.failures, report);
      report.note(`etcd ${ETCD_VERSION} ran on this machine: members=${values.members}.`);
    } finally {
      await cluster.stop();
    }
  },
};

type SetsPlan = Omit<ParameterValues<typeof parameters>, 'underWay'> & { underWay: number };

/** Alternates rounds of tangolog and plain etcd, so that both run under the same conditions. */
async function measureSets(etcd: EtcdOptions, plan: SetsPlan, report: Report): Promise<void> {
  const { underWay, valueBytes, ms, rounds } = plan;
  const client = new EtcdClient(checkEtcdOptions(etcd));
  const tango = await open({ etcd, compaction: false });
  const map = await tango.map<number, string>('map');
  const value = 'x'.repeat(valueBytes);
  const workOf = watchLog(tango, 1 + plan.members);
  let sets = 0;
  let puts = 0;
  const setAll = (window: number): Promise<number> =>
    callFor({ ms, window }, () => map.set(sets++ % KEYS, value));
  const putAll = (bytes: number): Promise<number> =>
    callFor({ ms }, () => put(client, `plain/${puts++ % KEYS}`, new Uint8Array(bytes)));
  // Warm up both sides with thousands of calls.
  for (let i = 0; i < plan.warmUp; i++) await Promise.all([setAll(WARM_UP_WINDOW), putAll(100)]);
  const rates: number[] = [];
  const limits: number[] = [];
  for (let round = 0; round < rounds; round++) {
    const batchesBefore = await countBatches(client, etcd);
    const bytesBefore = tango.stats().all.appendedBytes;
    const setsBefore = sets;
    const own = await measureRate(() => setAll(underWay), ONCE);
    const batches = (await countBatches(client, etcd)) - batchesBefore;
    const bytes = Math.ceil((tango.stats().all.appendedBytes - bytesBefore) / batches);
    const plain = await report.tryPeer('plain etcd', () => measureRate(() => putAll(bytes), ONCE));
    rates.push(own.median);
    if (plain) limits.push((plain.median * (sets - setsBefore)) / batches);
  }
  const result = rateResult('set', 'sets/s', spreadOf(rates), { underWay, valueBytes });
  const limit = limits.length > 0 && { limit: spreadOf(limits).median };
  report.add({ ...result, ...limit }, workOf(sets));
  await tango.close();
  client.close();
}

async function put(client: EtcdClient, key: string, value: Uint8Array): Promise<void> {
  await client.call(TXN, { success: [{ put: { key, value } }] });
}

/** Resolves to the total number of batches that have been appended. */
async function countBatches(client: EtcdClient, { prefix }: EtcdOptions): Promise<number> {
  const range = { key: new LogKeys(prefix).head, keysOnly: true };
  const { responses } = await client.call(TXN, { success: [{ range }] });
  return responses[0].range?.kvs[0]?.version ?? 0;
}

/**
 * Kills each member in turn and measures the longest pause that follows. In each round, the member that
 * causes the plain client's longest pause is assumed to be the leader, and only its pauses are reported.
 */
async function measureGaps(
  cluster: EtcdCluster,
  etcd: EtcdOptions,
  failures: number,
  report: Report,
): Promise<void> {
  const client = new EtcdClient(checkEtcdOptions(etcd));
  const tango = await open({ etcd });
  const map = await tango.map<number, number>('map');
  const members = cluster.members.length;
  const workOf = watchLog(tango, 1 + members);
  const own = new PauseMeter(() => map.set(1, 1));
  const plain = new PauseMeter(() => put(client, 'plain', new Uint8Array(100)));
  const longest: { own: number; plain: number }[] = [];
  for (let i = 0; i < failures; i++) {
    let worst = { own: 0, plain: 0 };
    for (const member of cluster.members) {
      for (const meter of [own, plain]) meter.longestMs = 0;
      await member.kill();
      await setTimeout(SETTLE_MS);
      await Promise.all([own.nextSuccess(), plain.nextSuccess()]);
      const gap = { own: own.longestMs, plain: plain.longestMs };
      if (gap.plain > worst.plain) worst = gap;
      await member.start();
      await setTimeout(SETTLE_MS);
    }
    longest.push(worst);
  }
  await Promise.all([own.end(), plain.end()]);
  const work = { ...workOf(own.successes), failed: own.failures };
  await tango.close();
  client.close();
  const spread = (name: string, msOf: (gap: (typeof longest)[number]) => number) =>
    latencySpread(name, longest.map(msOf), { members });
  const peers = { 'plain transactions': spread('', (gap) => gap.plain).value };
  const ownGap = spread("gap when the leader's process is killed", (gap) => gap.own);
  report.add({ ...ownGap, peers }, work);
  report.add(
    spread('how much longer than for a plain client', (gap) => gap.own - gap.plain),
    work,
  );
}

/** Repeats an operation and tracks the longest time between two successes. */
class PauseMeter {
  longestMs = 0;
  successes = 0;
  failures = 0;
  #isOver = false;
  readonly #ended: Promise<void>;

  constructor(operation: () => Promise<unknown>) {
    this.#ended = this.#repeat(operation);
  }

  /** Resolves after the next success, when `longestMs` includes the pause that is now in progress. */
  nextSuccess(): Promise<void> {
    const before = this.successes;
    return waitWhile(() => this.successes === before && 'no call succeeds', deadline(PAUSE_MS_MAX));
  }

  end(): Promise<void> {
    this.#isOver = true;
    return this.#ended;
  }

  async #repeat(operation: () => Promise<unknown>): Promise<void> {
    for (let last = performance.now(); !this.#isOver;) {
      try {
        await operation();
      } catch {
        // A failed operation does not end a pause.
        this.failures++;
        continue;
      }
      const now = performance.now();
      this.longestMs = Math.max(this.longestMs, now - last);
      this.successes++;
      last = now;
    }
  }
}
