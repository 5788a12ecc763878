/** No command removes or replaces a store that is its source, or that a process has open. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { onlyIf } from '../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { open } from '../../tango-objects/tango.ts';
import { OpenedLogs } from '../../tango-objects/testing/support/opened-logs.ts';
import { Project } from '../../tools/systems/systems.ts';
import { CLI, run } from './testing/run-command.ts';

const logs = new OpenedLogs();
const test = logs.suite('unfinished folders');
const onLinux = onlyIf(process.platform === 'linux', test);
const STATE = { history: false };

/** Each command that creates a store in `to`. The imports read a file, and not the store in `from`. */
const COMMANDS: Record<string, (from: string, to: string) => string[]> = {
  backup: (from, to) => ['backup', from, to],
  'backup --no-history': (from, to) => ['backup', from, to, '--no-history'],
  recover: (from, to) => ['recover', from, to],
  import: (_, to) => ['import', to, fileWith('{"object":"map","class":"map"}\n')],
  'import --map': (_, to) => ['import', to, fileWith('a,b\n1,2\n', 'csv'), '--map', 'map'],
};

function fileWith(text: string, extension = 'jsonl'): string {
  const path = join(temporaryDirectory(), `input.${extension}`);
  fs.writeFileSync(path, text);
  return path;
}

/** Creates a closed store, whose only value is `text`. */
async function storeIn(directory: string, text = 'stored'): Promise<string> {
  await using tango = await open({ directory });
  await (await tango.map('map')).set('key', text);
  return directory;
}

async function valueIn(directory: string): Promise<unknown> {
  await using tango = await open({ directory, readOnly: true });
  return (await tango.map('map')).get('key');
}

async function succeed(...args: string[]): Promise<void> {
  const { code, err } = await run(...args);
  equal(code, 0, err);
}

for (const [command, argsOf] of Object.entries(COMMANDS)) {
  const name = command.startsWith('import') ? 'import.unfinished' : 'backup.unfinished';

  test(`${command} removes what killed commands have left, and no other folder`, async () => {
    const to = temporaryDirectory();
    fs.writeFileSync(join(await storeIn(join(to, name)), 'lock'), '{}');
    const second = join(to, `${name}.0b5a1c9e-7f52-4c1d-9a55-3f0e8d6b2c47`);
    fs.mkdirSync(second);
    fs.writeFileSync(join(second, 'log.new'), 'incomplete');
    await storeIn(join(to, `${name}.1798761600`));
    await succeed(...argsOf(await storeIn(temporaryDirectory()), to));
    deepEqual(fs.readdirSync(to), [`${name}.1798761600`, 'log']);
  });

  for (const options of [{}, { processes: true }, { readOnly: true }]) {
    onLinux(`${command} leaves a store that is open with ${JSON.stringify(options)}`, async () => {
      const to = temporaryDirectory();
      const directory = await storeIn(join(to, name));
      const tango = await logs.openWithThreads({ directory, ...options });
      await succeed(...argsOf(await storeIn(temporaryDirectory(), 'other'), to));
      deepEqual(fs.readdirSync(to), [name, 'log']);
      if (!options.readOnly) await (await tango.map('map')).set('key', 'changed');
      await tango.close();
      equal(await valueIn(directory), options.readOnly ? 'stored' : 'changed');
    });
  }

  test(`${command} leaves a folder with files that it does not write`, async () => {
    const to = temporaryDirectory();
    const nested = await storeIn(join(await storeIn(join(to, name)), 'nested'));
    await succeed(...argsOf(nested, to));
    deepEqual([await valueIn(nested), await valueIn(dirname(nested))], ['stored', 'stored']);
  });

  if (command.startsWith('import')) continue;
  test(`${command} leaves its source unchanged, whichever path names it`, async () => {
    for (const way of ['itself', 'a link to the folder', 'a link to the file']) {
      const [to, other] = [temporaryDirectory(), temporaryDirectory()];
      const folder = await storeIn(join(to, name));
      const before = fs.readFileSync(join(folder, 'log'));
      fs.symlinkSync(folder, join(other, 'folder'));
      fs.symlinkSync(join(folder, 'log'), join(other, 'log'));
      const source =
        { itself: folder, 'a link to the folder': join(other, 'folder') }[way] ?? other;
      await succeed(...argsOf(source, to));
      deepEqual([fs.readdirSync(to), fs.readdirSync(folder)], [[name, 'log'], ['log']], way);
      ok(fs.readFileSync(join(folder, 'log')).equals(before), way);
      equal(await valueIn(to), 'stored');
    }
  });
}

