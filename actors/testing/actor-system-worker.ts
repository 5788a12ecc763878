/** An actor thread for tests. It serves the storage units placed on it, or misbehaves as configured. */
import { isMainThread, workerData } from 'node:worker_threads';
import { TangoError } from '../../common/tango-error.ts';
import { Quiescence } from '../../shared-memory/quiescence.ts';
import { block } from '../../shared-memory/testing/block.ts';
import type { Actor } from '../actor.ts';
import { unitIndexOf } from '../actor-ids.ts';
import { type ActorThreadData, runActorThread } from '../actor-thread.ts';
import { LogMemory } from '../log-memory.ts';
import type { ActorId } from '../message.ts';
import { StorageUnit } from '../storage-unit.ts';

export type Behaviour =
  | 'serve'
  /** Throws before it is ready. */
  | 'throw'
  /** Exits before it is ready. */
  | 'exit'
  /** The first thread at this index works normally, and its successors exit before they are ready. */
  | 'exit-later'
  /** After its first message, it stays busy forever with long-running timers. */
  | 'labour'
  /** After its first message, it blocks its event loop forever. */
  | 'spin'
  /** Throws at its first message. */
  | 'fail';

export interface TestThreadData extends ActorThreadData {
  /** The behaviour of each thread, by thread index. */
  readonly behaviours: readonly Behaviour[];
  /** Set to a value that cannot be cloned to make starting the thread fail. */
  readonly refused?: unknown;
}

/** The URL of this module. Importing it in the main thread starts nothing. */
export const TEST_THREAD = new URL(import.meta.url);

function start(data: TestThreadData): void {
  const behaviour = data.behaviours[data.thread];
  if (behaviour === 'throw') {
    throw new TangoError('ERR_CORRUPT', 'broken on purpose', { epoch: data.thread });
  }
  const memory = new LogMemory(data.buffers);
  const successor = data.incarnation > data.behaviours.length;
  if (behaviour === 'exit' || (behaviour === 'exit-later' && successor)) process.exit(3);
  runActorThread(data, memory, () => {
    const adopt = (id: ActorId): Actor => {
      const quiescence = new Quiescence(memory.threads);
      const unit = memory.unit(unitIndexOf(id));
      const actor: Actor = new StorageUnit({ memory: unit, quiescence, placement: () => 1 });
      if (behaviour === 'labour') {
        actor.onTimer = (timer, context) => {
          block(5);
          context.after(0, timer);
        };
        actor.receive = (_message, context) => context.after(0, 0);
      }
      if (behaviour === 'spin' || behaviour === 'fail') {
        actor.receive = () => {
          if (behaviour === 'fail') throw new TangoError('ERR_CORRUPT', 'broken by a message');
          for (;;) block(1000);
        };
      }
      return actor;
    };
    return { specs: [], adopt };
  });
}

if (!isMainThread) start(workerData as TestThreadData);
