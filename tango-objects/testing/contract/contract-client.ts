/**
 * A stress client that makes calls from all contracts and records histories for the linearizability
 * checker.
 */
import * as fc from 'fast-check';
import { checkLinearizability } from '../checkers/linearizability.ts';
import type { Operation } from '../checkers/operation.ts';
import { valueKey } from '../checkers/value-key.ts';
import type { ClientRecord } from '../stress/object-client.ts';
import { StressClient, type StressClientOptions } from '../stress/object-client.ts';
import { CONTRACTS } from './contracts.ts';
import { type Call, Caller, linearizabilityModel } from './object-contract.ts';

/** The call that a thread is about to make, as the client notes it. */
export interface PlannedContractCall {
  /** The name of the contract. */
  readonly contract: string;
  readonly call: Call;
}

/** The number of calls generated in advance for each contract. */
const CALLS = 300;
const SYNC_CHANCE = 0.3;
const SEED_MAX = 2 ** 31;
const STEPS_MAX = 400_000;

interface OpenContract {
  readonly name: string;
  readonly caller: Caller<object>;
  readonly calls: readonly Call[];
}

export class ContractClient extends StressClient {
  readonly #used: readonly OpenContract[];

  private constructor(options: StressClientOptions, used: readonly OpenContract[]) {
    super(options);
    this.#used = used;
  }

  static async open(options: StressClientOptions): Promise<ContractClient> {
    const { tango, round, random } = options;
    const used: OpenContract[] = [];
    for (const contract of CONTRACTS) {
      const { name } = contract;
      const caller = await Caller.open(contract, tango, `${name} ${round}`);
      const draw = { seed: random.below(SEED_MAX), numRuns: CALLS };
      used.push({ name, caller, calls: await fc.sample(contract.calls, draw) });
    }
    return new ContractClient(options, used);
  }

  protected async step(): Promise<void> {
    const { random } = this.options;
    const { name, caller, calls } = this.#used[random.below(this.#used.length)];
    const call = calls[random.below(calls.length)];
    const planned: PlannedContractCall = { contract: name, call };
    const isSync = random.chance(SYNC_CHANCE);
    await this.perform(planned, () => (isSync ? caller.callSync(call) : caller.call(call)));
  }

  protected state(): unknown {
    return this.#used.map(({ name, caller }) => [name, valueKey(caller.observe())]);
  }
}

/** Checks each contract's history for linearizability. Returns a message for each history that fails. */
export function findCallViolations(records: readonly ClientRecord[]): string[] {
  return CONTRACTS.flatMap((contract) => {
    const history = records.flatMap((record): Operation<Call>[] => {
      const { contract: name, call } = record.input as PlannedContractCall;
      if (name !== contract.name || record.outcome === 'fail') return [];
      const end = record.outcome === 'ok' ? record.return : Number.POSITIVE_INFINITY;
      const { client, output } = record;
      return [{ client, input: call, output, call: record.call, return: end }];
    });
    const model = linearizabilityModel(contract);
    const { verdict, explanation } = checkLinearizability(model, history, { stepsMax: STEPS_MAX });
    return verdict === 'ok' ? [] : [`${contract.name}, ${verdict}: ${explanation}`];
  });
}
