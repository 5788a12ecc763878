/**
 * Measures the call rates of namespaces, as the paper does for TangoZK (Tango, section 6.3), and compares
 * them with ZooKeeper.
 *
 *   thread 0 ── create, set, get, exists, children, multi ──▶ its own namespace
 *   thread 1 ── the same ──▶ another namespace                and moves a node between two shared ones
 *
 * The paper reports about 200,000 transactions per second for 18 clients with independent namespaces, and
 * about 20,000 moves. If ZooKeeper 3.8 is installed, a server is started in memory without syncing. Each
 * thread then has one session, with the same number of requests in flight. Blocking calls are compared with
 * ZooKeeper calls that are awaited one at a time.
 *
 * This is not a workload, because each round of creates must be undone before the next round.
 */
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { open } from '../../../index.ts';
import { MIB } from '../../harness/bench-log.ts';
import type { Experiment, Report, Result } from '../../harness/experiment.ts';
import { latencySpread, type Rate, type Rounds, rateResult } from '../../harness/measure.ts';
import { measureThreads, RoundThreads } from '../../harness/round-threads.ts';
import { findZooKeeper, ZooKeeperServer } from '../../stores/zookeeper-server.ts';
import { NODE_CALLS, type NodeCall, type NodeClient } from './node-client.ts';
import { type NodeLocation, type NodeOrder, openNodes, ZOOKEEPER } from './node-locations.ts';

const WORKER = new URL(`./node-worker${extname(fileURLToPath(import.meta.url))}`, import.meta.url);
const BLOCKING = 0;
const NANOSECONDS_PER_MS = 1e6;
const MOVE = 'move';
const CHANGED = 'set to watch event';

const parameters = {
  logMib: { quick: 32, full: 256 },
  threads: { quick: [1, 2], full: [1, 2] },
  windows: { quick: [0, 64], full: [0, 1, 64] },
  roundMs: { quick: 3, full: 200 },
  events: { quick: 5, full: 1000 },
  /** A newly started JVM is slow, so the server needs a long warm-up. */
  zookeeperWarmUpMs: { quick: 0, full: 5000 },
  warmUp: { quick: 0, full: 1 },
  rounds: { quick: 1, full: 3 },
} as const;

interface Plan extends Rounds {
  readonly threads: readonly number[];
  readonly windows: readonly number[];
  readonly roundMs: number;
  readonly events: number;
}

interface Measurement {
  readonly call: NodeCall;
  readonly labels: Result['parameters'];
  readonly rate: Rate;
}

interface Measured {
  /** Keyed by call, thread count and window. */
  readonly calls: ReadonlyMap<string, Measurement>;
  /** The latency of each watch event, in milliseconds. */
  readonly events: readonly number[];
}

export const experiment: Experiment<typeof parameters> = {
  name: 'namespace',
  title: 'Namespace calls, moves and watches',
  description:
    'TangoZK: calls of 1 and 2 threads, moves and watch events, compared with ZooKeeper.',
  parameters,
  async run(values, report) {
    const ours = await measureOurs(values);
    const zooKeeperResults = await measureZooKeeper(values, report);
    for (const [key, { call, labels, rate }] of ours.calls) {
      const result = rateResult(call, 'calls/s', rate, labels);
      const peer = zooKeeperResults?.calls.get(key);
      report.add(
        peer === undefined ? result : { ...result, peers: { zookeeper: peer.rate.median } },
      );
    }
    report.add(eventsResult(ours, zooKeeperResults));
    report.note(
      'The paper, 18 clients: about 200,000 transactions/s in independent namespaces, and ' +
        'about 20,000 atomic moves/s between two (Tango, section 6.3). ZooKeeper has no such move.',
    );
  },
};

