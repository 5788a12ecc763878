/** Mutants of the rules that keep background work short or rare, each with the test that must catch it. */
import type { Mutant } from '../../../runtime/testing/simulation/mutant-copy.ts';

const REGISTRY = 'actors/table-registry';
const TRIMMER = 'runtime/objects/trims/history-trimmer';
const SCHEDULE = 'runtime/objects/compaction/schedule';
const RULES = 'tango-objects/testing/checkpoints/compaction-rules';
const FIRST_TRIM = 'tango-objects/testing/disk/first-trim';

export const PAUSE_MUTANTS: readonly Mutant[] = [
  {
    what: 'a state whose digest is compared gets other slices than in earlier versions',
    file: 'runtime/objects/base/object-state',
    edits: [['total > COMPARED_BYTES_MAX', 'true']],
    seenBy: ['runtime/objects/base/sliced-object', 'as in earlier versions'],
  },
  {
    what: 'a log in memory writes checkpoints as often as a store',
    file: SCHEDULE,
    edits: [["log.place !== 'memory'", 'true']],
    seenBy: [RULES, 'a log in memory writes fewer'],
  },
  {
    what: 'a store waits for as much garbage as a log in memory',
    file: SCHEDULE,
    edits: [["log.place !== 'memory'", 'false']],
    seenBy: [RULES, 'a store does not'],
  },
  {
    what: 'the checkpoints of a new store are first read at its first trim',
    file: TRIMMER,
    edits: [['yield* this.#followCheckpoints();', ';']],
    seenBy: [FIRST_TRIM, 'does not search the file'],
  },
  {
    what: 'a short-lived process reads the checkpoints of the history',
    file: TRIMMER,
    edits: [['2 * written', 'Infinity']],
    seenBy: [FIRST_TRIM, 'writes little'],
  },
  {
    what: 'a search for checkpoints reads the file in one step',
    file: 'runtime/objects/playback/checkpoints-in-log',
    edits: [['client.isEvicted(position) &&', 'false &&']],
    seenBy: [FIRST_TRIM, 'yields after each read'],
  },
  {
    what: 'a walk of a stream reads the file in one step',
    file: 'runtime/log/stream-reader',
    edits: [['isInFile ? STEPS_PER_CLOCK_READ : 1', '1']],
    seenBy: [FIRST_TRIM, 'yields after each read'],
  },
  {
    what: 'the table registries greet each other at their start',
    file: REGISTRY,
    edits: [['tables.length > 0 ||', 'true ||']],
    seenBy: [REGISTRY, 'send nothing'],
  },
  {
    what: 'a table registry that starts late does not greet',
    file: REGISTRY,
    edits: [['|| memory.views.hasActiveRegistry()', '']],
    seenBy: [REGISTRY, 'starts after the first request'],
  },
];
