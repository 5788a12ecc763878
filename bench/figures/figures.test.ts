import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { CHART, PAGE, README } from '../figures.ts';
import { evidenceOf } from '../harness/evidence.ts';
import type { Result } from '../harness/experiment.ts';
import { quoteFigures, ratiosOf, writeFigures } from './figures-page.ts';
import { type Round, rowsOf, sampleOf, stepsOf } from './page-plan.ts';
import { drawRatios } from './ratio-chart.ts';
import { ROUNDS, type RunStep, runRounds } from './rounds.ts';

const figures = suite('figures');
const page = readFileSync(PAGE, 'utf8');

const sectionOf = (name: string) => `## ${name}\n\n<!-- table P=p\n${name}\n| ${name} | get\n-->\n`;
const ONE_SECTION = `# Page\n\n${sectionOf('objects')}`;
const TWO_SECTIONS = ONE_SECTION + sectionOf('size');

function resultOf(value: number, p: number, unit = 'gets/s'): Result {
  return { name: 'get', unit, value, parameters: {}, peers: { p } };
}

const stepOf = (...results: Result[]) => ({ results });

function roundsOf(own: number[], peer: number[], unit?: string): Round[] {
  return own.map((value, i) => ({ objects: stepOf(resultOf(value, peer[i], unit)) }));
}

function rowOf(own: number[], peer: number[], unit?: string): string | undefined {
  return writeFigures(ONE_SECTION, roundsOf(own, peer, unit), 'here')
    .split('\n')
    .at(-2);
}

/** Returns a `RunStep` that adds its calls to `calls`. In the call `lacksPeer`, the peer is missing. */
function recorderOf(calls: string[], seconds: number, lacksPeer?: string): RunStep {
  return async ({ experiment }, round) => {
    calls.push(`${experiment} ${round}`);
    const result = { ...resultOf(round, 1), ...(calls.at(-1) === lacksPeer && { peers: {} }) };
    return { seconds, results: [result] };
  };
}

figures('the README quotes the page', () => {
  const readme = readFileSync(README, 'utf8');
  assert.fixture(quoteFigures(readme, page), readme);
  assert.throws(() => quoteFigures(readme, ''), /quotes a row that the page lacks/);
});

figures("the README's chart shows the figures of the page", () => {
  const readme = readFileSync(README, 'utf8');
  assert.match(readme, '](docs/figures.svg)');
  const shapesOf = (svg: string) => svg.replaceAll('><', '>\n<');
  assert.fixture(
    shapesOf(drawRatios(ratiosOf(readme, page))),
    shapesOf(readFileSync(CHART, 'utf8')),
  );
});

figures(
  'compares each quoted row with the peer that has the highest rate or the shortest time',
  () => {
    const comment = '<!-- table one thread, lmdb, SQLite\nobjects\n| a | get\n| b | get\n-->\n';
    const plan = `# Page\n\n${comment}\n<!-- table\nobjects\n| alone | get\n-->\n`;
    const readme = '## Performance\n\n| measurement |\n| - |\n| a |\n| alone |\n\n## Next';
    const peers = { 'one thread': 9000, lmdb: 2000, SQLite: 500 };
    const compare = (own: number[], unit: string) => {
      const rounds = own.map((value) => ({
        objects: stepOf({ ...resultOf(value, 1, unit), peers }),
      }));
      return ratiosOf(readme, writeFigures(plan, rounds, 'here'));
    };
    const label = 'a';
    assert.equal(compare([4000], 'gets/s'), [{ label, peer: 'lmdb', ratio: 2, verdict: 'win' }]);
    assert.equal(compare([4000], 'ms'), [{ label, peer: 'SQLite', ratio: 0.125, verdict: 'loss' }]);
    assert.equal(compare([100, 250, 600], 'ms'), [
      { label, peer: 'SQLite', ratio: 2, verdict: 'tie' },
    ]);
  },
);

figures('the chart shows no win beside a tie, and no row in which a peer has failed', () => {
  const plan = '# Page\n\n<!-- table lmdb, SQLite\nobjects\n| a | get\n-->\n';
  const readme = '## Performance\n\n| measurement |\n| - |\n| a |\n\n## Next';
  const peerFailures = [{ peer: 'SQLite', reason: '', isRepeat: true }];
  const verdictsOf = (...others: object[]) => {
    const rounds = others.map((other) => {
      const result = { ...resultOf(400, 1), peers: { lmdb: 200, ...other } };
      return { objects: { results: [result], peerFailures } };
    });
    return ratiosOf(readme, writeFigures(plan, rounds, 'here')).map(({ verdict }) => verdict);
  };
  assert.equal(verdictsOf({ SQLite: 100 }), ['win']);
  assert.equal(verdictsOf({ SQLite: 100 }, { SQLite: 100 }, { SQLite: 500 }), ['tie']);
  assert.equal(verdictsOf({}), []);
});

