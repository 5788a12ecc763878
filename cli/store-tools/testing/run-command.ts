/** Runs the `tangolog` program in tests. */
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { tangolog } from '../../tangolog.ts';

export const CLI = fileURLToPath(
  new URL(`../../../bench/tangolog${extname(import.meta.url)}`, import.meta.url),
);

export interface CommandResult {
  readonly code: number | null;
  readonly out: string;
  readonly err: string;
}

/** On a slow machine, any command may take long enough to show its progress. */
export function withoutProgress(err: string): string {
  return err.replace(/^progress: .*\n/gm, '');
}

/** Runs the command line in this process. */
export async function run(...args: readonly string[]): Promise<CommandResult> {
  const { stdout, stderr } = process;
  const written = { out: '', err: '' };
  const [writeOut, writeErr, { isTTY }] = [stdout.write, stderr.write, stderr];
  stderr.isTTY = false;
  stdout.write = (piece: string | Uint8Array) => {
    written.out += typeof piece === 'string' ? piece : Buffer.from(piece).toString('latin1');
    return true;
  };
  stderr.write = (text) => Boolean((written.err += text)) || true;
  try {
    return { code: await tangolog(args), out: written.out, err: withoutProgress(written.err) };
  } finally {
    stdout.write = writeOut;
    stderr.write = writeErr;
    stderr.isTTY = isTTY;
  }
}
