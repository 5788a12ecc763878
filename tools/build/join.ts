/**
 * Bundles the compiled library, because a thread loads a few large files much faster than many small modules.
 * The bundles overwrite the entry points in dist/, and their shared code goes into dist/joined/. The other
 * compiled modules stay as they are. `--sourcemap` also writes source maps.
 */
import './report-page.ts';
import { readFile, writeFile } from 'node:fs/promises';
import { relative } from 'node:path';
import { build, type Plugin } from 'esbuild';
import { splitConstants } from './constants.ts';

/** The package's main module, and the entry files of the log's threads and of a pool's threads. */
const ENTRIES = ['index', 'runtime/log-worker', 'tango-objects/pool/pool-worker'];

/** Applies splitConstants to every module. Each module imports its constants from 'own:constants'. */
const constants: Plugin = {
  name: 'constants',
  setup({ onLoad, onResolve }) {
    const namespace = 'constants';
    onLoad({ filter: /\.js$/, namespace: 'file' }, async ({ path }) => {
      const split = splitConstants(await readFile(path, 'utf8'), 'own:constants');
      return { contents: split.rest, pluginData: split.constants };
    });
    onResolve({ filter: /^own:constants$/ }, ({ importer, pluginData }) => {
      return { path: relative('.', importer), namespace, pluginData };
    });
    onLoad({ filter: /./, namespace }, ({ pluginData }) => ({ contents: pluginData }));
  },
};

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
  // Required for inlining constants. Identifiers and line breaks are preserved.
  minifySyntax: true,
  plugins: [constants],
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
