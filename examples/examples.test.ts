/** Runs each example as a user would, and checks its output and exit code. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { extname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { open } from '../index.ts';

/** Patterns that each example's output must match. */
const LINES: Readonly<Record<string, readonly RegExp[]>> = {
  bank: [/^ann 70, bob 30, total 0$/m, /^audit: ann paid bob 30$/m, /^refused: amount: 0\.5$/m],
  barrier: [
    /^all threads before, inside, after: true$/m,
    /^one was killed: member-2 member-3 member-4$/m,
  ],
  'corfu-smr': [/^3 replicas executed 1500, 1500, 1500$/m, /^all in the same state$/m],
  'corfu-store': [/^1 of 2 puts/m, /^x=2, and both clients agree: true$/m, /: \[1,null\]$/m],
  'feature-flags': [
    /^off: 0 requests/m,
    /^at most the requests in flight since, and 4 changes were reported$/m,
  ],
  'file-index': [
    /^3 files in the index, 3 hashed, 0 removed\nduplicates: \["drafts\/2.txt","letter.txt"\]$/m,
    /^2 files moved .*\n3 files in the index, 0 hashed, 0 removed\nduplicates: \["archive\/2.txt",/m,
  ],
  'http-limits': [/^200 requests to 3 servers/m, /^100 let through/m],
  'job-queue': [/^killing a worker/m, /^300 of 300 jobs done once each, 0 left$/m],
  'leader-election': [/^term 3: leader at work, killed$/m, /terms seen: 1 2 3 4$/m],
  service: [
    /"name":"ann",.*"rank":2\}\n\[\["bob",5\],\["ann",0\]\]\n\["ann"\]$/m,
    /^too many: 429, no session: 401\nfrom the next worker: Welcome, bob!\ntangolog_threads \d/m,
    /^the nightly job has emptied the inboxes$/m,
  ],
  'time-travel': [/^in the evening: apple 8, pear 4, 3 orders$/m, /^restored: apple 8, pear 4$/m],
  tracing: [
    /^main: POST \/orders, trace 0123\w+, span \w+, parent 0+aa$/m,
    /^(?=.*POST \/orders, (trace \w+), span (\w+)).*main: place order, \1, span \w+, parent \2/s,
    /^(?=.*place order, (trace \w+), span (\w+)).*worker: confirm order, \1, span \w+, parent \2/s,
    /^order 1 is confirmed$/m,
  ],
};

const IS_LONG = process.env.LONG === '1';
/** The examples in the short test run. `npm run test:long` runs all of them. */
const QUICK: ReadonlySet<string> = new Set(['bank']);

const examples = suite('examples');

function pathOf(name: string): string {
  return fileURLToPath(new URL(`./${name}${extname(import.meta.url)}`, import.meta.url));
}

async function run(name: string, ...args: string[]): Promise<{ code: number; output: string }> {
  const program = spawn(process.execPath, [pathOf(name), ...args]);
  let output = '';
  for (const stream of [program.stdout, program.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      output += text;
    });
  }
  const [code] = await once(program, 'close');
  return { code, output };
}

for (const [name, lines] of Object.entries(LINES)) {
  if (!IS_LONG && !QUICK.has(name)) continue;
  examples(name, async () => {
    const { code, output } = await run(name);
    for (const line of lines) assert.match(output, line);
    assert.is(code, 0, output);
  });
}

async function killAndResume(): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'tangolog-jobs-'));
  const first = spawn(process.execPath, [pathOf('job-queue'), directory]);
  await once(first.stdout, 'data');
  first.kill('SIGKILL');
  await once(first, 'close');
  const { code, output } = await run('job-queue', directory);
  assert.match(output, /^300 of 300 jobs done once each, 0 left$/m);
  assert.is(code, 0, output);
  rmSync(directory, { recursive: true });
}

if (IS_LONG) examples('job-queue resumes after it was killed', killAndResume);

async function serveInProcesses(): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'tangolog-service-'));
  const [data, backup, restored] = ['data', 'backup', 'restored'].map((name) =>
    join(directory, name),
  );
  mkdirSync(backup);
  const options = { env: { ...process.env, BACKUP: backup }, timeout: 120_000 };
  const primary = spawn(process.execPath, [pathOf('service'), data, '0', '2'], options);
  try {
    const signal = AbortSignal.timeout(options.timeout);
    let [output, errors] = ['', ''];
    primary.stdout.on('data', (text) => (output += text));
    primary.stderr.on('data', (text) => (errors += text));
    while (output.match(/^listening/gm)?.length !== 2)
      await once(primary.stdout, 'data', { signal });
    const signUp = () =>
      fetch(`${/http\S+/.exec(output)}/users?name=ann`, { method: 'POST', signal });
    const responses = await Promise.all([signUp(), signUp()]);
    assert.equal(responses.map(({ status }) => status).sort(), [201, 409]);
    primary.kill('SIGTERM');
    assert.equal(await once(primary, 'close', { signal }), [0, null]);
    assert.is(errors, '');
    execFileSync(process.execPath, [pathOf('../bench/tangolog'), 'restore', backup, restored]);
    await using tango = await open({ directory: restored });
    assert.equal([...(await tango.map('users')).keys()], ['ann']);
  } finally {
    primary.kill('SIGKILL');
    rmSync(directory, { recursive: true });
  }
}

if (IS_LONG)
  examples(
    'service runs in two processes, stops on SIGTERM, and leaves a backup',
    serveInProcesses,
  );

examples.run();
