/** `tangolog verify` for an incremental backup: reads every file, and checks that the files connect. */
import { join } from 'node:path';
import { TangoError } from '../../../common/tango-error.ts';
import { count } from '../../../common/text/numbers.ts';
import type { ReportProgress } from '../../../common/text/progress.ts';
import { directoryError } from '../locks/store-directory.ts';
import { type BackupFile, nameOf, namesEndingAt } from './backup-file.ts';
import { BackupFolder, ignoreMissing } from './backup-folder.ts';
import { describe } from './choose-state.ts';
import { logsIn } from './restore.ts';

const REMEDY = 'copy them again, or move their folder away so that a step makes a full copy';
const NOTE = '\nnote: the oldest files are unusable; they have expired, or a file is missing';

/** Resolves to a text report. Rejects with ERR_CORRUPT, naming the files that are missing or damaged. */
export async function verifyBackup(directory: string, report?: ReportProgress): Promise<string> {
  const [lines, problems]: string[][] = [[], []];
  try {
    for (const listed of await logsIn(directory, report)) {
      const { folder, paths } = await verifyFolder(listed);
      const [[oldest], { files }] = [folder.complete(), folder];
      const note = oldest?.steps === 1 && oldest !== files[0] && files[0].end <= oldest.trimMark;
      lines.push(`${describe(folder)}, ${count(files.length, 'file')}${note ? NOTE : ''}`);
      problems.push(...paths);
    }
  } catch (error) {
    throw directoryError(directory, error);
  }
  if (problems.length === 0) return lines.map((line) => `ok: ${line}`).join('\n');
  const text = `files of the backup are missing or damaged; ${REMEDY}:\n${problems.join('\n')}`;
  const intact = `oldest and newest intact state:\n${lines.join('\n')}`;
  throw new TangoError('ERR_CORRUPT', `${text}\n${intact}`);
}

/** A step may merge or remove files meanwhile, so a problem counts only if the next listing confirms it. */
async function verifyFolder({ path, context }: BackupFolder) {
  for (let [seen, suspects] = [new Set<string>(), [] as string[]]; ;) {
    const folder = await BackupFolder.list(path, context);
    for (const file of folder.files.filter((one) => !seen.has(nameOf(one))))
      await folder.read(file).then(() => seen.add(nameOf(file)), ignoreMissing);
    await folder.checkSizes();
    const damaged = folder.files.filter((one) => folder.isDamaged(one)).map(nameOf);
    const found = damaged.length > 0 ? damaged : missingIn(folder);
    const paths = found.filter((name) => suspects.includes(name)).map((name) => join(path, name));
    if (found.length === 0 || paths.length > 0) return { folder, paths };
    suspects = found;
  }
}

/** Names the first missing file, unless it may have expired, or been merged. */
function missingIn(folder: BackupFolder): string[] {
  const [{ files }, complete] = [folder, folder.complete()];
  const startOf = (file?: BackupFile) => (file ? folder.chainOf(file, 0).at(-1)!.first : 0);
  const lost = files.slice(files.indexOf(complete[0]) + 1).find((file) => {
    // The first step of a merged file always needs a parent. An overlapped file may be a dead end.
    const hasGap = complete.includes(file)
      ? file.steps > 1 && !folder.parentOf(file)
      : !complete.some(({ first, end }) => first < file.end && file.first <= end);
    return (hasGap && startOf(file) > files[0].end) || file.end > (complete.at(-1)?.end ?? -1);
  });
  return lost || files.length === 0 ? [namesEndingAt(startOf(lost))] : [];
}
