/** Receives the outcome of an operation. Exactly one of the two methods is called, once. */
export interface Completion<T> {
  done(value: T): void;
  failed(error: unknown): void;
}

/** Stores the value or error of an operation, like a promise whose state can be read synchronously. */
export class Deferred<T> implements Completion<T> {
  /** The error, or undefined if the operation has not failed. */
  error: unknown;
  #settled = false;
  #value: T | undefined;
  #hasFailed = false;
  #listener: (() => void) | undefined;
  readonly isSettled = (): boolean => this.#settled;

  /** Resets the object for the next operation. */
  begin(): void {
    this.#settled = this.#hasFailed = false;
    this.#value = this.error = undefined;
  }

  done(value: T): void {
    this.#value = value;
    this.#settle();
  }

  failed(error: unknown): void {
    this.#hasFailed = true;
    this.error = error;
    this.#settle();
  }

  /**
   * Calls `listener` synchronously when the operation completes. There can be only one listener at a time.
   */
  whenSettled(listener: () => void): void {
    if (this.#settled) listener();
    else this.#listener = listener;
  }

  /** Returns the value, or throws the error. */
  take(): T {
    if (this.#hasFailed) throw this.error;
    if (!this.#settled) throw new Error('the result of an operation was read before it completed');
    return this.#value as T;
  }

  #settle(): void {
    this.#settled = true;
    const listener = this.#listener;
    this.#listener = undefined;
    listener?.();
  }
}
