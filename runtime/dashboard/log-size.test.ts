/** How the size of a log is shown with and without a limit, in memory and on disk. */

import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { LogMemory } from '../../actors/log-memory.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { open } from '../open.ts';
import { StatsReader } from './dashboard-stats.ts';
import { panels } from './panels.ts';

const sizes = suite('dashboard log size');
const folder = temporaryDirectory();
const logBytes = 8 * 2 ** 20;

for (const [what, options, log, unit] of [
  ['in memory', {}, /: 1(\.\d+)? MB, no limit/, /B in memory/],
  ['in memory with a limit', { logBytes }, /: 1(\.\d+)? MB, 1\d % of 8.39 MB/, /\d % full/],
  ['on disk', { directory: join(folder, 'a') }, /MB on disk, no limit/, /B in memory/],
  [
    'on disk with a limit',
    { directory: join(folder, 'b'), logBytes },
    /MB on disk, 1\d % of 8.39 MB/,
    /B in memory/,
  ],
] as const) {
  sizes(what, async () => {
    await using tango = await open(options);
    const entries = Array.from({ length: 24 }, () => new Uint8Array(50_000));
    await Promise.all(entries.map((entry) => tango.log.append(entry)));
    const memory = new LogMemory(tango.handle.buffers);
    const stats = new StatsReader({ memory, host: { thread: 0 }, clock: performance }).read();
    // Serialize the statistics, as for `tangolog top`.
    const { chains } = panels(JSON.parse(JSON.stringify(stats)));
    assert.match(chains, log);
    assert.match(chains, unit);
  });
}

sizes.run();
