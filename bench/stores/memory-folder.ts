/** Finds a folder on a memory file system. Falls back to the temporary folder if the machine has none. */
import { existsSync } from 'node:fs';
import { tmpdir } from 'node:os';

const MEMORY_FOLDER = '/dev/shm';

/** The environment variable that overrides the folder. A sweep sets it to each trial's scratch folder. */
export const MEMORY_FOLDER_VARIABLE = 'TANGOLOG_MEMORY_FOLDER';

export function memoryFolder(): string {
  const given = process.env[MEMORY_FOLDER_VARIABLE];
  if (given !== undefined) return given;
  return existsSync(MEMORY_FOLDER) ? MEMORY_FOLDER : tmpdir();
}
