/** A configuration in which the adapters are tested: either link in memory or on disk, or a shared store. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { attach, type OpenOptions, open, type Tango } from '../../index.ts';

export interface Place {
  readonly name: string;
  /** Returns the options for open(). Disposing of the result removes the directory. */
  prepare(): { readonly options: OpenOptions } & Disposable;
}

export const SHARED: Place = {
  name: 'shared by processes, on disk',
  prepare: () => onDisk({ processes: true }),
};

/** `PLACE=shared` selects configurations by a part of their name. */
export const PLACES: readonly Place[] = [
  ...(['direct', 'mailbox'] as const).flatMap((link) => [
    { name: `${link}, in memory`, prepare: () => ({ options: { link }, [Symbol.dispose]() {} }) },
    { name: `${link}, on disk`, prepare: () => onDisk({ link }) },
  ]),
  SHARED,
].filter(({ name }) => name.includes(process.env.PLACE ?? ''));

/**
 * Opens a second client of the log. A shared store is opened again, so that the two clients have only the
 * files in common, as two processes do.
 */
export function secondClient(first: Tango, options: OpenOptions): Promise<Tango> {
  return options.processes ? open(options) : attach(first.handle);
}

function onDisk(options: OpenOptions): ReturnType<Place['prepare']> {
  const directory = mkdtempSync(join(tmpdir(), 'tangolog-adapters-'));
  const remove = (): void => rmSync(directory, { recursive: true, force: true });
  return { options: { ...options, directory }, [Symbol.dispose]: remove };
}
