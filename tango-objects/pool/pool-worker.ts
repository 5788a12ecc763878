/** What a thread of a pool does: attaches to the log, loads the module of tasks, runs them. */
import { parentPort, threadId, workerData } from 'node:worker_threads';
import { nearestWord, show } from '../../common/arguments.ts';
import { TangoError } from '../../common/tango-error.ts';
import { attachAs } from '../../runtime/open.ts';
import { joinPools, type PoolMembers } from '../../shared-memory/pool-members.ts';
import { performance, setImmediate, setTimeout } from '../../shared-memory/real-time.ts';
import { stopThreads } from '../jobs/job-shutdown.ts';
import { Tango } from '../tango.ts';
import type { LoadedMessage, PoolThreadData, TaskCall, TaskOutcome } from './task-call.ts';
import { plainError, whyNotCloneable } from './task-error.ts';

/** A thread that was ended holds its place until the owner has noticed. */
const ATTACH_MS_MAX = 2000;
const ATTACH_PAUSE_MS = 10;

const { handle, module, pools } = workerData as PoolThreadData;

/** Lasts as long as its thread: the next task needs it, too. */
class TaskTango extends Tango {
  /** Call before the first task. If the pool is already closing, the thread takes no jobs. */
  async join(): Promise<this> {
    const { link, client } = this.world;
    if (!joinPools(pools, link.thread, client.incarnation)) {
      await stopThreads(this.world, [client.incarnation]);
    }
    return this;
  }

  protected override outerPools(): readonly PoolMembers[] {
    return pools;
  }

  override async close(): Promise<void> {
    try {
      this.log.tailSync();
    } catch {
      // The owner has closed the log.
      return super.close();
    }
    throw new TangoError('ERR_UNSUPPORTED', 'a task must not close the log of its thread');
  }
}

type Exports = Readonly<Record<string, unknown>>;

let attached: Promise<Tango> | undefined;

/** If it fails, the next task tries again. */
function attach(): Promise<Tango> {
  attached ??= attachWhenThereIsRoom().catch((error: unknown) => {
    attached = undefined;
    throw error;
  });
  return attached;
}

async function load(): Promise<Exports> {
  try {
    return (await import(module)) as Exports;
  } catch (cause) {
    const text = `module must be a module that loads: module=${show(module)}`;
    const { code } = cause as NodeJS.ErrnoException;
    const advice = code === 'ERR_UNKNOWN_FILE_EXTENSION' ? ' (name the compiled file)' : '';
    throw new TangoError('ERR_INVALID_ARGUMENT', `${text}${advice}: ${cause}`, { cause });
  }
}

async function attachWhenThereIsRoom(): Promise<Tango> {
  const end = performance.now() + ATTACH_MS_MAX;
  for (;;) {
    try {
      return await (await attachAs(TaskTango, handle)).join();
    } catch (error) {
      const full = error instanceof TangoError && error.code === 'ERR_TOO_MANY_THREADS';
      if (!full || performance.now() > end) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, ATTACH_PAUSE_MS));
  }
}

type Task = (tango: Tango, input: unknown) => unknown;

function taskOf(exports: Exports, name: string): Task {
  const found = Object.hasOwn(exports, name) ? exports[name] : undefined;
  if (typeof found === 'function') return found as Task;
  const known = Object.keys(exports).filter((one) => typeof exports[one] === 'function');
  const nearest = nearestWord(name, known);
  const hint = nearest === undefined ? '' : ` (did you mean ${nearest}?)`;
  const text = `task must be a function that the module exports (${known.join(', ')})`;
  throw new TangoError('ERR_INVALID_ARGUMENT', `${text}: task=${show(name)}${hint}`);
}

/** Settles once all calls of the task, awaited or not, are in the log: its thread may be ended then. */
async function settled(tango: Tango, run: () => unknown): Promise<unknown> {
  try {
    return await run();
  } finally {
    await tango.settled().catch(() => {});
    // In between Node ends the thread for an uncaught error: the task is not done then.
    await new Promise((resolve) => setImmediate(resolve));
  }
}

/** Never rejects: an error would lose class and code on the way. */
export async function runTask({ task, input }: TaskCall): Promise<TaskOutcome> {
  let began = performance.now();
  try {
    const run = taskOf(await load(), task);
    const tango = await attach();
    began = performance.now();
    const value = await settled(tango, () => run(tango, input));
    const ms = performance.now() - began;
    const cause = whyNotCloneable(value);
    if (cause === undefined) return { value, ms };
    // If this were posted, it would end the thread.
    const text = `what a task returns must be cloneable: task=${task}`;
    throw new TangoError('ERR_INVALID_ARGUMENT', text, { cause });
  } catch (error) {
    return { error: plainError(error), ms: performance.now() - began };
  }
}

/** Before the first task: what fails here is told to every task. */
export async function loadTasks(): Promise<void> {
  attach().catch(() => {});
  await load().catch(() => {});
  parentPort?.postMessage({ loaded: threadId } satisfies LoadedMessage);
}
