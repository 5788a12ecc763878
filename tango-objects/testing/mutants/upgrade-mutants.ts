/** Mutants of the rules for renames and upgrade steps, each with the test that must catch it. */
import type { Mutant } from '../../../runtime/testing/simulation/mutant-copy.ts';

const RENAME = 'tango-objects/testing/objects/rename';
const UPGRADE = 'tango-objects/upgrades/upgrade';

export const UPGRADE_MUTANTS: readonly Mutant[] = [
  {
    what: 'a rename does not conflict with a drop',
    file: 'runtime/objects/hosting/directory',
    edits: [['[from, to]', '[to]']],
    seenBy: [RENAME, 'a drop that races'],
  },
  {
    what: 'calls for the old and the new name each create a view',
    file: 'runtime/objects/hosting/hosted-objects',
    edits: [['otherReplay !== undefined', 'false']],
    seenBy: [RENAME, 'while it is being opened'],
  },
  {
    what: "a step's view that has been replaced still accepts calls",
    file: 'runtime/objects/hosting/hosted-objects',
    edits: [['player.fail(replacedError(hosted.name));', '']],
    seenBy: ['tango-objects/upgrades/old-steps', 'until it is replaced'],
  },
  {
    what: 'a runner that has lost the lock records its step',
    file: UPGRADE,
    edits: [['!hold.isHeld', 'false']],
    seenBy: [UPGRADE, 'whose session has expired'],
  },
  {
    what: 'an older program runs on the data of an interrupted step',
    file: UPGRADE,
    edits: [['if (begun <= known', 'if (completed <= known']],
    seenBy: [UPGRADE, 'knows fewer steps'],
  },
  {
    what: 'the names of the steps are not compared',
    file: UPGRADE,
    edits: [['index >= 0', 'false']],
    seenBy: [UPGRADE, 'contradict the recorded names'],
  },
  {
    what: 'the second caller replaces the adopted names',
    file: UPGRADE,
    edits: [['names === undefined && begun > 0', 'begun > 0']],
    seenBy: [UPGRADE, 'adopts the count'],
  },
];
