/** A configuration in which the adapters are tested: either link, in memory or on disk. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { OpenOptions } from '../../index.ts';

export interface Place {
  readonly name: string;
  /** Returns the options for open(). Disposing of the result removes the directory. */
  prepare(): { readonly options: OpenOptions } & Disposable;
}

export const PLACES: readonly Place[] = (['direct', 'mailbox'] as const).flatMap((link) => [
  { name: `${link}, in memory`, prepare: () => ({ options: { link }, [Symbol.dispose]() {} }) },
  {
    name: `${link}, on disk`,
    prepare() {
      const directory = mkdtempSync(join(tmpdir(), 'tangolog-adapters-'));
      const remove = (): void => rmSync(directory, { recursive: true, force: true });
      return { options: { link, directory }, [Symbol.dispose]: remove };
    },
  },
]);
