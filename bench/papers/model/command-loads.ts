/**
 * Models CORFU-SMR, the CORFU paper's state machine replication. A replica here is a client of the log, not
 * a storage unit. It proposes commands by appending them, and executes the commands of all replicas. It
 * finds new entries by asking the sequencer for the tail.
 */
import type { Position } from '../../../runtime/log/log-entry.ts';
import { pacedRate } from './closed-loop.ts';
import { tailOf } from './log-loads.ts';
import { type ModelClient, ModelLog } from './model-log.ts';
import type { ModelParameters } from './parameters.ts';

const PAYLOAD = new Uint8Array(8);

export interface CommandLoad {
  readonly units: number;
  readonly replicas: number;
  /** The commands that each replica proposes per second. */
  readonly proposedPerS: number;
  /** The commands per entry. */
  readonly perEntry: number;
}

/** Returns the commands that a replica executes per second, averaged over the replicas. */
export function commandRate(load: CommandLoad, parameters: ModelParameters): number {
  const { units, replicas: clients, proposedPerS, perEntry } = load;
  const log = new ModelLog({ units, clients }, parameters);
  const replicas = log.clients.map((client) => new Replica(client, perEntry));
  for (const replica of replicas) {
    replica.propose((1000 * perEntry) / proposedPerS);
    replica.play();
  }
  const totalExecuted = (): number => replicas.reduce((sum, { executed }) => sum + executed, 0);
  return pacedRate(log, totalExecuted) / clients;
}

class Replica {
  executed = 0;
  readonly #client: ModelClient;
  readonly #perEntry: number;
  /** The positions that this replica appended. It does not need to fetch them. */
  readonly #own = new Set<Position>();
  #next: Position = 0;

  constructor(client: ModelClient, perEntry: number) {
    this.#client = client;
    this.#perEntry = perEntry;
  }

  /** Appends an entry of commands now, and again every `everyMs` milliseconds. */
  propose(everyMs: number): void {
    this.#client.append(PAYLOAD, [], (position) => this.#own.add(position));
    this.#client.model.time.after(everyMs, () => this.propose(everyMs));
  }

  /** Repeatedly reads the tail, and fetches and executes the new entries. */
  play(): void {
    this.#client.run(tailOf(this.#client), (tail) => {
      for (; this.#next < tail; this.#next++) {
        if (this.#own.delete(this.#next)) this.#execute();
        else this.#client.read(this.#next, () => this.#execute());
      }
      this.play();
    });
  }

  #execute(): void {
    const { operationUs } = this.#client.model.parameters;
    this.#client.work(this.#perEntry * operationUs, () => {
      this.executed += this.#perEntry;
    });
  }
}
