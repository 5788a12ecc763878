/** Finds the git commit of the running code. */
import { execFile } from 'node:child_process';
import { sep } from 'node:path';
import { promisify } from 'node:util';

/**
 * Resolves to the HEAD of the git repository that contains this file, or to an empty object if there is no
 * such repository or git is not installed.
 */
export async function commitOfSource(): Promise<{ commit?: string }> {
  const cwd = import.meta.dirname;
  // For an installed package, git would find the application's commit instead of tangolog's.
  if (cwd.split(sep).includes('node_modules')) return {};
  try {
    const { stdout } = await promisify(execFile)('git', ['rev-parse', 'HEAD'], { cwd });
    return { commit: stdout.trim() };
  } catch {
    return {};
  }
}
