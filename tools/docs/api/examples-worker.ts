/**
 * Imports the files named on the command line in order, each in an empty working directory. After each file
 * it prints `@@ passed` or `@@ failed`, which run-examples.ts reads.
 */
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';

async function main(files: readonly string[]): Promise<void> {
  const scratch = process.cwd();
  for (const file of files) {
    process.chdir(mkdtempSync(join(scratch, 'run-')));
    try {
      await import(pathToFileURL(file).href);
      console.log('@@ passed');
    } catch (error) {
      console.log(`${error}\n@@ failed`);
    }
  }
  // An example may have left a timer or a server behind.
  process.stdout.write('', () => process.exit());
}

void main(process.argv.slice(2));
