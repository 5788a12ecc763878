/** `tangolog verify` for an incremental backup: reads every file, and checks that the files connect. */
import { TangoError } from '../../../common/tango-error.ts';
import { count } from '../../../common/text/numbers.ts';
import { directoryError } from '../locks/store-directory.ts';
import { nameOf, namesEndingAt } from './backup-file.ts';
import { BackupFolder, ignoreMissing } from './backup-folder.ts';
import { describe, logsIn, type OnRead } from './restore.ts';

const UNUSED_NOTE =
  '\nnote: the oldest files are unusable; they were expiring, or an earlier file is missing';

/** Resolves to a text report. Rejects with ERR_CORRUPT, naming the files that are missing or damaged. */
export async function verifyBackup(directory: string, onRead?: OnRead): Promise<string> {
  const [lines, problems]: string[][] = [[], []];
  try {
    for (const { path } of await logsIn(directory, { damaged: new Set() })) {
      const { folder, names } = await verifyFolder(path, onRead);
      const [[oldest], { files }] = [folder.complete(), folder];
      const note = oldest?.steps === 1 && oldest !== files[0] && files[0].end <= oldest.trimMark;
      lines.push(`${describe(folder)}, ${count(files.length, 'file')}${note ? UNUSED_NOTE : ''}`);
      problems.push(...names.map((name) => `${path}/${name}`));
    }
  } catch (error) {
    throw directoryError(directory, error);
  }
  if (problems.length === 0) return lines.map((line) => `ok: ${line}`).join('\n');
  const remedy =
    'copy them again, or move their folder away, so that the next step makes a full copy';
  const text = [`files of the backup are missing or damaged; ${remedy}:`, ...problems];
  const intact = ['the oldest and the newest intact state:', ...lines];
  throw new TangoError('ERR_CORRUPT', [...text, ...intact].join('\n'));
}

/** A step may merge or remove files meanwhile, so a problem counts only if the next listing confirms it. */
async function verifyFolder(path: string, onRead: OnRead) {
  const [context, seen] = [{ damaged: new Set<string>(), onRead }, new Set<string>()];
  for (let suspects: string[] = []; ; ) {
    const folder = await BackupFolder.list(path, context);
    for (const file of folder.files.filter((one) => !seen.has(nameOf(one))))
      await folder.read(file).then(() => seen.add(nameOf(file)), ignoreMissing);
    await folder.checkSizes();
    const damaged = folder.files.map(nameOf).filter((name) => context.damaged.has(name));
    const found = damaged.length > 0 ? damaged : missingIn(folder);
    const names = found.filter((name) => suspects.includes(name));
    if (found.length === 0 || names.length > 0) return { folder, names };
    suspects = found;
  }
}

/** Names the first missing file. Files that precede the oldest complete state may have expired. */
function missingIn(folder: BackupFolder): string[] {
  const complete = folder.complete();
  const lost = folder.files.slice(folder.files.indexOf(complete[0]) + 1).find((file) => {
    // A merged file may have a complete last step, but its first step always needs a parent.
    if (complete.includes(file)) return file.steps > 1 && !folder.parentOf(file);
    // A merged file, or the step of another writer, may have replaced the file.
    return !complete.some(({ first, end }) => first < file.end && file.end <= end);
  });
  if (folder.files.length === 0) return ['*'];
  return lost ? [namesEndingAt(folder.chainOf(lost, 0).at(-1)!.first)] : [];
}
