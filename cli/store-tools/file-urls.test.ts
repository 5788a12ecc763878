import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { run } from './testing/run-command.ts';

const test = suite('file URLs as arguments');

test('name directories and files, but not a map', async () => {
  const parent = temporaryDirectory();
  const at = (name: string): string => pathToFileURL(join(parent, name)).href;
  const map = ['--map', 'file:///users'];
  writeFileSync(join(parent, 'in 1.csv'), 'id,name\n1,ann\n');
  for (const args of [
    ['import', at('store 1'), at('in 1.csv'), ...map, '--key', 'id'],
    ['backup', at('store 1'), at('copy 1')],
    ['export', at('copy 1'), at('out 1.csv'), ...map],
  ]) {
    const { code, err } = await run(...args);
    assert.is(code, 0, err);
  }
  assert.equal(readdirSync(parent), ['copy 1', 'in 1.csv', 'out 1.csv', 'store 1']);
  assert.match((await run('inspect', at('copy 1'))).out, 'file:///users');
});

test.run();
