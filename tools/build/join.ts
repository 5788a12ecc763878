/**
 * Bundles the compiled library into a few files that replace its entry points, because a thread loads them
 * much faster. `--sourcemap` also writes source maps.
 */
import { readFile } from 'node:fs/promises';
import { relative } from 'node:path';
import { build, type Plugin } from 'esbuild';
import { splitConstants } from './constants.ts';

const ENTRIES = ['index', 'runtime/log-worker', 'tango-objects/pool/pool-worker'];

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
  outbase: 'dist',
  outdir: 'dist',
  allowOverwrite: true,
  // Required for inlining constants. Identifiers and line breaks are preserved.
  minifySyntax: true,
  plugins: [constants],
  sourcemap: process.argv.includes('--sourcemap'),
  logLevel: 'warning',
});
