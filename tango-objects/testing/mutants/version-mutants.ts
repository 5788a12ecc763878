/** Mutants of the rules for versions of custom classes, each with the test that must catch it. */
import type { Mutant } from '../../../runtime/testing/simulation/mutant-copy.ts';

const VERSIONS = 'tango-objects/testing/objects/versions';

export const VERSION_MUTANTS: readonly Mutant[] = [
  {
    what: 'an old view continues after a version update',
    file: 'runtime/objects/base/object-version',
    edits: [['version > this.own ? this.#error(version) : undefined', 'undefined']],
    seenBy: [VERSIONS, 'between threads'],
  },
  {
    what: 'a new version does not wait for a checkpoint in progress',
    file: 'runtime/objects/hosting/hosted-objects',
    edits: [['yield* checkpointer.waitUntilIdle();', '']],
    seenBy: [VERSIONS, 'waits for a checkpoint'],
  },
];
