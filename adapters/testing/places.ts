/** A configuration in which the adapters are tested: either link in memory or on disk, or a shared store. */

import { attach, type OpenOptions, open, type Tango } from '../../index.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';

export interface Place {
  readonly name: string;
  /** Returns the options that open a new log. */
  options(): OpenOptions;
}

export const SHARED: Place = {
  name: 'shared by processes, on disk',
  options: () => ({ directory: temporaryDirectory(), processes: true }),
};

/** `PLACE=shared` selects configurations by a part of their name. */
export const PLACES: readonly Place[] = [
  ...(['direct', 'mailbox'] as const).flatMap((link) => [
    { name: `${link}, in memory`, options: () => ({ link }) },
    { name: `${link}, on disk`, options: () => ({ link, directory: temporaryDirectory() }) },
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