figures('draws a win and a loss by the same factor as bars of the same length', () => {
  const svg = drawRatios([
    { label: 'a', peer: 'lmdb', ratio: 0.05, verdict: 'loss' },
    { label: '`b` < c & d', peer: 'lmdb', ratio: 20, verdict: 'win' },
    { label: 'e', peer: 'SQLite', ratio: 400, verdict: 'win' },
  ]);
  const [squared, win, loss] = (svg.match(/<rect .*?>/g) ?? []).map((bar) => {
    const attribute = (name: string) => Number(new RegExp(` ${name}="(.*?)"`).exec(bar)?.[1]);
    return { x: attribute('x'), width: attribute('width') };
  });
  assert.ok(win.width > 10);
  const errors = [
    loss.width - win.width,
    squared.width - 2 * win.width,
    loss.x + loss.width - win.x,
  ];
  for (const pixels of errors) assert.ok(Math.abs(pixels) < 0.1, `errors=${errors}`);
  for (const text of ['b &lt; c &amp; d', 'loss, 0.050 × lmdb']) assert.match(svg, `>${text}<`);
});

figures('the page shows each of its rows once, with a range', () => {
  const rows = rowsOf(page);
  const shown = [...page.matchAll(/^\| (.*?)(?: [†‡])* \|.* \([\d,.]+–[\d,.]+\)/gm)];
  assert.equal(
    shown.map(([, label]) => label),
    rows.map(({ label }) => label),
  );
  assert.is(new Set(rows.map((row) => row.label)).size, rows.length);
  assert.is(new Set(rows.map((row) => row.step + row.selector)).size, rows.length);
});

figures('a step takes one sample, in new processes and after a warm-up of fixed duration', () => {
  for (const { line, parameters } of stepsOf(page, false)) {
    const { repeats = 1, rounds = 1, seconds = 1, warmUpMs } = parameters;
    assert.equal([repeats, rounds], [1, 1], line);
    // Shorter trials would be a smoke test, which runs all stores in one process without a warm-up.
    assert.ok(Number(seconds) >= 1 && warmUpMs !== 0, line);
  }
});

figures('reads the parameters of a step, and rejects unknown names', () => {
  const parametersOf = (line: string, isQuick = false) =>
    stepsOf(`<!-- table\n${line}\n| a | get\n-->\n`, isQuick)[0].parameters;
  const line = 'service clients=[3]; visitors=[4,5]';
  assert.equal(parametersOf(line), { rounds: 1, clients: [3], visitors: [4, 5], only: ['get'] });
  assert.equal(parametersOf(line, true), { clients: [3], only: ['get'] });
  assert.throws(() => parametersOf('services'), /no such experiment/);
  assert.throws(() => parametersOf('service client=3'), /no such parameter/);
});

figures('shows medians with their ranges, and a ratio if the ranges are disjoint', () => {
  assert.is(
    rowOf([9000, 3000, 4004], [2000, 1000, 2990]),
    '| objects | per s | **4,000** (3,000–9,000) | 2,000 (1,000–2,990) | win, 2.0 × |',
  );
  assert.is(
    rowOf([2e9, 3e9, 4e9], [3e7, 3e7, 4e7], 'ns'),
    '| objects | ms | 3,000 (2,000–4,000) | **30.0** (30.0–40.0) | loss, 0.010 × |',
  );
});

figures('overlapping ranges are a tie, whatever the medians, and so are ranges that touch', () => {
  assert.is(
    rowOf([900, 900, 200], [100, 100, 300]),
    '| objects | per s | **900** (200–900) | **100** (100–300) | tie |',
  );
  for (const unit of ['gets/s', 'MiB']) {
    assert.match(rowOf([200.1, 300], [100, 199.9], unit) ?? '', '| tie |');
    assert.match(rowOf([100, 199.9], [200.1, 300], unit) ?? '', '| tie |');
  }
});

figures('medians that differ by less than 5 % are a tie, even if the ranges do not overlap', () => {
  for (const unit of ['gets/s', 'MiB']) {
    assert.match(rowOf([182], [183], unit) ?? '', /\*\*182.*\*\*183.*\| tie \|/);
    assert.match(rowOf([183], [182], unit) ?? '', '| tie |');
    assert.match(rowOf([100], [106], unit) ?? '', /\| (?:win, 1.1|loss, 0.94) × \|/);
  }
});

figures('refuses a missing, ambiguous or failed result', () => {
  const [row] = rowsOf(ONE_SECTION);
  const good = resultOf(1, 2);
  const evidence = evidenceOf('get', { succeeded: 9, failed: 1, threads: 1 });
  assert.throws(() => sampleOf(row, stepOf()), /results=0/);
  assert.throws(() => sampleOf(row, stepOf(good, good)), /results=2/);
  assert.throws(() => sampleOf(row, stepOf({ ...good, evidence })), /failed=1/);
  assert.throws(() => sampleOf(row, stepOf(resultOf(Number.NaN, 2))), /no value for tangolog/);
  assert.throws(() => sampleOf(row, stepOf(resultOf(1, 0))), /no value for p/);
});

