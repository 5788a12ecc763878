/**
 * Joins the compiled modules of the library into a few files, in the place of its entry points: a thread
 * loads those much faster. `--sourcemap` writes their maps.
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
  // Constants are replaced only with this. Names and lines of their own stay.
  minifySyntax: true,
  plugins: [constants],
  sourcemap: process.argv.includes('--sourcemap'),
  logLevel: 'warning',
});
