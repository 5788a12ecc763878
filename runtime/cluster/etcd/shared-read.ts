import { Conditions } from '../../../actors/conditions.ts';
import { EtcdFailure } from './etcd-failure.ts';

/** Calls made while a read is under way share the next one: the first may miss what happened since. */
export class SharedRead<T> {
  readonly #begin: () => Promise<T>;
  readonly #timeoutMs: number;
  readonly #waiters = new Conditions();
  #current: Promise<T> | undefined;
  #next: Promise<T> | undefined;

  /** `timeoutMs`: that of `begin`, too. */
  constructor(begin: () => Promise<T>, timeoutMs: number) {
    this.#begin = begin;
    this.#timeoutMs = timeoutMs;
  }

  read(): Promise<T> {
    if (this.#current === undefined) return this.#start();
    const start = (): Promise<T> => this.#start();
    this.#next ??= this.#current.then(start, start);
    return this.#inTime(this.#next);
  }

  /** The read before it may take all of the time. */
  async #inTime(read: Promise<T>): Promise<T> {
    let isOver = false;
    const end = (): void => {
      isOver = true;
      this.#waiters.look();
    };
    read.then(end, end);
    if (await this.#waiters.once(() => isOver, this.#timeoutMs)) return read;
    throw new EtcdFailure('unknown', 'no answer in time');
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