function eventsResult({ events }: Measured, zooKeeperResults: Measured | undefined): Result {
  const result = latencySpread(CHANGED, events, { threads: 2 });
  if (zooKeeperResults === undefined) return result;
  return {
    ...result,
    peers: { zookeeper: latencySpread(CHANGED, zooKeeperResults.events, {}).value },
  };
}

async function measureOurs(values: Plan & { readonly logMib: number }): Promise<Measured> {
  await using tango = await open({ logBytes: values.logMib * MIB, link: 'direct' });
  return await measureAt({ store: 'tangolog', handle: tango.handle }, values, [
    ...NODE_CALLS,
    MOVE,
  ]);
}

async function measureZooKeeper(
  values: Plan & { readonly zookeeperWarmUpMs: number },
  report: Report,
): Promise<Measured | undefined> {
  const found = findZooKeeper();
  if ('missing' in found) {
    report.note(
      `ZooKeeper is skipped: ${found.missing}. To install it, run bench/peers/zookeeper.sh and ` +
        'npm ci --prefix bench/peers. TANGOLOG_ZOOKEEPER can name a folder with its jars.',
    );
    return undefined;
  }
  report.note(
    `ZooKeeper from ${found.jars}: one server in memory that never syncs, and one client per thread.`,
  );
  await using server = await ZooKeeperServer.start(found.jars);
  const where = { store: ZOOKEEPER, port: server.port } as const;
  return await measureAt(where, values, NODE_CALLS, values.zookeeperWarmUpMs);
}

async function measureAt(
  where: NodeLocation['where'],
  plan: Plan,
  calls: readonly NodeCall[],
  warmUpMs = 0,
): Promise<Measured> {
  const set = new SharedArrayBuffer(Float64Array.BYTES_PER_ELEMENT);
  const locationOf = (_: unknown, thread: number): NodeLocation => ({ where, thread, set });
  const locations = Array.from({ length: Math.max(...plan.threads) }, locationOf);
  await using threads = await RoundThreads.start<NodeOrder>(WORKER, locations);
  await threads.ask(locations.map(() => ({ what: 'prepare' })));
  const warmUp = { what: 'call', call: 'set', ms: warmUpMs, window: 64 } as const;
  if (warmUpMs > 0) await threads.ask(locations.map(() => warmUp));
  const measured = await measureCalls(threads, plan, calls);
  // The first worker sets the node, and this thread watches it.
  await using client = await openNodes(locations[0]);
  return { calls: measured, events: await measureEvents(threads, client, plan.events, set) };
}

async function measureCalls(
  threads: RoundThreads<NodeOrder>,
  plan: Plan,
  calls: readonly NodeCall[],
): Promise<Map<string, Measurement>> {
  const measured = new Map<string, Measurement>();
  const { roundMs: ms } = plan;
  for (const call of calls) {
    for (const count of plan.threads) {
      for (const window of plan.windows) {
        // One node is moved back and forth, so moves cannot be concurrent.
        if (call === MOVE && window > 1) continue;
        const orders = Array.from(
          { length: count },
          () => ({ what: 'call', call, ms, window }) as const,
        );
        const clear = orders.map(() => ({ what: 'clear' }) as const);
        const rate = await measureThreads(threads, orders, plan, () => threads.ask(clear));
        const form = window === BLOCKING ? 'blocking' : 'awaited';
        const labels = { threads: count, call: form, window: Math.max(1, window) };
        measured.set([call, count, window].join(), { call, labels, rate });
      }
    }
  }
  return measured;
}

async function measureEvents(
  threads: RoundThreads<NodeOrder>,
  client: NodeClient,
  count: number,
  set: SharedArrayBuffer,
): Promise<number[]> {
  const setAt = new Float64Array(set);
  const latencies: number[] = [];
  for (let event = 0; event < count; event++) {
    const { changed } = await client.watched();
    const answered = threads.ask([{ what: 'set watched' }]);
    latencies.push(((await changed) - setAt[0]) / NANOSECONDS_PER_MS);
    await answered;
  }
  return latencies;
}
