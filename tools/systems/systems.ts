/** Runs Node programs as on another operating system: under an emulation of its rules, or under Wine. */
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
import { fileURLToPath } from 'node:url';
import { within } from '../../shared-memory/testing/within.ts';
import { findRoot } from '../tidy/source-tree.ts';

export const ROOT = findRoot(import.meta.dirname);
const RUN_MS_MAX = 100_000;

/** The command that starts Node, and its additional environment. `scratch` is an empty folder. */
export type System = (scratch: string) => {
  readonly command: readonly string[];
  readonly env: NodeJS.ProcessEnv;
};

/** Linux's Node with the rules of another system. The rules also apply to its threads and child processes. */
export function emulatedSystem(platform: 'win32' | 'darwin'): System {
  const preload = fileURLToPath(new URL('./emulation.cjs', import.meta.url));
  return (scratch) => {
    const [state, temporary] = ['state', 'tmp'].map((name) => join(scratch, name));
    for (const folder of [state, temporary]) mkdirSync(folder);
    const env = {
      NODE_OPTIONS: `--require=${JSON.stringify(preload)}`,
      EMULATED_PLATFORM: platform,
      EMULATED_STATE: state,
      TMPDIR: temporary,
    };
    return { command: [process.execPath], env };
  };
}

/** Windows' Node under Wine. WINEPREFIX must name a prefix that has been set up (see .ci/run). */
export function wineSystem(nodeExe: string): System {
  return () => ({ command: ['wine', nodeExe], env: { WINEDEBUG: '-all', LC_ALL: 'C.UTF-8' } });
}

/** A temporary project that has the package installed. Its path needs escaping in a file URL. */
export class Project implements Disposable {
  readonly #scratch = realpathSync(mkdtempSync(join(tmpdir(), 'tangolog-')));
  readonly folder = join(this.#scratch, 'José #1 100%');
  readonly #node: ReturnType<System>;

  constructor(system: System) {
    mkdirSync(join(this.folder, 'node_modules'), { recursive: true });
    symlinkSync(ROOT, join(this.folder, 'node_modules', 'tangolog'));
    this.#node = system(this.#scratch);
  }

  write(name: string, text: string): void {
    writeFileSync(join(this.folder, name), text);
  }

  /** Runs Node in the project's folder, and resolves to its output. Rejects unless the exit code is 0. */
  async node(...args: string[]): Promise<string> {
    const [file, ...first] = this.#node.command;
    // The output goes to a file, because Node under Wine cannot write to a pipe of Linux.
    const path = join(this.#scratch, 'output');
    const output = openSync(path, 'w');
    const child = spawn(file, [...first, ...args], {
      cwd: this.folder,
      env: { ...process.env, ...this.#node.env },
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
