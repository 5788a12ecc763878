import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { LOG_MUTANTS } from '../log-mutants.ts';
import { assertMutantsMatch, type Mutant, mutantsOfChanges } from './mutant-copy.ts';

const mutantCopy = suite('mutant-copy');
const FILE = 'shared-memory/testing/amounts';

function mutant(what: string, fields: Partial<Mutant>): Mutant {
  return { what, file: FILE, edits: [], seenBy: ['test'], ...fields };
}

mutantCopy('names every edit that does not match', () => {
  const all = [
    mutant('two edits', {
      edits: [
        ['absent 1', ''],
        ['function someOf', ''],
        ['absent 2', ''],
      ],
    }),
    mutant('matches', { edits: [['export', '', 'everywhere']] }),
    mutant('ambiguous', {
      edits: [
        ['function someOf', 'twice twice'],
        ['twice', ''],
      ],
    }),
    mutant('other module', { with: [{ file: 'moved', edits: [['a', '']] }] }),
  ];
  const expected = [
    `4 edits do not match, in ${FILE}, moved`,
    `"two edits": ${FILE} has 0 matches of "absent 1"`,
    `"two edits": ${FILE} has 0 matches of "absent 2"`,
    `"ambiguous": ${FILE} has 2 matches of "twice"`,
    '"other module": moved does not exist',
  ];
  assert.throws(
    () => assertMutantsMatch(all),
    (error: Error) => error.message === expected.join('\n'),
  );
  assertMutantsMatch([all[1]]);
});

mutantCopy('a change selects mutants by their modules, their tests and their list', async () => {
  const all = [
    mutant('one module', { file: 'a' }),
    mutant('two modules', { file: ['b', 'a'] }),
    mutant('second edit', { with: [{ file: 'a', edits: [] }] }),
    mutant('first test', { file: 'aa', seenBy: ['a'] }),
    mutant('second test', { andBy: ['a'] }),
    ...LOG_MUTANTS,
  ];
  assert.equal(await mutantsOfChanges(all, ['a.js']), all.slice(0, 3));
  assert.equal(await mutantsOfChanges(all, ['a.test.js']), all.slice(3, 5));
  const lists = ['runtime/testing/log-mutants.js', 'deleted-mutants.js'];
  assert.equal(await mutantsOfChanges(all, lists), LOG_MUTANTS);
});

mutantCopy.run();
