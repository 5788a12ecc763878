import type { LogMemory } from '../../../actors/log-memory.ts';
import { reconfigure } from '../../../runtime/recovery/reconfigure.ts';
import { smallLog } from '../../../runtime/testing/simulation/small-log.ts';
import { assert } from '../../../shared-memory/assert.ts';
import { SteppedClient } from './stepped-client.ts';

const REPLICAS = 2;
/** One for the sequencer, one for each replica, and the housekeeper's: none of them is there. */
const ACTOR_THREADS = REPLICAS + 2;
const SIZES = {
  storageUnits: REPLICAS,
  replicas: REPLICAS,
  actorThreads: ACTOR_THREADS,
  chunks: 32,
  chunkBytes: 1024,
  epochsMax: 32,
};
const VERDICTS = 64;

export class InterleavedLog {
  readonly memory: LogMemory;
  /** Virtual: moves when a client waits for a time. */
  nowMs = 0;
  readonly #buffers: readonly Buffer[];
  #kept: readonly Buffer[] = [];
  #keptMs = 0;

  /** `tells`: a client that has decided a commit tells the others; else each decides by itself. */
  constructor(clients: number, tells: boolean) {
    const { buffers, memory } = smallLog({
      ...SIZES,
      attachMax: clients,
      verdicts: tells ? VERDICTS : 0,
    });
    this.memory = memory;
    this.#buffers = Object.values(buffers)
      .flat()
      .filter((one) => one instanceof SharedArrayBuffer)
      .map((one) => Buffer.from(one));
    const { threads } = memory;
    for (let thread = 0; thread < threads.count; thread++) {
      assert(threads.claim(thread, thread + 1) === thread, 'the index is free');
      threads.setTurning(thread, true);
    }
  }

  /** The client on the nth of the clients' threads, from 0; a new one each time. */
  client(number: number): SteppedClient {
    return new SteppedClient(this, ACTOR_THREADS + number);
  }

  /** What the memory holds now is what restore() puts back. */
  keep(): void {
    this.#kept = this.#buffers.map((buffer) => Buffer.from(buffer));
    this.#keptMs = this.nowMs;
  }

  /** Clients of before are not to be used any more. */
  restore(): void {
    for (const [i, kept] of this.#kept.entries()) kept.copy(this.#buffers[i]);
    this.nowMs = this.#keptMs;
  }

  /** A new sequencer in the place of the one before, by `client`, from seal to service. */
  replaceSequencer({ link }: SteppedClient): void {
    const { epoch } = this.memory.layoutStore.latest() ?? { epoch: 0 };
    link.runSync(
      reconfigure(link.client, ({ map }) =>
        map.epoch > epoch ? undefined : { sequencer: 'replace' },
      ),
    );
  }
}
