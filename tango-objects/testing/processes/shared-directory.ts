/** The fixture of this folder: a new directory for each test, and the logs and peers that use it. */

import { execFile } from 'node:child_process';
import { statSync } from 'node:fs';
import { open as openFile } from 'node:fs/promises';
import { extname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { Test } from 'uvu';
import * as assert from 'uvu/assert';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { diskFileOn } from '../../../runtime/store/files/disk-folder.ts';
import { STORE_NAME } from '../../../runtime/store/files/file-system.ts';
import { readHeader } from '../../../runtime/store/format/store-shape.ts';
import { listProcesses } from '../../../runtime/store/locks/process-files.ts';
import { directoryIdOf } from '../../../runtime/store/locks/store-lock.ts';
import { openPage } from '../../../runtime/store/processes/page-mapping.ts';
import { openWriteLock } from '../../../runtime/store/processes/store-access.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import { open, type Tango } from '../../tango.ts';
import { OpenedLogs } from '../support/opened-logs.ts';
import { Peer } from './peer.ts';

export const WAIT_MS_MAX = 30_000;
const COMMAND = new URL(`../../../bench/tangolog${extname(import.meta.url)}`, import.meta.url);

export class SharedDirectory {
  readonly logs = new OpenedLogs();

  /** Returns a suite in which each test gets a new directory. */
  suite(name: string): Test {
    return this.logs.suite(name);
  }

  /** Holds the store's directory, and any other files of the test. */
  get folder(): string {
    return this.logs.directory;
  }

  get directory(): string {
    return join(this.folder, 'store');
  }

  get fileBytes(): number {
    return statSync(join(this.directory, STORE_NAME)).size;
  }

  options(more: OpenOptions = {}): OpenOptions {
    return { directory: this.directory, processes: true, ...more };
  }

  /** Opens the store in the test's own process. */
  async open(more?: OpenOptions): Promise<Tango> {
    return this.logs.add(await open(this.options(more)));
  }

  /** Opens the store in a new process. */
  openPeer(more?: OpenOptions): Promise<Peer> {
    return this.add(Peer.inProcess()).open(this.options(more));
  }

  /** Opens the store in the test's own process and in a new process. */
  openBoth(more?: OpenOptions): Promise<[Tango, Peer]> {
    return Promise.all([this.open(more), this.openPeer(more)]);
  }

  /** Kills `peer` after the test. */
  add(peer: Peer): Peer {
    return this.logs.addPeer(peer);
  }

  /** Stops a process at a moment when it does not hold the write lock. */
  stopOutsideWrite(peer: Peer): Promise<void> {
    return this.withWriteLock(() => peer.stop());
  }

  /** Holds the store's write lock during `action`. */
  async withWriteLock(action: () => Promise<unknown>): Promise<void> {
    const { directory } = this;
    const log = await openFile(join(directory, STORE_NAME), 'r+');
    const file = diskFileOn(log.fd, directory);
    const store = { file, shape: readHeader(file, STORE_NAME).shape };
    const name = listProcesses(directory).find(({ page }) => page !== undefined)?.page;
    const mapped = name && openPage(name);
    const location = {
      directory,
      directoryId: directoryIdOf(directory),
      pageBuffer: mapped?.buffer,
    };
    const access = await openWriteLock(log, store, location);
    const lock = access.newLock();
    try {
      await until('the write lock is free', () => lock.tryLock());
      await action().finally(() => lock.unlock());
    } finally {
      mapped?.unmap();
      await access.close();
      await log.close();
    }
  }

  /** Asserts that `tangolog verify` accepts the store. */
  async verify(): Promise<void> {
    const args = [fileURLToPath(COMMAND), 'verify', this.directory];
    const verified = promisify(execFile)(process.execPath, args);
    assert.match((await within(WAIT_MS_MAX, 'tangolog verify', verified)).stdout, /^ok: /);
  }
}

/** Resolves to the code and the message of the error with which `call` rejects, or to 'none'. */
export function failureOf(call: Promise<unknown>): Promise<string> {
  const failure = call.then(
    () => 'none',
    ({ code, message }) => `${code}: ${message}`,
  );
  return within(WAIT_MS_MAX, 'the end of a call', failure);
}
