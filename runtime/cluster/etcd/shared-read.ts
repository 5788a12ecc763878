import { Conditions } from '../../../actors/conditions.ts';
import { EtcdFailure } from './etcd-failure.ts';

/**
 * Coalesces concurrent reads. Calls that arrive while a read is in flight share the next read, because the
 * read in flight may miss changes that preceded those calls.
 */
export class SharedRead<T> {
  readonly #begin: () => Promise<T>;
  readonly #timeoutMs: number;
  readonly #waiters = new Conditions();
  #current: Promise<T> | undefined;
  #next: Promise<T> | undefined;

  /** @param timeoutMs The timeout of read(). `begin` must apply the same timeout itself. */
  constructor(begin: () => Promise<T>, timeoutMs: number) {
    this.#begin = begin;
    this.#timeoutMs = timeoutMs;
  }

  read(): Promise<T> {
    if (this.#current === undefined) return this.#start();
    const start = (): Promise<T> => this.#start();
    this.#next ??= this.#current.then(start, start);
    return this.#withTimeout(this.#next);
  }

  /** Applies the timeout to a queued read, since the read ahead of it may use up the whole time. */
  async #withTimeout(read: Promise<T>): Promise<T> {
    let isOver = false;
    const end = (): void => {
      isOver = true;
      this.#waiters.check();
    };
    read.then(end, end);
    if (await this.#waiters.once(() => isOver, this.#timeoutMs)) return read;
    throw new EtcdFailure('unknown', 'no response in time');
  }

  #start(): Promise<T> {
    this.#next = undefined;
    const current = this.#begin().finally(() => {
      if (this.#current === current) this.#current = undefined;
    });
    this.#current = current;
    return current;
  }
}