figures('quotes one number per cell, and a dash for a store that was not measured', () => {
  const evidence = evidenceOf('get', { succeeded: 1, threads: 3 }, 2);
  const text = writeFigures(
    ONE_SECTION,
    [{ objects: stepOf({ ...resultOf(400, 200), evidence }) }],
    'here',
  );
  assert.match(text, '| objects † |');
  const quote = (heads: string) =>
    quoteFigures(
      `## Performance\n\n| measurement | ${heads} |\n| - |\n| objects |\n\n## Next`,
      text,
    );
  assert.match(quote('unit | tangolog | Q | P'), '| objects | per s | **400** | – | 200 |\n');
  assert.match(quote('P'), '| objects | 200 |\n');
});

figures('rewrites one section, and names the run there', () => {
  const both = [{ objects: stepOf(resultOf(400, 200)), size: stepOf(resultOf(600, 200)) }];
  const one = [{ size: stepOf(resultOf(800, 200)) }];
  const whole = writeFigures(TWO_SECTIONS, both, 'first');
  assert.match(whole, '# Page\n\n**Measured on:** first.\n');
  const text = writeFigures(whole, one, 'second', 'size');
  const expected = whole
    .replace('## size\n', '## size\n\n**Measured on:** second.\n')
    .replaceAll('600', '800')
    .replace('3.0 ×', '4.0 ×');
  assert.fixture(text, expected);
  assert.fixture(writeFigures(text, one, 'second', 'size'), text);
  assert.fixture(writeFigures(text, both, 'first'), whole);
});

figures(
  'runs every step once per round, stops at a missing value, and continues there',
  async () => {
    const [steps, folder] = [stepsOf(TWO_SECTIONS, false), temporaryDirectory()];
    const calls: string[] = [];
    const outcome = await runRounds(steps, 3, folder, recorderOf(calls, 1, 'size 2')).catch(String);
    assert.is(outcome, "Error: the row 'size' has no value for p");
    assert.equal(calls.splice(0), ['objects 1', 'size 1', 'objects 2', 'size 2']);
    const { rounds, seconds } = await runRounds(steps, 3, folder, recorderOf(calls, 1));
    assert.equal(calls, ['size 2', 'objects 3', 'size 3']);
    assert.equal([rounds.map(({ size }) => size.results[0].value), seconds], [[1, 2, 3], 6]);
  },
);

figures('continues after a peer has failed twice, and reports that on the page', async () => {
  const pageAfter = async (failingRounds: number[], peer = 'p') => {
    const run: RunStep = async (_step, round) => {
      const result = resultOf(10, round);
      if (!failingRounds.includes(round)) return { seconds: 1, results: [result] };
      const peerFailures = [false, true].map((isRepeat) => ({ peer, reason: '', isRepeat }));
      return { seconds: 1, results: [{ ...result, peers: {} }], peerFailures };
    };
    const { rounds } = await runRounds(stepsOf(ONE_SECTION, false), 4, temporaryDirectory(), run);
    return writeFigures(ONE_SECTION, rounds, 'here');
  };
  const once = await pageAfter([1]);
  const sentence = 'In `objects`, p failed in 1 trial and in 1 repeat.';
  assert.match(once, `**Measured on:** here. ${sentence}\n`);
  assert.match(once, '| **10.0** (10.0–10.0) | 3.00 (2.00–4.00) | win, 3.3 × |');
  assert.match(await pageAfter([1, 2, 3, 4]), '| 10.0 (10.0–10.0) | failed | – |');
  assert.match(await pageAfter([1], 'another').catch(String), /has no value for p/);
});

figures('omits the rounds that would exceed 40 minutes, but runs at least three', async () => {
  const counts: number[] = [];
  for (const minutes of [7, 8.1, 10.1, 30]) {
    const run = recorderOf([], 60 * minutes);
    const { rounds } = await runRounds(
      stepsOf(ONE_SECTION, false),
      ROUNDS,
      temporaryDirectory(),
      run,
    );
    counts.push(rounds.length);
  }
  assert.equal(counts, [5, 4, 3, 3]);
});

figures('a slow step runs in three rounds, and does not count against further rounds', async () => {
  const text = TWO_SECTIONS.replace('\nsize\n', '\nsize; slow\n');
  const run = recorderOf([], 4.8 * 60);
  const { rounds } = await runRounds(stepsOf(text, false), ROUNDS, temporaryDirectory(), run);
  const written = writeFigures(text, rounds, 'here');
  assert.match(written, '| objects | per s | **3.00** (1.00–5.00) |');
  assert.match(written, '| size ‡ | per s | **2.00** (1.00–3.00) |');
  const alone = await runRounds(stepsOf(text, false).slice(1), ROUNDS, temporaryDirectory(), run);
  assert.is(alone.rounds.length, 3);
});

figures('rejects an unknown section or flag with its usage', () => {
  const program = fileURLToPath(new URL('../figures.js', import.meta.url));
  for (const argument of ['Method', '--fast']) {
    const { status, stderr } = spawnSync(process.execPath, [program, argument], {
      encoding: 'utf8',
    });
    assert.is(status, 2);
    assert.match(stderr, new RegExp(`${argument}.*\nusage: `));
  }
});

figures.run();
