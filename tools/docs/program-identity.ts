/** Recognizes the programs that several pages share. */
import { transformSync } from 'esbuild';
import type { Program } from './programs.ts';

/**
 * Returns a text that two programs share only if running one also tests the other: they have the same code
 * and claims, and so do the files of their pages that they name. Comments and layout do not count.
 */
export function identityOf(program: Program, page: readonly Program[]): string {
  const files = new Set([program]);
  for (const { text } of files) {
    for (const other of page) if (text.includes(other.name.replace(/\w+$/, ''))) files.add(other);
  }
  const sources = [...files].map(({ name, text }) => [
    name.replace(/^line-\d+/, ''),
    codeOf(name, text),
  ]);
  return JSON.stringify([sources, program.claims, program.isEndless]);
}

function codeOf(sourcefile: string, text: string): string {
  try {
    return transformSync(text, { sourcefile, loader: 'default', minifyWhitespace: true }).code;
  } catch {
    // The program's test reports the syntax error.
    return text;
  }
}
