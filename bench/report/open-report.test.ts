/** Opens a report in Chromium, if it is installed, and checks that it renders without console messages. */
import { execFile } from 'node:child_process';
import { access, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import {
  type SyntheticRun,
  shapes,
  syntheticRun,
  writeHistograms,
} from './testing/synthetic-runs.ts';
import { writeReport } from './write-report.ts';

/** With these flags, Chromium opens no connections and writes only to its own folder. */
const FLAGS = [
  '--headless',
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
  '--enable-logging=stderr',
];
const BROWSER_MS_MAX = 60_000;

const browser = suite('report in a browser');

async function findChromium(): Promise<string | undefined> {
  for (const folder of (process.env.PATH ?? '').split(delimiter)) {
    for (const name of ['chromium', 'chromium-browser', 'google-chrome']) {
      const path = join(folder, name);
      const isThere = await access(path).then(
        () => true,
        () => false,
      );
      if (isThere) return path;
    }
  }
  return undefined;
}

interface Opened {
  /** The DOM after the scripts have run. */
  readonly stdout: string;
  readonly stderr: string;
}

/** Resolves to undefined if Chromium is not installed. `change` can modify the page before it is opened. */
async function open(
  run: SyntheticRun,
  change: (page: string) => string = (page) => page,
): Promise<Opened | undefined> {
  const chromium = await findChromium();
  if (chromium === undefined) {
    console.log('skipped: there is no chromium on PATH');
    return undefined;
  }
  const folder = await mkdtemp(join(tmpdir(), 'tangolog-browser-'));
  try {
    await writeHistograms(folder, run);
    await writeReport(folder, run.file);
    const path = join(folder, 'report.html');
    await writeFile(path, change(await readFile(path, 'utf8')));
    // Chromium's sandbox does not work for root.
    const sandbox = process.getuid?.() === 0 ? ['--no-sandbox'] : [];
    const profile = `--user-data-dir=${join(folder, 'profile')}`;
    return await promisify(execFile)(
      chromium,
      [...FLAGS, ...sandbox, profile, '--dump-dom', pathToFileURL(path).href],
      { timeout: BROWSER_MS_MAX, maxBuffer: 2 ** 26 },
    );
  } finally {
    await rm(folder, { recursive: true, force: true, maxRetries: 5 });
  }
}

browser('renders without console messages', async () => {
  const opened = await open(syntheticRun(shapes.failover));
  if (opened === undefined) return;
  const { stdout, stderr } = opened;
  assert.is(stdout.match(/<canvas/g)?.length, 4, 'one view of each figure is drawn');
  assert.match(stdout, /href="data:text\/csv;charset=utf-8,workload%2C/);
  assert.not.match(stderr, /CONSOLE/);
});

browser('fits the width of a phone even with a very long word', async () => {
  const store = ['tangolog', 'x'.repeat(200)];
  const run = syntheticRun({ workload: 'objects', knobs: { clients: [1, 2], store }, repeats: 3 });
  const opened = await open(run, (page) =>
    page
      .replace(/<meta http-equiv[^>]+>/, '')
      .replace('<body>', '<body style="width: 360px">')
      .replace(
        '</html>',
        '<script>document.title = document.body.scrollWidth + " pixels"</script></html>',
      ),
  );
  if (opened !== undefined) assert.match(opened.stdout, '<title>360 pixels</title>');
});

browser.run();
