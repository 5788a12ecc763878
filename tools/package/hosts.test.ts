/** Tests other runtimes and frameworks by emulating their differences in Node (docs/guides/frameworks.md). */
import { execFile } from 'node:child_process';
import { readdirSync, rmSync } from 'node:fs';
import { promisify } from 'node:util';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { inLongRun } from '../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';

const BUN = `process.versions.bun = '1.4.5';
  Object.defineProperty(performance, 'now', { value: performance.now });
  delete Object.getPrototypeOf(performance).now;`;

const DENO = "process.versions.deno = '2.8.0';";

const NEXT = `const Real = Date;
  globalThis.Date = function Date(...all) { return Reflect.construct(Real, all, new.target); };
  Object.assign(Date, { prototype: Real.prototype, now: Real.now });
  Real.prototype.constructor = Date;`;

/**
 * Runs `program` in an emulated host, and returns its output lines and the files that it created. In the
 * program, `tell` prints the error of a failing call.
 */
async function runIn(host: string, program: string): Promise<{ lines: string[]; files: string[] }> {
  const text = `${host}
    const { open } = await import(${JSON.stringify(import.meta.resolve('tangolog'))});
    const small = { logBytes: 1 << 20, entryBytesMax: 4096 };
    const tell = (call) => Promise.resolve().then(call).catch((e) => console.log(e.code, e.message));
    ${program}`;
  const cwd = temporaryDirectory();
  try {
    const args = ['--input-type=module', '-e', text];
    const { stdout } = await promisify(execFile)(process.execPath, args, { cwd, timeout: 60_000 });
    return { lines: stdout.trimEnd().split('\n'), files: readdirSync(cwd) };
  } finally {
    rmSync(cwd, { recursive: true });
  }
}

const hosts = suite('hosts');

hosts(
  'an old Bun can import the package, and open() rejects before it creates a file',
  async () => {
    const { lines, files } = await runIn(BUN, "await tell(() => open({ directory: 'data' }));");
    assert.match(
      lines[0],
      /^ERR_UNSUPPORTED tangolog needs Bun 1.5.0 or later.*bun=1.4.5; upgrade/,
    );
    assert.equal(files, []);
  },
);

hosts('in Deno, pools, kill, disk and etcd are rejected, and the log keeps working', async () => {
  const program = `const tango = await open(small);
    const etcd = { endpoints: [], prefix: 'a' };
    await tell(() => tango.pool({ module: process.cwd() + '/tasks.js' }));
    await tell(() => tango.kill('sequencer'));
    await tell(() => open({ directory: 'data' }));
    await tell(() => tango.backup('copy'));
    await tell(() => open({ etcd }));
    await tell(() => tango.migrate({ etcd }));
    console.log(await (await tango.counter('c')).add());
    await tango.close();`;
  const { lines, files } = await runIn(DENO, program);
  assert.equal([lines.splice(6), files], [['1'], []]);
  for (const line of lines) assert.match(line, /^ERR_UNSUPPORTED .* needs Node.*deno=2.8.0$/);
});

inLongRun(hosts)('in Deno a stalled thread is not terminated, not even by close()', async () => {
  const program = `const { Worker } = await import('node:worker_threads');
    Worker.prototype.terminate = async () => console.log('terminated');
    const tango = await open(small);
    await tango.stall('housekeeper', 5000);
    await Promise.all([tango.stall('housekeeper', 3000), tango.close()]);
    console.log('closed');`;
  assert.equal((await runIn(DENO, program)).lines, ['closed']);
});

hosts('dates can be stored in a Next.js server', async () => {
  const program = `const tango = await open(small);
    const map = await tango.map('m');
    await map.set(new Date(1), { at: new Date(7) });
    console.log(map.get(new Date(1)).at.getTime());
    await tango.close();`;
  assert.equal((await runIn(NEXT, program)).lines, ['7']);
});

hosts('attach() rejects a handle of another version', async () => {
  const program = `const { attach } = await import(${JSON.stringify(import.meta.resolve('tangolog'))});
    const tango = await open(small);
    for (const build of [undefined, 'other']) await tell(() => attach({ ...tango.handle, build }));
    await tango.close();`;
  const { lines } = await runIn('', program);
  assert.is(lines.filter((line) => /^ERR_INVALID_ARGUMENT another version/.test(line)).length, 2);
});

hosts.run();
