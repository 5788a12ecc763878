/**
 * Implements `tango.upgrade()` (protocol.md#upgrades). A hidden register lists the steps, and a hidden lock
 * admits one runner at a time. Both have the name UPGRADES_NAME.
 */

import { AsyncLocalStorage } from 'node:async_hooks';
import { isModuleNamespaceObject } from 'node:util/types';
import {
  abortedError,
  checkFunction,
  checkKeys,
  checkSignal,
  invalid,
  isPlain,
  show,
} from '../../common/arguments.ts';
import { TangoError, withUnknownOutcome } from '../../common/tango-error.ts';
import { checkStoredFields } from '../../common/unknown-format.ts';
import { unlessAborted, whenAborted } from '../../runtime/log/abort.ts';
import { UPGRADES_NAME } from '../../runtime/objects/base/object-type.ts';
import { isFull } from '../../runtime/objects/records/change-errors.ts';
import type { Views } from '../../runtime/objects/views.ts';
import type { Tango } from '../../runtime/tango.ts';
import type { LockHold } from '../lock/lock-hold.ts';
import { TangoLock } from '../lock/tango-lock.ts';
import { TangoRegister } from '../register/tango-register.ts';

/** The options of {@link Tango.upgrade}. */
export interface UpgradeOptions {
  /**
   * Aborting the signal rejects the call with `ERR_ABORTED`. If this call is running a step, the step's
   * `signal` is aborted, and the call waits until the step returns. That step does not count as complete.
   */
  readonly signal?: AbortSignal | undefined;
}

/** The value of the register. `begun` is `completed + 1` while a step is running or interrupted. */
export interface UpgradeProgress {
  readonly begun: number;
  readonly completed: number;
  /** The names of the steps that have begun. Absent before format 5. */
  readonly names?: readonly string[];
}

export const PROGRESS_FIELDS = ['begun', 'completed', 'names'] as const;

type Step<T> = (tango: T, context: { readonly signal: AbortSignal }) => unknown;

/** The step that the calling code belongs to. A call from a step would wait for that step forever. */
const callingStep = new AsyncLocalStorage<RunningStep>();
const runningSteps = new Set<RunningStep>();

interface RunningStep {
  readonly tango: Tango;
}

/** Runs the steps that the log has not completed. See Tango.upgrade. */
export async function upgrade<T extends Tango>(
  tango: T,
  { directory, transactions }: Pick<Views, 'directory' | 'transactions'>,
  given: Readonly<Record<string, Step<T>>>,
  options: UpgradeOptions,
): Promise<void> {
  const [names, steps] = checkSteps(given);
  checkKeys('upgrade', options, ['signal']);
  const signal = checkSignal(options.signal);
  if (isInStep(tango)) {
    const text = 'upgrade() cannot be called from one of its steps; put all steps in one object';
    throw new TangoError('ERR_UNSUPPORTED', text);
  }
  await unlessAborted(tango.sync(), signal);
  if (steps.length === 0 && directory.find(UPGRADES_NAME) === undefined) return;
  const register = await tango.hiddenObject(TangoRegister, UPGRADES_NAME);
  if (progressOf(register).names === undefined) await adoptNames(transactions, register, names);
  if (completedSteps(register, names) === steps.length) return;
  const hold = await (await tango.hiddenObject(TangoLock, UPGRADES_NAME)).acquire({ signal });
  // AbortSignal.any() would reject the signals of a test framework.
  const caller = new AbortController();
  const unsubscribe = whenAborted(signal, () => caller.abort(abortedError(signal!)));
  const stepSignal = AbortSignal.any([hold.signal, caller.signal]);
  let hasBegun = false;
  try {
    // Read the count again AFTER acquiring the lock: an earlier holder may have run the steps.
    for (let index = completedSteps(register, names); index < steps.length; index++) {
      checkSignal(signal);
      const begun = index + 1;
      const progress = { begun, completed: index, names: names.slice(0, begun) };
      await record(tango, register, hold, progress);
      hasBegun = true;
      checkSignal(signal);
      // A step that was aborted may have returned early, so it does not count.
      await runStep(tango, steps[index], stepSignal).finally(() => checkSignal(signal));
      // The step's changes, even if it did not await them, must be in the log BEFORE its completion.
      await tango.settled();
      await record(tango, register, hold, { ...progress, completed: begun });
    }
  } catch (error) {
    // The caller must get the very error that a step has thrown, so it is changed in place. Another call
    // may share the error, but 'unknown' is never wrong.
    if (hasBegun && error instanceof TangoError) {
      const { stack, message, outcome } = withUnknownOutcome(error);
      for (const [name, value] of Object.entries({ stack, message, outcome }))
        Reflect.set(error, name, value);
    }
    throw error;
  } finally {
    unsubscribe();
    // A failed release is retried in the background, and must not hide the outcome of the steps.
    await hold.release().catch(() => {});
  }
}

