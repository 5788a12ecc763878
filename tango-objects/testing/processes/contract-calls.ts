/** Makes random calls from all contracts in one process, and records them for the linearizability checker. */
import * as fc from 'fast-check';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { monotonicMs } from '../../../shared-memory/real-time.ts';
import { sleep } from '../../../shared-memory/testing/within.ts';
import { open } from '../../tango.ts';
import { CONTRACTS } from '../contract/contracts.ts';
import { Caller } from '../contract/object-contract.ts';
import type { ClientRecord } from '../stress/object-client.ts';

export interface CallPlan {
  readonly options: OpenOptions;
  readonly client: number;
  /** The number of processes. They start on each object together. */
  readonly clients: number;
  readonly seed: number;
  readonly callsPerObject: number;
}

export async function makeCalls(plan: CallPlan): Promise<ClientRecord[]> {
  const { options, client, clients, seed, callsPerObject } = plan;
  const tango = await open(options);
  const records: ClientRecord[] = [];
  for (const contract of CONTRACTS) {
    const caller = await Caller.open(contract, tango, contract.name);
    const calls = await fc.sample(contract.calls, { seed: seed + client, numRuns: callsPerObject });
    const arrived = await tango.counter(`arrived at ${contract.name}`);
    await arrived.add(1);
    await tango.until(() => arrived.value === clients || undefined);
    for (const [i, planned] of calls.entries()) {
      const call = monotonicMs();
      const output = i % 3 === 0 ? caller.callSync(planned) : await caller.call(planned);
      const input = { contract: contract.name, call: planned };
      records.push({ client, call, return: monotonicMs(), outcome: 'ok', input, output });
      // Without a pause, one process could make all its calls before the next process wakes up.
      if (i % 5 === 0) await sleep(1);
    }
  }
  await tango.close();
  return records;
}
