import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { identityOf } from './program-identity.ts';
import { programsOf } from './programs.ts';

const identity = suite('program identity');

const PAGE = `<!-- const setup = 1; -->
\`\`\`js
import './tasks.mjs';
console.log('a // b'); // claim
\`\`\`

\`\`\`js
// tasks.mjs
new URL('nested.mjs', import.meta.url); // A comment.
\`\`\`

\`\`\`js
// nested.mjs
export const nested = 1;
\`\`\`

\`\`\`js
const unrelated = 1;
\`\`\`
`;

/** Returns true if the replacement leaves the identity of the page's first program unchanged. */
function isSameAfter(from: string, to: string): boolean {
  assert.ok(PAGE.includes(from));
  const [before, after] = [PAGE, PAGE.replace(from, to)].map(programsOf);
  return identityOf(before[0], before) === identityOf(after[0], after);
}

identity('does not depend on the position, comments, layout or unrelated programs', () => {
  assert.ok(isSameAfter('<!--', 'Text.\n\n<!--'));
  assert.ok(isSameAfter('A comment.', 'Other words.'));
  assert.ok(isSameAfter('const nested = 1', 'const nested =\n  1'));
  assert.ok(isSameAfter('unrelated = 1', 'unrelated = 2'));
});

identity('depends on the code, setup, claims, language, marks and loaded files', () => {
  const changes = [
    ['a // b', 'a // c'],
    ['setup = 1', 'setup = 2'],
    ['// claim', '// other claim'],
    ['```js', '```ts'],
    ['```js', '```js endless'],
    ['new URL', 'URL.parse'],
    ['nested = 1', 'nested = 2'],
    ['nested = 1', 'nested = = 1'],
  ];
  assert.equal(
    changes.filter(([from, to]) => isSameAfter(from, to)),
    [],
  );
});

identity.run();
