import { spawnSync } from 'node:child_process';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';

const compiler = suite('tune-compiler');

compiler('a thread accepts the code caches of an untuned process', () => {
  const program = `(async () => {
    console.log(require('node:v8').cachedDataVersionTag());
    (await import(${JSON.stringify(import.meta.resolve('./tune-compiler.js'))})).tuneCompiler();
    const source = "console.log(String(require('node:v8').cachedDataVersionTag()))";
    new (require('node:worker_threads').Worker)(source, { eval: true });
  })()`;
  const env = { ...process.env, FORCE_COLOR: '0' };
  const { stdout, stderr } = spawnSync(process.execPath, ['-e', program], {
    env,
    encoding: 'utf8',
  });
  assert.match(stdout, /^(\d+)\n\1\n$/, stderr);
});

compiler.run();
