/**
 * Bundles the browser code of `report.html` with Observable Plot, which is therefore only a development
 * dependency. The bundle overwrites the compiled module, and starts with the licenses of its packages.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { build } from 'esbuild';

const { outputFiles, metafile } = await build({
  entryPoints: ['bench/report/page.ts'],
  outfile: 'page.js',
  bundle: true,
  globalName: 'reportPage',
  minify: true,
  metafile: true,
  write: false,
  logLevel: 'warning',
});

const names = new Set(
  Object.entries(metafile.outputs['page.js'].inputs)
    .filter(([, { bytesInOutput }]) => bytesInOutput > 0)
    .flatMap(([path]) => /.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(path)?.[1] ?? []),
);
const licenses: string[] = [];
for (const name of names) {
  const folder = `node_modules/${name}`;
  const { version, dependencies = {} } = JSON.parse(readFileSync(`${folder}/package.json`, 'utf8'));
  // A package's files may have its dependencies inlined. `d3` only re-exports its dependencies.
  if (name !== 'd3') for (const dependency of Object.keys(dependencies)) names.add(dependency);
  const file = readdirSync(folder).find((one) => /^licen[cs]e/i.test(one));
  if (file === undefined) throw new Error(`a bundled package has no license file: package=${name}`);
  licenses.push(`${name} ${version}\n\n${readFileSync(`${folder}/${file}`, 'utf8').trim()}`);
}

const notice = `/*\nThis script contains code from these packages.\n\n${licenses.join('\n\n---\n\n')}\n*/\n`;
writeFileSync('dist/bench/report/page.js', notice + outputFiles[0].text);
