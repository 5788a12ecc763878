/** Runs Node programs under an emulation of the rules of another operating system. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { within } from '../../shared-memory/testing/within.ts';
import { findRoot } from '../tidy/source-tree.ts';

export const ROOT = findRoot(import.meta.dirname);
const RUN_MS_MAX = 100_000;

/** A value of `process.platform` whose rules are emulated. */
export type System = 'win32' | 'darwin';

/** A temporary project that has the package installed. Its path needs escaping in a file URL. */
export class Project implements Disposable {
  readonly #scratch = realpathSync(mkdtempSync(join(tmpdir(), 'tangolog-')));
  readonly folder = join(this.#scratch, 'José #1 100%');
  readonly #env: NodeJS.ProcessEnv;

  /** The rules of `system` also apply to the threads and child processes of the project's programs. */
  constructor(system: System) {
    mkdirSync(join(this.folder, 'node_modules'), { recursive: true });
    symlinkSync(ROOT, join(this.folder, 'node_modules', 'tangolog'));
    const [state, temporary] = ['state', 'tmp'].map((name) => join(this.#scratch, name));
    for (const folder of [state, temporary]) mkdirSync(folder);
    this.#env = {
      ...process.env,
      NODE_OPTIONS: `--require=${JSON.stringify(join(import.meta.dirname, 'emulation.cjs'))}`,
      EMULATED_PLATFORM: system,
      EMULATED_STATE: state,
      TMPDIR: temporary,
    };
  }

  write(name: string, text: string): void {
    writeFileSync(join(this.folder, name), text);
  }

  /** Runs Node in the project's folder, and resolves to its output. Rejects unless the exit code is 0. */
  async node(...args: string[]): Promise<string> {
    // A file keeps the two streams in order.
    const path = join(this.#scratch, 'output');
    const output = openSync(path, 'w');
    const child = spawn(process.execPath, args, {
      cwd: this.folder,
      env: this.#env,
      stdio: ['ignore', output, output],
    });
    closeSync(output);
    const exited = within(RUN_MS_MAX, 'the exit of the program', once(child, 'exit'));
    const outcome = await exited.then(([code, signal]) => code ?? signal, String);
    child.kill('SIGKILL');
    const text = readFileSync(path, 'utf8');
    if (outcome !== 0) throw new Error(`node ${args.join(' ')}: ${outcome}\n${text}`);
    return text;
  }

  [Symbol.dispose](): void {
    rmSync(this.#scratch, { recursive: true, force: true });
  }
}
