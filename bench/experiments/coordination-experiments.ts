/**
 * Experiments on the two services of the Tango paper (section 6.3): TangoZK, a ZooKeeper-like namespace,
 * and TangoBK, a set of BookKeeper-like ledgers.
 */

import { NODE_CALLS } from '../stores/node-calls.ts';
import { LEDGER_ENTRIES, LEDGER_ENTRY_BYTES } from '../stores/store.ts';
import type { Knobs } from '../workloads/workload.ts';
import { pointsExperiment, type Row } from './points-experiment.ts';

/** Blocking calls are timed in bursts, because reading the clock can cost nearly as much as a call. */
const CALLS_PER_BURST = 16;
/** The numbers of calls in flight. 0 selects blocking calls. */
const windows = { quick: [0, 64], full: [0, 1, 64] };

/** A newly started JVM is slow, so ZooKeeper needs more than the short warm-up. */
const ZOOKEEPER_WARM_UP_MS = 5000;

export const namespace = pointsExperiment({
  name: 'namespace',
  title: 'Namespace calls, moves and watches',
  description:
    'TangoZK: calls, moves and watch events on 1 and 2 threads, compared with ZooKeeper.',
  parameters: {
    threads: { quick: [2], full: [1, 2] },
    windows: { ...windows, quick: [0], default: [0] },
    /** A trial of ZooKeeper takes several seconds, so the default size has only its basic calls. */
    allPeers: { quick: true, default: false, full: true },
    seconds: { quick: 0.01, full: 0.2 },
    repeats: { quick: 1, full: 2 },
  },
  rows({ threads: counts, windows: windowSizes, allPeers }, report) {
    report.note(
      'With 18 clients, the Tango paper (section 6.3) reports about 200,000 transactions/s in ' +
        'independent namespaces, and about 20,000 atomic moves/s between two namespaces. ' +
        'ZooKeeper does not support such moves.',
    );
    const pointOn = (knobs: Knobs) => ({ workload: 'namespace', knobs });
    const peersOf = (knobs: Knobs) => ({
      zookeeper: pointOn({ ...knobs, store: 'zookeeper', warmUpMs: ZOOKEEPER_WARM_UP_MS }),
    });
    const rows = NODE_CALLS.flatMap((operation) =>
      counts.flatMap((threads) =>
        // One node is moved back and forth, so moves cannot be concurrent.
        windowSizes
          .filter((inFlight) => operation !== 'move' || inFlight <= 1)
          .map((inFlight): Row => {
            const { parameters, window, call } = callStyleOf(inFlight);
            const knobs = { operation, clients: threads, window };
            const isBasic = threads === 1 && ['create', 'set', 'get'].includes(operation);
            const hasPeer = allPeers ? operation !== 'move' : isBasic;
            return {
              name: operation === 'multi' ? 'multi of 2' : operation,
              unit: 'calls/s',
              parameters: { threads, ...parameters },
              ...pointOn({ ...knobs, call, burst: inFlight === 0 ? CALLS_PER_BURST : 1 }),
              ...(hasPeer ? { peers: peersOf(knobs) } : {}),
            };
          }),
      ),
    );
    const watch = { operation: 'watch' };
    const event = { name: 'set to watch event', unit: 'ns', parameters: { threads: 2 } };
    return [...rows, { ...event, histogram: 'event', ...pointOn(watch), peers: peersOf(watch) }];
  },
});

export const ledgers = pointsExperiment({
  name: 'ledgers',
  title: 'Ledgers of 4 KiB entries',
  description: 'TangoBK: ledger appends by 1 and 2 writers, and reads, compared with the raw log.',
  parameters: { writers: { quick: [1, 2], full: [1, 2] }, windows },
  rows({ writers: counts, windows: windowSizes }, report) {
    report.note(
      'The limits are the rates of equivalent appends and random reads on the log without objects. ' +
        'With 18 nodes, the Tango paper (section 6.3) reports over 200,000 writes of 4 KB per second.',
    );
    const entryBytes = LEDGER_ENTRY_BYTES;
    const appends = counts.flatMap((writers) =>
      windowSizes.map((inFlight): Row => {
        const { parameters, ...style } = callStyleOf(inFlight);
        const knobs = { clients: writers, ...style };
        return {
          name: 'append',
          unit: 'appends/s',
          parameters: { writers, ...parameters },
          workload: 'objects',
          knobs: { ...knobs, object: 'ledgers', writeRatio: 1 },
          limit: { workload: 'append', knobs: { ...knobs, entryBytes, streams: 0 } },
        };
      }),
    );
    const read: Row = {
      name: 'read',
      unit: 'reads/s',
      parameters: { entries: LEDGER_ENTRIES },
      workload: 'objects',
      knobs: { object: 'ledgers', writeRatio: 0, keys: LEDGER_ENTRIES },
      limit: { workload: 'read', knobs: { entryBytes, entries: LEDGER_ENTRIES } },
    };
    return [...appends, read];
  },
});

/** Converts an element of `windows` to the knobs `window` and `call`, and to the parameters of a row. */
function callStyleOf(inFlight: number) {
  const window = Math.max(1, inFlight);
  const parameters = { call: inFlight === 0 ? 'blocking' : 'awaited', window };
  return { window, call: inFlight === 0 ? 'usual' : 'promise', parameters };
}
