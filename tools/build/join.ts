/**
 * Bundles the compiled library, because a thread loads a few large files much faster than many small modules.
 * The bundles overwrite the entry points in dist/, and their shared code goes into dist/joined/. The other
 * compiled modules stay as they are. `--sourcemap` also writes source maps.
 */
import './report-page.ts';
import { writeFile } from 'node:fs/promises';
import { build } from 'esbuild';

/** The package's main module, and the entry files of the log's threads and of a pool's threads. */
const ENTRIES = ['index', 'runtime/log-worker', 'tango-objects/pool/pool-worker'];

await build({
  entryPoints: ENTRIES.map((name) => `dist/${name}.js`),
  bundle: true,
  splitting: true,
  chunkNames: 'joined/[hash]',
  platform: 'node',
  target: 'node20',
  format: 'esm',
  packages: 'external',
  // The import of traced-files.cjs has to stay as it is, for file tracers.
  external: ['*.cjs'],
  outbase: 'dist',
  outdir: 'dist',
  allowOverwrite: true,
  // Identifiers and line breaks are preserved.
  minifySyntax: true,
  sourcemap: process.argv.includes('--sourcemap'),
  logLevel: 'warning',
});

// Released scripts run the program under this path.
await writeFile(
  'dist/bench/tangolog.js',
  `#!/usr/bin/env node
import { runIfMain } from '../cli/tangolog.js';
export { tangolog } from '../cli/tangolog.js';
await runIfMain(import.meta.url);
`,
  { mode: 0o755 },
);
