/** The calls that copy a log: `tango.backup()` and `tango.migrate()`. Each loads its code on demand. */

import { checkInteger, checkKeys, checkSignal, invalid } from '../common/arguments.ts';
import { checkPartial } from '../common/partial.ts';
import { TangoError, withUnknownOutcome } from '../common/tango-error.ts';
import { inRootContext } from '../shared-memory/real-time.ts';
import type { EtcdOptions } from './cluster/etcd/etcd-options.ts';
import { unlessAborted } from './log/abort.ts';
import type { OpenState } from './log/open-state.ts';
import type { Procedure } from './log/procedure.ts';
import { SKIPPED_MIN } from './log/skipped-positions.ts';
import { firstRawEntry } from './objects/trims/appended-entries.ts';
import { recordLossInMemory } from './objects/trims/lost-changes.ts';
import { FORGET_ALL } from './objects/trims/vacuum.ts';
import type { Views } from './objects/views.ts';
import type { BackupOptions } from './options/call-options.ts';
import { checkDirectory, type OpenOptions } from './options/open-options.ts';
import { notOwnerError } from './served-by.ts';
import type { OpenCopy } from './state-backup.ts';
import type { BackupSource } from './store/backup.ts';
import type { IncrementalBackup } from './store/incremental/incremental-backup.ts';
import type { TangoParts } from './tango-handle.ts';

/** What the calls need from their Tango. */
interface Connection {
  readonly parts: TangoParts;
  readonly views: Views;
  readonly openState: OpenState;
  readonly leftLog: AbortSignal;
  readonly openCopy: OpenCopy;
  settled(): Promise<void>;
  /** Runs a call that close() waits for. */
  track<T>(call: () => Promise<T>): Promise<T>;
  run<T>(procedure: Procedure<T>): Promise<T>;
}

const KEEP_MS = 86_400_000;

export class LogCopies {
  /** Increases while an incremental backup makes progress. Read-only outside this class. */
  progress = 0;
  readonly #on: Connection;
  readonly #log: BackupSource;
  readonly #incremental = new Map<string, IncrementalBackup>();

  constructor(on: Connection) {
    const { host, handle, backendClient: backend } = on.parts;
    const [{ client }, { source }] = [host, handle];
    this.#on = on;
    this.#log = { client, source, backend, run: on.run, recordLoss: recordLossInMemory };
  }

  async backUp(directory: string | URL, options: BackupOptions | undefined): Promise<number> {
    const { views, openState, openCopy, settled, track, run } = this.#on;
    const to = checkDirectory(directory);
    if (options !== undefined)
      checkKeys('backup', options, ['history', 'incremental', 'keepMs', 'partial', 'signal']);
    const { history = true, incremental = false, keepMs = KEEP_MS } = options ?? {};
    if (typeof history !== 'boolean') throw invalid('history', history, 'a boolean');
    if (typeof incremental !== 'boolean') throw invalid('incremental', incremental, 'a boolean');
    const isPartial = checkPartial(options?.partial);
    if (isPartial && history) throw invalid('partial', true, 'omitted unless `history` is false');
    if (incremental) {
      if (!history) throw invalid('history', history, 'true in an incremental backup');
      if (keepMs !== Infinity) checkInteger('keepMs', keepMs, 0, Number.MAX_SAFE_INTEGER);
      openState.checkWritable();
    } else if (options?.keepMs !== undefined)
      throw invalid('keepMs', keepMs, 'omitted unless `incremental` is true');
    const signal = checkSignal(options?.signal);
    return track(async () => {
      await unlessAborted(settled(), signal);
      checkSignal(signal);
      // Fetch the entries of other processes. Do not play them: a damaged object must not prevent a backup.
      const { upstream, sharedStore } = this.#log.client;
      const synced = upstream && run(upstream.sync());
      // If etcd is lost, this process's copy may be the only one, so it must still be possible to save it.
      if (synced)
        await unlessAborted(sharedStore || incremental ? synced : synced.catch(() => {}), signal);
      await this.#storeOptions();
      if (incremental) return this.#step(to, keepMs, signal);
      const { backUp } = await inRootContext(() => import('./store/backup.ts'));
      if (history) return backUp({ ...this.#log, signal }, to);
      const { stateBackup } = await inRootContext(() => import('./state-backup.ts'));
      const state = stateBackup(views, openCopy, isPartial, signal);
      return inRootContext(() => backUp({ ...this.#log, state, signal }, to));
    });
  }

  /** Copies the log to etcd, and resolves to the options that open it there. Appends then stay blocked. */
  async copyToEtcd(etcd: EtcdOptions): Promise<OpenOptions> {
    const { parts, views, openState, track } = this.#on;
    openState.checkWritable();
    if (parts.owner === undefined) throw notOwnerError();
    const { backend } = parts.owner;
    const { migrate } = await inRootContext(() => import('./cluster/migrate.ts'));
    return track(async () => {
      const options = await inRootContext(() => backend.beginMigration());
      try {
        // Read what other processes have written AFTER they have been locked out.
        views.syncStore();
        await this.#storeOptions();
        return await migrate(this.#log, options, etcd, () => this.#trimSkipped());
      } catch (error) {
        await backend.cancelMigration();
        throw error;
      }
    });
  }

  /** Trims the positions that a restored store has skipped. A log in etcd needs memory for each position. */
  async #trimSkipped(): Promise<void> {
    const { views, run } = this.#on;
    const { client } = this.#log;
    const tail = client.tail();
    if (tail - client.memory.sequencer.trimMark() < SKIPPED_MIN) return;
    await views.sync();
    const { historyBytes, compaction } = views.retention.inherited;
    const isRetained = Boolean(historyBytes) || compaction === false;
    if (!isRetained && (await run(firstRawEntry(client, 0, tail))) === tail)
      return void (await views.vacuum());
    const text =
      'a restored store can move to etcd only without its history and its entries from log.append';
    const remedy = `to discard them, open it without \`etcd\`, and call ${FORGET_ALL} and tango.vacuum()`;
    throw new TangoError('ERR_LOG_FULL', `${text}; ${remedy}`);
  }

  /** A damaged directory or a full log must not prevent the copy. */
  #storeOptions(): Promise<void> {
    return this.#on.run(this.#on.views.retention.beforeCopy()).catch(() => {});
  }

  async #step(to: string, keepMs: number, signal: AbortSignal | undefined): Promise<number> {
    const { parts, openState, leftLog } = this.#on;
    const module = await inRootContext(() => import('./store/incremental/incremental-backup.ts'));
    if (leftLog.aborted) throw openState.closedError();
    checkSignal(signal);
    const [name, onProgress] = [parts.handle.registrar.path, () => this.progress++];
    const backup =
      this.#incremental.get(to) ?? new module.IncrementalBackup(this.#log, to, name, onProgress);
    this.#incremental.set(to, backup);
    // A stalled step may outlast close(), and may still complete.
    const step = inRootContext(() => backup.step(keepMs, signal));
    return unlessAborted(unlessAborted(step, signal, true), leftLog).catch((error) => {
      throw leftLog.aborted ? withUnknownOutcome(openState.closedError()) : error;
    });
  }
}
