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

const folders = Object.entries(metafile.outputs['page.js'].inputs)
  .filter(([, { bytesInOutput }]) => bytesInOutput > 0)
  .flatMap(([path]) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? []);

const licenses = [...new Set(folders)].sort().map((folder) => {
  const { name, version } = JSON.parse(readFileSync(`${folder}/package.json`, 'utf8'));
  const file = readdirSync(folder).find((one) => /^licen[cs]e/i.test(one));
  if (file === undefined) throw new Error(`a bundled package has no license file: package=${name}`);
  return `${name} ${version}\n\n${readFileSync(`${folder}/${file}`, 'utf8').trim()}`;
});

const notice = `/*\nThis script contains the following packages.\n\n${licenses.join('\n\n---\n\n')}\n*/\n`;
writeFileSync('dist/bench/report/page.js', notice + outputFiles[0].text);
