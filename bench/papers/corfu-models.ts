/** The modelled curves of the experiments in corfu-experiments.ts. Series are named as in corfu-values.ts. */
import { commandRate } from './model/command-loads.ts';
import { appendRate, IN_FLIGHT, latencyOf, sealLatency, tokenRate } from './model/log-loads.ts';
import { CORFU } from './model/parameters.ts';
import { multiGetRate, multiPutRate } from './model/store-loads.ts';
import type { Model } from './paper-experiment.ts';

/** The number of client processes in the paper. */
const CLIENTS = 44;
const FULL_CLUSTER = { units: 32, clients: CLIENTS };
/** The second configuration of C1, a server that stores entries in RAM. */
const RAM = { ...CORFU, flashReadUs: 0, flashWriteUs: 0 };

const IDLE_LOG_NOTE = 'One operation on an otherwise idle log.';
const FULL_LOAD_NOTE =
  `${CLIENTS} client processes have ${IN_FLIGHT} operations in flight each. ` +
  'Reads choose positions at random.';

export const seals: Model = {
  parameters: CORFU,
  load: 'A client sends a seal to all units at once, and waits for their replies.',
  series: [{ series: 'seal', at: (units) => sealLatency(units, CORFU) }],
};

export const latencies: Model = {
  parameters: CORFU,
  load: IDLE_LOG_NOTE,
  series: (['read', 'append', 'fill'] as const).map((operation) => ({
    series: operation,
    // The paper's configurations 1 (flash) and 2 (RAM).
    xs: [1, 2],
    at: (configuration: number) => latencyOf(operation, configuration === 1 ? CORFU : RAM),
  })),
};

export const throughput: Model = {
  parameters: CORFU,
  load: FULL_LOAD_NOTE,
  series: [
    { series: 'read', at: (units) => multiGetRate({ units, clients: CLIENTS }, 1, CORFU) },
    { series: 'append', at: (units) => appendRate({ units, clients: CLIENTS }, CORFU) },
  ],
};

export const multiGets: Model = {
  parameters: CORFU,
  load: FULL_LOAD_NOTE,
  series: [{ series: 'multi-get', at: (keys) => multiGetRate(FULL_CLUSTER, keys, CORFU) }],
};

export const multiPuts: Model = {
  parameters: CORFU,
  load: FULL_LOAD_NOTE,
  series: [{ series: 'multi-put', at: (keys) => multiPutRate(FULL_CLUSTER, keys, CORFU) }],
};

/** Returns the commands that each replica executes per second. */
const commands = (replicas: number): number =>
  commandRate({ units: FULL_CLUSTER.units, replicas, proposedPerS: 7_000, perEntry: 7 }, CORFU);

export const replicas: Model = {
  parameters: CORFU,
  load: 'Each replica proposes 7,000 commands per second, seven per entry, and executes all commands.',
  series: [
    { series: 'commands, 7K from each replica', at: commands },
    { series: 'commands, at the limit of playback', at: commands },
  ],
};

export const statedInText: Model = {
  parameters: CORFU,
  load: `${FULL_LOAD_NOTE} A hole is filled on an otherwise idle log.`,
  series: [
    { series: 'tokens, 2012', at: () => tokenRate(CLIENTS, CORFU) },
    { series: 'multi-get', at: (keys) => multiGetRate(FULL_CLUSTER, keys, CORFU) },
    { series: 'multi-put', at: (keys) => multiPutRate(FULL_CLUSTER, keys, CORFU) },
    { series: 'recovery from a hole, less than', at: () => latencyOf('fill', CORFU) },
  ],
};
