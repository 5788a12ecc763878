/**
 * Runs the `@example` blocks of doc comments. Each is one `js` fence without marks, and follows the rules of
 * ../programs.ts. They share one process, because starting a process takes much longer than an example.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { EtcdCluster } from '../../../runtime/cluster/testing/etcd-cluster.ts';
import { needsEtcd, onThisMachine, type Program, programsOf, unmetClaim } from '../programs.ts';

export interface Example {
  /** Identifies the example in a failure message. */
  readonly label: string;
  /** The text of the tag, including the code fence. */
  readonly text: string;
}

const here = import.meta.dirname;
const TIMEOUT_MS = 60_000;
/** Closes the example's log, so that no example affects the next. */
const CLOSE = "\n;if (typeof tango !== 'undefined') await tango.close();\n";
/** The line that examples-worker.ts prints after each example. */
const END_OF_EXAMPLE = /^@@ (passed|failed)\n/m;

/** Returns a message for each example that fails. */
export async function runExamples(examples: readonly Example[]): Promise<string[]> {
  const failures: string[] = [];
  const programs: (Program & Example)[] = [];
  for (const { label, text } of examples) {
    const [program, ...others] = programsOf(text);
    if (program === undefined || others.length > 0 || !/^```js$/m.test(text)) {
      failures.push(`${label}: an example must contain exactly one js code fence`);
    } else {
      programs.push({ ...program, label });
    }
  }
  const { output, errors } = await runTogether(programs);
  // Splitting yields each example's output, followed by its verdict.
  const pieces = output.split(END_OF_EXAMPLE);
  for (const [index, { label, claims }] of programs.entries()) {
    const [printed, verdict] = pieces.slice(2 * index);
    if (verdict === undefined) {
      return [...failures, `${label}: crashed or timed out; later examples did not run\n${errors}`];
    }
    const claim = unmetClaim(claims, printed);
    if (verdict === 'failed') failures.push(`${label}: threw an error\n${printed}`);
    else if (claim !== undefined) failures.push(`${label}: did not print ${claim}\n${printed}`);
  }
  return failures;
}

async function runTogether(
  programs: readonly Program[],
): Promise<{ output: string; errors: string }> {
  // The files are inside the package, so that `import 'tangolog'` resolves.
  using folder = mkdtempDisposableSync(join(here, 'examples-'));
  using cwd = mkdtempDisposableSync(join(tmpdir(), 'tangolog-examples-'));
  let etcd: EtcdCluster | undefined;
  try {
    if (programs.some(needsEtcd)) etcd = await EtcdCluster.start();
    const files = programs.map((program, index) => {
      const file = join(folder.path, `${index}.mjs`);
      writeFileSync(file, onThisMachine(program, etcd?.endpoints[0] ?? '') + CLOSE);
      return file;
    });
    const args = [join(here, 'examples-worker.js'), ...files];
    const child = spawn(process.execPath, args, {
      cwd: cwd.path,
      timeout: TIMEOUT_MS,
      killSignal: 'SIGKILL',
    });
    const result = { output: '', errors: '' };
    child.stdout.setEncoding('utf8').on('data', (text: string) => (result.output += text));
    child.stderr.setEncoding('utf8').on('data', (text: string) => (result.errors += text));
    await once(child, 'close');
    return result;
  } finally {
    await etcd?.stop();
  }
}
