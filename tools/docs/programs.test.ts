import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { needsEtcd, onThisMachine, programsOf, runnable, unmetClaim } from './programs.ts';

const programs = suite('programs');

const PAGE = `# Page

<!-- const users = await tango.map('users');
     await users.set(1, 'ann');
     // more -->
\`\`\`js endless
console.log(users.get(1)); // ann
throw new Error();
\`\`\`

\`\`\`sh
rm -rf data
\`\`\`

\`\`\`ts
// tasks.ts
import type { Tango } from 'tangolog';
\`\`\`
`;

programs('are extracted from js and ts fences, with their hidden setup code', () => {
  const [first, second, ...others] = programsOf(PAGE);
  assert.equal(others, []);
  assert.is(first.name, 'line-6.mjs');
  assert.match(first.text, /^import .*await open\(\); const users = .*; await users\.set.*;\n/);
  assert.is(first.text.split('\n')[7], 'throw new Error();', 'at its line of the page');
  assert.equal([first.claims, first.isEndless], [['ann', 'more'], true]);
  assert.equal([second.line, second.name, second.isEndless], [15, 'tasks.ts', false]);
  assert.is(second.text.trim(), PAGE.slice(PAGE.indexOf('// tasks.ts'), -4).trim());
});

programs('are not run if another program loads them', () => {
  const [first, tasks] = programsOf(PAGE);
  assert.equal(runnable([first, tasks]), [first, tasks]);
  const main = { ...tasks, name: 'main.ts', text: "new URL('./tasks.js', import.meta.url)" };
  assert.equal(runnable([tasks, main]), [main]);
  assert.equal(runnable([{ ...tasks, name: 'tasks.js' }, main]), [main]);
});

programs('are joined by their first line', () => {
  const fence = (marks: string, label: string, n: number): string =>
    `<!-- before(${n}); -->\n\`\`\`js ${marks}\n// ${label}\nconsole.log(${n}); // ${n}\n\`\`\`\n`;
  const page = [1, 3].map((n) => fence('joined', 'a', n) + fence('joined', 'b', n + 1)).join('');
  const all = programsOf(page);
  assert.equal(
    all.map(({ claims }) => claims.join()),
    ['1,3', '2,4'],
  );
  assert.match(all[0].text, /before\(1\).*log\(1\).*before\(3\).*log\(3\)/s);
  assert.is(all[1].text.split('\n')[18], 'console.log(4); // 4', 'at its line of the page');
  assert.equal(runnable(all), all);
});

programs('must print their claims as whole lines, in order', () => {
  const output = 'one\n[ 2 ]\nhttp://127.0.0.1:80/\nlast\n';
  assert.is(unmetClaim(['[ 2 ]', 'http://…/', 'last'], output), undefined);
  assert.is(unmetClaim(['on'], output), 'on');
  assert.is(unmetClaim(['last', 'one'], output), 'one');
  assert.is(unmetClaim(['one', 'one'], output), 'one');
});

programs('are rejected if they name another machine', () => {
  const [etcd, ...others] = [
    "open({ etcd: { endpoints: ['10.0.0.1:2379', 'db.example:2379'] } });",
    "fetch('https://example.org/');",
    "connect({ host: '10.0.0.1' });",
    "join('db.example:80');",
  ].map((text) => programsOf(`\`\`\`js\n${text}\n\`\`\`\n`)[0]);
  assert.ok(needsEtcd(etcd));
  assert.match(onThisMachine(etcd, 'http://127.0.0.1:9'), "['http://127.0.0.1:9', 'http://127.0");
  for (const program of others) {
    assert.not.ok(needsEtcd(program));
    assert.throws(() => onThisMachine(program, ''), /another machine/);
  }
});

programs.run();