/** Returns true if the calling code belongs to a step that `tango` is running. */
export function isInStep(tango: Tango): boolean {
  const caller = callingStep.getStore();
  return caller?.tango === tango && runningSteps.has(caller);
}

/** Reads the register. Throws ERR_UNSUPPORTED if this version does not know its value. */
export function progressOf(register: TangoRegister): UpgradeProgress {
  const progress = register.get() ?? { begun: 0, completed: 0 };
  checkStoredFields('state', 'upgrades', progress, PROGRESS_FIELDS);
  return progress as UpgradeProgress;
}

/** Validates the steps, and returns copies so that the caller cannot change them while they run. */
function checkSteps<S>(steps: Readonly<Record<string, S>>): [names: string[], steps: S[]] {
  if (Array.isArray(steps)) {
    const given = steps.map((step) => String(step?.name ?? ''));
    const isUsable = (name: string, i: number): boolean =>
      /^[\w$]+$/.test(name) && given.indexOf(name) === i;
    const names = given.map((name, i) => (isUsable(name, i) ? name : `step${i + 1}: …`));
    const form = `upgrade({ ${names.join(', ')} })`.replace('{  }', '{}');
    const text = `upgrade steps must have names, so an array is not accepted; write ${form}`;
    throw new TangoError('ERR_INVALID_ARGUMENT', `${text}, with the steps in the same order`);
  }
  // A module lists its exports alphabetically.
  if (!isPlain(steps) || isModuleNamespaceObject(steps))
    throw invalid(
      'steps',
      steps,
      'an object literal of functions, such as { addCurrency, splitNames }',
    );
  const names = Object.keys(steps);
  for (const name of names) {
    checkFunction(`steps.${name}`, steps[name]);
    if (/^(0|[1-9]\d*)$/.test(name))
      throw invalid(
        'the name of a step',
        name,
        'more than a number, because objects reorder such keys',
      );
  }
  return [names, Object.values(steps)];
}

/** Returns the number of completed steps. Throws unless `known` starts with the steps that have begun. */
function completedSteps(register: TangoRegister, known: readonly string[]): number {
  const { begun, completed, names = [] } = progressOf(register);
  const index = names.findIndex((name, i) => name !== (known[i] ?? name));
  if (index >= 0) {
    const text = 'the upgrade steps contradict those that the log has run';
    const values = `step=${index + 1}, name=${show(known[index])}, recorded=${show(names[index])}`;
    const remedy = `start with ${names.join(', ')}, and add new steps at the end`;
    throw new TangoError('ERR_INVALID_ARGUMENT', `${text}: ${values}; ${remedy}`);
  }
  if (begun <= known.length) return completed;
  const text = 'a later version of the program has upgraded the data';
  const counts = `steps=${known.length}, begun=${begun}, completed=${completed}`;
  const remedy = 'run a version that has all the steps, or restore a backup';
  throw new TangoError('ERR_OLD_VERSION', `${text}: ${counts}; ${remedy}`);
}

/**
 * Gives names to the steps that an earlier format has only counted. It is a change of the library, which a
 * process that only reads may make. On a full disk, a later call makes it.
 */
async function adoptNames(
  transactions: Views['transactions'],
  register: TangoRegister,
  known: readonly string[],
): Promise<void> {
  const adopt = (): void => {
    const progress = progressOf(register);
    const { begun, names } = progress;
    if (names === undefined && begun > 0 && begun <= known.length)
      register.setSync({ ...progress, names: known.slice(0, begun) });
  };
  if (progressOf(register).begun === 0) return;
  const error = await new Promise((ended) => transactions.inBackground(adopt, ended));
  if (error && !isFull(error) && (error as TangoError).code !== 'ERR_READ_ONLY') throw error;
}

/**
 * Writes the progress durably. The transaction reads the lock, so it cannot commit after the lock has passed
 * to another runner.
 */
function record(
  tango: Tango,
  register: TangoRegister,
  hold: LockHold,
  progress: UpgradeProgress,
): Promise<void> {
  const write = (): void => {
    if (!hold.isHeld) {
      const text = "this thread's session expired during an upgrade";
      const remedy = 'call upgrade() again';
      throw new TangoError('ERR_SESSION_EXPIRED', `${text}: step=${progress.begun}; ${remedy}`);
    }
    register.setSync(progress);
  };
  return tango.transact(write, { durability: 'commit' });
}

async function runStep<T extends Tango>(
  tango: T,
  step: Step<T>,
  signal: AbortSignal,
): Promise<void> {
  const running = { tango };
  runningSteps.add(running);
  try {
    await callingStep.run(running, step, tango, { signal });
  } finally {
    runningSteps.delete(running);
    // An enabled AsyncLocalStorage slows down every promise of the thread.
    if (runningSteps.size === 0) callingStep.disable();
  }
}
