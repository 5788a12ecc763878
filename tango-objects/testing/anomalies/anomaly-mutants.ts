/** Mutants of the transaction rules: one for each check that every execution must pass. */
import type { CatchingTest, Mutant } from '../../../runtime/testing/simulation/mutant-copy.ts';

const READ_SET = 'runtime/objects/records/read-set';
const TRANSACTION = 'runtime/objects/changes/transaction';
const STALE = /read what .* has changed before it/;

export const ANOMALY_MUTANTS: readonly Mutant[] = [
  {
    what: 'the commit decision ignores the read set',
    file: READ_SET,
    edits: [before('conflictsWith(record) {', 'return false;')],
    seenBy: hermitage('G2-item', STALE),
  },
  {
    what: 'a read is not added to the read set',
    file: TRANSACTION,
    edits: [before('read(player, key) {', 'return;')],
    seenBy: hermitage('G2-item', STALE),
  },
  {
    what: 'a scan is not added to the read set',
    file: TRANSACTION,
    edits: [before('read(player, key) {', 'if (key === undefined) return;')],
    seenBy: hermitage('by entries', STALE),
  },
  {
    what: 'clients decide the same commit differently',
    file: READ_SET,
    edits: [
      before(
        'conflictsWith(record) {',
        'ReadSet.n ??= 0; if (ReadSet.n++ % 3 === 0) return false;',
      ),
    ],
    seenBy: hermitage('G2-item', /views of . differ|client received|is lost/),
  },
  {
    what: 'every change conflicts with every read',
    file: READ_SET,
    edits: [
      before('conflictsWith(record) {', 'return true;'),
      before('has(stream) {', 'return true;'),
    ],
    seenBy: hermitage('no false conflict', /is in conflict with no other/),
  },
  {
    what: "a transaction's speculative changes stay in its view",
    file: 'runtime/objects/base/undo-scopes',
    edits: [before('rollBackAll() {', 'return;')],
    seenBy: hermitage('by its own will', /views of . differ|its list is/),
  },
  {
    what: 'an entry is appended twice',
    file: 'runtime/log/log-client',
    edits: [
      before(
        'append(payload, streams, urgent, completion, kind = EntryKind.APPLICATION) {',
        'const copy = { done() {}, failed() {}, isCopy: true }; ' +
          "const isTwice = !completion.isCopy && Buffer.from(payload).includes(' T1'); " +
          'if (isTwice) this.append(payload, streams, urgent, copy, kind);',
      ),
    ],
    seenBy: hermitage('G0', /duplicate/),
  },
  {
    what: 'a transaction starts without syncing its view',
    file: 'tango-objects/testing/anomalies/program',
    edits: [['await views.sync()', 'await views.position']],
    seenBy: hermitage('G1b', /realtime/),
  },
];

/** Returns an edit that inserts `code` at the start of a method. */
function before(head: string, code: string): [string, string] {
  return [head, `${head} ${code}`];
}

function hermitage(scenario: string, expectedOutput: RegExp): CatchingTest {
  return ['tango-objects/testing/anomalies/hermitage', expectedOutput, { CASE: scenario }];
}
