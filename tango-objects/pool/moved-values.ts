/**
 * Supports `Piscina.move()` for the input and the result of a task. piscina unwraps only a whole message,
 * whereas a pool sends these values inside its own messages.
 */
import { types } from 'node:util';
import { isMarkedAsUntransferable, type WorkerOptions } from 'node:worker_threads';
import { requirePackage } from '../../actors/start-thread.ts';

/** Not imported by its name, which differs between the versions of `@types/node`. */
export type TransferListItem = NonNullable<WorkerOptions['transferList']>[number];

export interface Moved {
  readonly value: unknown;
  readonly transfer: TransferListItem[];
}

/** The application may have its own copy of either package, so only the names of the symbols are known. */
const WRAPPERS = ['Piscina', 'Tinypool'].map((name) => ({
  value: Symbol.for(`${name}.valueOf`),
  transferable: Symbol.for(`${name}.transferable`),
  mark: `${name}.kMovable`,
}));

/** Returns the contents of a result of move(), or undefined for any other value. */
export function unwrapMoved(wrapper: unknown): Moved | undefined {
  if (typeof wrapper !== 'object' || wrapper === null) return undefined;
  const keys = WRAPPERS.find(
    ({ value, mark }) =>
      value in wrapper &&
      Object.getOwnPropertySymbols(wrapper).some(({ description }) => description === mark),
  );
  if (keys === undefined) return undefined;
  const transfer = [Reflect.get(wrapper, keys.transferable)].flat().filter(needsTransfer);
  return { value: Reflect.get(wrapper, keys.value), transfer };
}

/** Returns a copy that can be posted in place of `moved`, whose transferred objects become detached. */
export function cloneMoved(moved: Moved): Moved {
  return structuredClone(moved, { transfer: moved.transfer as never });
}

/** Wraps a message so that piscina transfers the listed objects when it posts the message. */
export function wrapMoved({ value, transfer }: Moved): unknown {
  const { Piscina } = requirePackage('piscina', 'dist/main.js') as typeof import('piscina');
  return Piscina.move({
    [Piscina.valueSymbol]: value,
    [Piscina.transferableSymbol]: transfer,
  } as never);
}

/** Shared memory is shared, and the pool of small Buffers is copied. */
function needsTransfer(item: unknown): boolean {
  return !types.isSharedArrayBuffer(item) && !isMarkedAsUntransferable(item as object);
}