for (const options of [{}, STATE]) {
  test(`a reader of a temporary copy leaves its source: ${JSON.stringify(options)}`, async () => {
    const to = temporaryDirectory();
    const directory = await storeIn(join(to, 'backup.unfinished'));
    const writer = await logs.openWithThreads({ directory });
    const reader = await logs.openWithThreads({ directory, readOnly: true });
    await writer.close();
    await (await logs.attach(reader)).backup(to, options);
    deepEqual([await valueIn(directory), await valueIn(to)], ['stored', 'stored']);
  });

  test(`a writer backs its store up into the parent: ${JSON.stringify(options)}`, async () => {
    const to = temporaryDirectory();
    const directory = await storeIn(join(to, 'backup.unfinished'));
    const tango = await logs.openWithThreads({ directory });
    await tango.backup(to, options);
    await (await tango.map('map')).set('key', 'changed');
    deepEqual([await valueIn(directory), await valueIn(to)], ['changed', 'stored']);
  });
}

onLinux('a backup that finds no space leaves its source, and nothing else', async () => {
  const to = temporaryDirectory();
  const source = await storeIn(join(to, 'backup.unfinished'));
  const args = ['-c', 'ulimit -f 64; exec "$@"', '-', process.execPath, CLI, 'backup', source, to];
  const { stderr } = spawnSync('bash', [...args, '--no-history'], { timeout: 60_000 });
  match(String(stderr), /^ERR_DISK_FULL/m);
  deepEqual([fs.readdirSync(to), await valueIn(source)], [['backup.unfinished'], 'stored']);
});

test('an import that fails leaves an open store, and the file that it reads', async () => {
  const to = temporaryDirectory();
  const directory = await storeIn(join(to, 'import.unfinished'));
  const tango = await logs.openWithThreads({ directory });
  ok((await run('import', to, fileWith('no JSON\n'))).code !== 0);
  await tango.close();
  const input = join(directory, 'input.jsonl');
  fs.writeFileSync(input, 'no JSON\n');
  ok((await run('import', to, input)).code !== 0);
  deepEqual([fs.readdirSync(to), fs.existsSync(input)], [['import.unfinished'], true]);
  equal(await valueIn(directory), 'stored');
});

onLinux('an import from a pipe removes a leftover only after it has succeeded', async () => {
  const to = temporaryDirectory();
  const leftover = await storeIn(join(to, 'import.unfinished'));
  const importFrom = (source: string): number | null => {
    const script = `set -o pipefail; ${source} | "$0" "$1" import "$3"`;
    return spawnSync('bash', ['-c', script, process.execPath, CLI, leftover, to], {
      timeout: 60_000,
    }).status;
  };
  equal(importFrom('"$0" "$1" export "$2" | head -2'), 1);
  deepEqual([fs.readdirSync(to), await valueIn(leftover)], [['import.unfinished'], 'stored']);
  // The export opens the store only after the import has locked the directory.
  const wait = 'while [ ! -s "$3"/lock ] && ((SECONDS < 30)); do sleep 0.01; done';
  equal(importFrom(`{ ${wait}; "$0" "$1" export "$2"; }`), 0);
  deepEqual([fs.readdirSync(to), await valueIn(to)], [['log'], 'stored']);
});

for (const platform of ['darwin', 'win32'] as const) {
  onLinux(`${platform}: a backup leaves its source, and removes a leftover`, async () => {
    using project = new Project(platform);
    const [first, second] = ['first', 'second'].map((name) => join(project.folder, name));
    const source = await storeIn(join(first, 'backup.unfinished'));
    await storeIn(join(second, 'backup.unfinished'));
    for (const to of [first, second]) await project.node(CLI, 'backup', source, to, '--no-history');
    deepEqual(fs.readdirSync(second), ['log']);
    equal(await valueIn(source), 'stored');
  });
}

test('no output file replaces a store', async () => {
  const [source, linked] = [await storeIn(temporaryDirectory()), temporaryDirectory()];
  const fails = async (...args: string[]): Promise<void> => {
    const { code, err } = await run(...args);
    equal(code, 2);
    match(err, /the file holds a store/);
  };
  fs.symlinkSync(join(source, 'log'), join(linked, 'log'));
  await fails('export', linked, join(source, 'log'));
  for (const options of [{}, { processes: true }, { readOnly: true }]) {
    const directory = await storeIn(temporaryDirectory());
    const tango = await logs.openWithThreads({ directory, ...options });
    const link = join(temporaryDirectory(), 'link');
    fs.symlinkSync(join(directory, 'log'), link);
    for (const file of [join(directory, 'log'), link]) {
      await fails('export', source, file);
      await fails('bench', 'random-read', '--quick', '--json', file);
    }
    await tango.close();
    equal(await valueIn(directory), 'stored');
  }
  const ordinary = join(temporaryDirectory(), 'log');
  for (let i = 0; i < 2; i++) await succeed('export', source, ordinary);
  equal(await valueIn(source), 'stored');
});

test.run();
