/** Builds libraries for LD_PRELOAD that make writes fail, as a quota or a full disk does. */
import { ok } from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';

export const canPreload =
  process.platform === 'linux' && spawnSync('cc', ['--version']).status === 0;

const INCLUDES = 'errno fcntl stdarg stdio stdlib string sys/stat sys/syscall unistd'.split(' ');

/** Whether Node calls `pwrite` or `pwrite64` depends on how it was built. */
const WRITES = `
  static int fails(int fd, long at, size_t count) {
    // Short writes without an offset wake an event loop.
    if (at < 0 && count <= 8) return 0;
    static int isMarked;
    char link[32], path[4096] = "";
    struct stat file;
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (readlink(link, path, sizeof path - 1) < 0 || *path != '/' || fstat(fd, &file)) return 0;
    if (at >= 0 && count > 0 && !isMarked++) syscall(SYS_mkdirat, AT_FDCWD, MARKER, 0700);
    if (!rejects(path, (at < 0 ? file.st_size : at) + count)) return 0;
    errno = EDQUOT;
    return 1;
  }
  ssize_t pwrite64(int fd, const void *bytes, size_t count, off64_t at) {
    return fails(fd, at, count) ? -1 : syscall(SYS_pwrite64, fd, bytes, count, at);
  }
  ssize_t pwrite(int fd, const void *bytes, size_t count, off_t at) {
    return pwrite64(fd, bytes, count, at);
  }
  ssize_t write(int fd, const void *bytes, size_t count) {
    return fails(fd, -1, count) ? -1 : syscall(SYS_write, fd, bytes, count);
  }`;

export class WriteShim {
  readonly #folder = temporaryDirectory();
  readonly #marker = join(this.#folder, 'intercepted');
  readonly #source: string;

  /**
   * @param rejects The body of a C function that returns whether a write to `path` up to `end` fails.
   * @param functions Further C functions to replace.
   */
  constructor(rejects: string, functions = '') {
    this.#source = `#define _GNU_SOURCE
      #define MARKER "${this.#marker}"
      ${INCLUDES.map((name) => `#include <${name}.h>`).join('\n')}
      static int rejects(const char *path, long end) { ${rejects} }
      ${WRITES} ${functions}`;
  }

  /** Returns the environment variables that load the library, which is compiled at the first call. */
  environment(): Record<string, string> {
    const library = join(this.#folder, 'shim.so');
    if (!existsSync(library))
      execFileSync('cc', ['-shared', '-fPIC', '-xc', '-', '-o', library], { input: this.#source });
    return { LD_PRELOAD: library, UV_USE_IO_URING: '0' };
  }

  /** Throws unless a process that was started since the last call has written through the library. */
  checkIntercepted(): void {
    ok(existsSync(this.#marker), 'no write was intercepted: this Node calls another function');
    rmSync(this.#marker, { recursive: true });
  }
}
