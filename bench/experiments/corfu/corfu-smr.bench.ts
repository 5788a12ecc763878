/**
 * Measures CORFU-SMR, a replicated state machine: how many commands per second each replica
 * executes, by the number of replicas (CORFU, NSDI 2012, figure 10). A replica is a copy of the state
 * machine here, not a storage unit.
 *
 *   replica ── 7 commands per entry, paced ──▶ log ──▶ every replica executes all commands
 *
 * In the paper, each replica proposes 7,000 commands of 576 bytes per second. With n replicas, each
 * executes 7,000 × n commands per second up to n = 10, and about 70,000 beyond that, which is what one
 * client can play. The paper's replicas have their own machines; here they are threads that compete for
 * cores. After each round, the experiment checks that all replicas have the same state.
 */
import { extname } from 'node:path';
import { open } from '../../../index.ts';
import { MIB } from '../../harness/bench-log.ts';
import { watchLog } from '../../harness/evidence.ts';
import type { Experiment, ParameterValues, Report } from '../../harness/experiment.ts';
import { rateResult, spreadOf } from '../../harness/measure.ts';
import { RoundThreads } from '../../harness/threads.ts';
import type { ReplicaData, ReplicaRequest } from './corfu-smr-worker.ts';

const WORKER = new URL(`./corfu-smr-worker${extname(import.meta.url)}`, import.meta.url);

const parameters = {
  logMib: { quick: 64, full: 1024 },
  replicas: { quick: [1, 2], default: [1, 2, 4, 8, 14], full: [1, 2, 4, 6, 8, 10, 12, 14] },
  // The rate per replica: the paper's rate, and ten times that rate in order to saturate the replicas.
  commandsPerSecond: { quick: [7000], full: [7000, 70_000] },
  commandBytes: { quick: 576, full: 576 },
  commandsPerEntry: { quick: 7, full: 7 },
  roundMs: { quick: 20, full: 400 },
  warmUp: { quick: 0, full: 1 },
  rounds: { quick: 1, default: 2, full: 5 },
} as const;

type Plan = ParameterValues<typeof parameters>;

export const experiment: Experiment<typeof parameters> = {
  name: 'corfu-smr',
  title: 'CORFU-SMR',
  description: 'Command rate of each of 1 to 14 replicas while all of them propose.',
  parameters,
  async run(values, report) {
    for (const commandsPerSecond of values.commandsPerSecond) {
      for (const replicas of values.replicas)
        await measure(values, replicas, commandsPerSecond, report);
    }
    report.note(
      'Rates are per replica: the median, minimum and maximum over all replicas and rounds. ' +
        'The limit is the total proposed rate. In the CORFU paper (figure 10), each of n replicas ' +
        'executes 7,000 × n commands per second up to n = 10, and about 70,000 beyond that.',
    );
  },
};

async function measure(plan: Plan, replicas: number, commandsPerSecond: number, report: Report) {
  const { logMib, commandBytes, commandsPerEntry, roundMs: ms, warmUp, rounds } = plan;
  await using tango = await open({ logBytes: logMib * MIB, link: 'direct', compaction: false });
  const { handle, log } = tango;
  const shared = { handle, commandBytes, commandsPerEntry };
  const data = Array.from(
    { length: replicas },
    (_, i): ReplicaData => ({ ...shared, seed: 1 + i }),
  );
  await using threads = await RoundThreads.start<ReplicaRequest>(WORKER, data);
  const askAll = (request: ReplicaRequest) => threads.ask(data.map(() => request));
  const workOf = watchLog(tango, replicas);
  const rates: number[] = [];
  for (let round = 0; round < warmUp + rounds; round++) {
    const executed = await askAll({ operation: 'replicate', ms, commandsPerSecond });
    const digests = await askAll({ operation: 'catch up' });
    if (new Set(digests).size > 1) throw new Error('the states of the replicas differ');
    await log.trimPrefix(log.tailSync());
    if (round >= warmUp) rates.push(...executed);
  }
  const [commands] = await askAll({ operation: 'count' });
  const result = rateResult('executed', 'commands/s', spreadOf(rates), {
    replicas,
    commandsPerSecond,
  });
  report.add({ ...result, limit: replicas * commandsPerSecond }, workOf(commands));
}
