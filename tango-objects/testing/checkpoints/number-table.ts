/** The simplest table-backed object, a growing list of numbers. It lets tests observe the runtime's calls. */
import type { FrozenBytes } from '../../../runtime/objects/base/object-state.ts';
import {
  type Rebase,
  type Steps,
  TABLE_HOOKS,
  type TableHooks,
} from '../../../runtime/objects/base/table-state.ts';
import { TangoObject } from '../../../runtime/objects/base/tango-object.ts';

const NUMBER_BYTES = 8;

function* noSteps(): Steps {}

export class NumberTable extends TangoObject<number | 'clear'> {
  static readonly typeName = 'number-table';
  table: Float64Array = new Float64Array(0);
  overlay: number[] = [];
  /** Called in each step of a rebase. */
  onRebaseStep = (): void => {};
  readonly #recordings = new Set<(number | 'clear')[]>();

  add(operation: number | 'clear'): Promise<void> {
    return this.update(operation);
  }

  all(): number[] {
    return this.query(() => this.checkpoint());
  }

  [TABLE_HOOKS](): TableHooks {
    return {
      countBytes: () => NUMBER_BYTES * (this.table.length + this.overlay.length),
      replacedShare: () => 0,
      freezeTable: (): FrozenBytes => ({
        pieces: [new Uint8Array(Float64Array.from(this.checkpoint()).buffer)],
      }),
      restoringTable: (table) => ({ steps: noSteps(), end: () => this.#become(table, []) }),
      startRebase: () => this.#startRebase(),
    };
  }

  protected apply(operation: number | 'clear'): void {
    for (const recorded of this.#recordings) recorded.push(operation);
    if (operation === 'clear') this.overlay = [];
    else this.overlay.push(operation);
    if (operation === 'clear') this.table = new Float64Array(0);
  }

  protected checkpoint(): number[] {
    return [...this.table, ...this.overlay];
  }

  protected restore(state: unknown): void {
    this.table = new Float64Array(0);
    this.overlay = state as number[];
  }

  #become({ buffer, byteOffset, length }: Uint8Array, overlay: number[]): void {
    this.table = new Float64Array(buffer, byteOffset, length / NUMBER_BYTES);
    this.overlay = overlay;
  }

  #startRebase(): Rebase {
    const recorded: (number | 'clear')[] = [];
    this.#recordings.add(recorded);
    const cancel = (): void => {
      this.#recordings.delete(recorded);
    };
    return { onto: (table) => this.#rebase(table, recorded), cancel };
  }

  *#rebase(table: Uint8Array | undefined, recorded: (number | 'clear')[]): Steps {
    yield void this.onRebaseStep();
    if (table === undefined || recorded.includes('clear')) this.restore(this.checkpoint());
    else this.#become(table, recorded as number[]);
  }
}
