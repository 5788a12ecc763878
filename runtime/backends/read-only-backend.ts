/**
 * A log in memory that starts with the contents of a store, and never writes to the store. The store's
 * entries are read from its file on demand. The command-line tools inspect a store this way, and open() uses
 * it as the source of a migration to etcd.
 */
import type { LogMemory } from '../../actors/log-memory.ts';
import { checkOpenOptions, type LogOptions, type OpenOptions } from '../options/open-options.ts';
import { MemoryBackend } from './memory-backend.ts';

export interface ReadableStore {
  /** Initializes `memory` so that the log has the store's entries. See Backend.load(). */
  fill(memory: LogMemory, options: LogOptions): Promise<unknown> | undefined;
  /** Absent if the caller closes the store itself. */
  close?(): Promise<void>;
}

export class ReadOnlyBackend extends MemoryBackend {
  override readonly startsEmpty = false;
  readonly #store: ReadableStore;

  constructor(store: ReadableStore, given: OpenOptions) {
    // `directory` and `durability` are validated, but the log is sized without them: it has no journal.
    checkOpenOptions(given);
    const inMemory = checkOpenOptions({ ...given, directory: undefined, durability: undefined });
    super(given, { ...inMemory, hasWindow: true });
    this.#store = store;
  }

  override async load(): Promise<void> {
    await this.#store.fill(this.memory, this.options);
  }

  override async close(): Promise<void> {
    await this.#store.close?.();
  }
}
