/**
 * `tango.backup(directory, { history: false })`. It writes nothing to the source, which may be read-only:
 *
 *   copy the log from its newest checkpoint ──▶ open the copy ──▶ vacuum it ──▶ move it into place
 */
import { show } from '../common/arguments.ts';
import { replacedTo } from './objects/checkpoints/replaced-range.ts';
import { firstRawEntry } from './objects/trims/vacuum.ts';
import type { Views } from './objects/views.ts';
import type { OpenOptions } from './options/open-options.ts';
import type { StateBackup } from './store/backup.ts';

/** The copy's tables stay in its file, so that the process does not need their memory a second time. */
const CACHE_BYTES = 8 * 2 ** 20;

type OpenCopy = (options: OpenOptions) => Promise<{ readonly views: Views } & AsyncDisposable>;

export function stateBackup({ client, playback, hosted }: Views, open: OpenCopy): StateBackup {
  return {
    *start() {
      return yield* firstRawEntry(client, 0, yield* replacedTo(client, playback.loader));
    },
    async vacuum(directory) {
      await using copy = await open({ directory, compaction: false, cacheBytes: CACHE_BYTES });
      const { views } = copy;
      const end = views.client.tail();
      const raw = await views.run(firstRawEntry(views.client, 0, end));
      if (raw < end) return warn(`among the entries from log.append: position=${raw}`);
      await views.sync();
      const builtIn = new Set(views.hosted.types.values());
      for (const [id, { type, options }] of [...hosted.byId]) {
        const name = views.directory.currentName(id);
        // An object that fails to open is reported below, and must not prevent a backup.
        if (name !== undefined && !builtIn.has(type))
          await views.object(type, name, options, 'library').catch(() => {});
      }
      const names = (await views.vacuum()).skipped.map((name) => show(name)).join(', ');
      if (names) warn(`of custom objects that are not open in this thread: ${names}`);
    },
  };
}

function warn(what: string): void {
  const options = { type: 'TangoWarning', code: 'TANGO_HISTORY_RETAINED' };
  process.emitWarning(`the backup retains the history ${what}`, options);
}
