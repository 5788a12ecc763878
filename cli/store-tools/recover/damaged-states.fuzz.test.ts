/**
 * Damages every kind of state, and every region of a table, in a store without history. All that is rescued
 * must have been stored, unless the report says otherwise. SEED=n chooses the damage.
 */
import { deepStrictEqual } from 'node:assert';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../../actors/simulation/random.ts';
import {
  decodeIndex,
  encodeIndex,
  FIRST_OBJECT_ID,
  type Section,
} from '../../../runtime/objects/base/checkpoint-index.ts';
import {
  concatPieces,
  encodeFrozen,
  NO_DIGEST,
  StateReader,
  TABLE_DIGEST,
  tableIn,
} from '../../../runtime/objects/base/object-state.ts';
import { RecordKind } from '../../../runtime/objects/records/record.ts';
import { decodeValue, encodeValue } from '../../../runtime/objects/values/value-codec.ts';
import { amount, inLongRun, SEED, someOf } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { TangoList } from '../../../tango-objects/list/tango-list.ts';
import { EntryTable } from '../../../tango-objects/tables/entry-table.ts';
import { attachmentsOf } from '../../../tango-objects/tables/table-attachments.ts';
import { blockCount, FOOTER_BYTES, slotCount } from '../../../tango-objects/tables/table-layout.ts';
import { attach, open, type Tango } from '../../../tango-objects/tango.ts';
import { exportStore } from '../export-store.ts';
import { findCheckpoints, readState } from './found-checkpoints.ts';
import { partialState } from './partial-state.ts';
import { clipped, type Range } from './ranges.ts';
import { describeRecovery, type RecoveryReport } from './recovery-report.ts';
import { remainsOf } from './state-remains.ts';
import type { SurvivingLog } from './surviving-log.ts';
import { ENTRIES_AT, readTableEnd } from './table-end.ts';
import { fileWith, flipped, inSmallBatches, logOf, recoverFile } from './testing/damaged-stores.ts';

const ROUNDS = amount('ROUNDS', { short: 1, long: 3 });
const ROWS = 600;
const PART_BYTES = 512;
const PADDED_SEPARATOR_BYTES = 24;
/** In the order of their creation, and so of their ids. */
const NAMES = [
  'table',
  'sorted table',
  'set table',
  'map',
  'sorted map',
  'set',
  'log map',
  'list',
  'queue',
  'register',
  'counter',
  'namespace',
  'ledgers',
  'jobs',
  'custom',
  'history',
  'indexed table',
  'empty',
];

class Custom extends TangoList<unknown> {
  static override readonly typeName = 'custom';
}

class Foreign extends TangoList<unknown> {
  static override readonly typeName = 'foreign';
}

let folder: string;
let file: Buffer;
let log: SurvivingLog;
let stored: Map<string, string[]>;

function valueAt(i: number): unknown {
  const text = `value ${i};`.padEnd(150);
  const shared = { text };
  const nested = { balance: i, note: { balance: new Date(i), note: text } };
  return [{ balance: i, note: text }, text, nested, [shared, shared], { other: Buffer.from(text) }][
    i % 5
  ];
}

function falseRows(value: number): Buffer {
  const key = encodeValue('never stored', 'a key');
  const row = Buffer.of(0, key.length, ...key, 1, ...encodeValue(value, 'a value'));
  return Buffer.alloc(1000 * row.length, row);
}

async function fill(tango: Tango): Promise<void> {
  const each = (length: number, add: (i: number) => Promise<unknown>) =>
    Promise.all(Array.from({ length }, (_, i) => add(i)));
  for (const [first, size] of [
    [0, ROWS],
    [3, 140],
  ]) {
    const [map, sorted, set] = [
      await tango.map(NAMES[first]),
      await tango.sortedMap(NAMES[first + 1]),
      await tango.set(NAMES[first + 2]),
    ];
    await each(size, (i) => map.set(i, valueAt(i), i % 7 === 0 ? { ttlMs: 1e9 } : {}));
    await each(size, (i) => sorted.set(['key', i], valueAt(i)));
    await each(size, (i) => set.add(`member ${i}`.padEnd(150)));
  }
  const logMap = await tango.map('log map', { values: 'log' });
  const [list, queue] = [await tango.list('list'), await tango.queue('queue')];
  await each(ROWS, (i) => Promise.all([list.push(valueAt(i)), queue.push(valueAt(i))]));
  await (await tango.register('register')).set(valueAt(0));
  await (await tango.counter('counter')).add(123_456);
  const [tree, ledgers] = [await tango.namespace('namespace'), await tango.ledgers('ledgers')];
  const [jobs, custom] = [await tango.jobs('jobs'), await tango.object(Custom, 'custom')];
  const ledger = await ledgers.create();
  await each(100, (i) =>
    Promise.all([tree.create(`/${i}`, valueAt(i)), jobs.add(valueAt(i)), custom.push(i)]),
  );
  await each(5, (i) =>
    Promise.all([logMap.set(i, valueAt(i)), ledgers.append(ledger, Buffer.of(i))]),
  );
  // The thread that writes the checkpoint lacks this class, and so stores a history.
  await using other = await attach(tango.handle);
  await (await other.object(Foreign, 'history')).push('a change');
  const indexes = {
    group: { by: (_value: unknown, key: number) => key % 3, version: 1, stored: true },
    // The bytes of these values look like rows with unknown keys.
    rows: { by: (_value: unknown, key: number) => falseRows(key % 2), version: 1, stored: true },
  };
  const indexed = await tango.map<number, unknown>('indexed table', { indexes });
  await each(ROWS, (i) => indexed.set(i, valueAt(i)));
  await tango.map('empty');
}

/** Returns the exported lines of each object that has elements. */
async function linesOf(directory: string): Promise<Map<string, string[]>> {
  let text = '';
  await exportStore(directory, async (chunk) => void (text += chunk));
  const lines = new Map(NAMES.map((name) => [name, [] as string[]]));
  for (const line of text.trim().split('\n')) {
    const fields = JSON.parse(line);
    if (Object.keys(fields).length > 2) lines.get(fields.object)?.push(line);
  }
  return lines;
}

function idOf(name: string): number {
  return FIRST_OBJECT_ID + NAMES.indexOf(name);
}

function sectionOf(name: string): Section {
  return findCheckpoints(log)[0].sections.get(idOf(name))!;
}

function rangeInFile(position: number): Range {
  const { bytes } = log.entryAt(position)!;
  const start = file.indexOf(bytes);
  return { start, end: start + bytes.length };
}

function elementsOf(state: Uint8Array = Uint8Array.of(0)): unknown[][] {
  return [...new StateReader().read(state)].flatMap((slice) => decodeValue(slice) as unknown[][]);
}

/** Changes a byte, zeroes a run, or fills it with noise. */
function damage(bytes: Uint8Array, { start, end }: Range, random: Random): void {
  const at = start + random.below(end - start);
  const stop = Math.min(end, at + random.pick([4, 64, 4096]));
  const kind = random.pick(['byte', 'zeros', 'noise']);
  if (kind === 'byte') bytes[at] ^= 3 << random.below(7);
  else for (let i = at; i < stop; i++) bytes[i] = kind === 'zeros' ? 0 : random.below(256);
}

/** Returns what remains of a state if each part is a batch of its own. */
function remainsOfDamaged(state: Uint8Array, damaged: Uint8Array, digest: number) {
  const partOf = (bytes: Uint8Array, i: number) =>
    bytes.subarray(i * PART_BYTES, (i + 1) * PART_BYTES);
  const partAt = (i: number, mayBeUnverified = false) =>
    mayBeUnverified || Buffer.compare(partOf(state, i), partOf(damaged, i)) === 0
      ? partOf(damaged, i)
      : undefined;
  const parts = [...Array(Math.ceil(state.length / PART_BYTES)).keys()];
  return remainsOf(
    { partAt, damagedBytesAround: () => [] },
    { object: 0, bytes: state.length, digest, parts },
  )!;
}

function regionsOf(state: Uint8Array): Record<string, Range> {
  const table = new EntryTable(tableIn(state));
  const { size, boundsAt } = table;
  const hasAttachments = attachmentsOf(table).length > 0;
  const startsAt = ENTRIES_AT + boundsAt + 16 * blockCount(size);
  const slotsAt = startsAt + 4 * (size + 1);
  const [shapesAt, footerAt] = [slotsAt + 4 * slotCount(size), state.length - FOOTER_BYTES];
  const offsets = [
    0,
    ENTRIES_AT,
    ENTRIES_AT + table.start(size),
    ...(hasAttachments ? [ENTRIES_AT + boundsAt] : []),
    startsAt,
    slotsAt,
    shapesAt,
    footerAt,
    state.length,
  ];
  const names = ['header', 'entries', 'bounds', 'starts', 'slots', 'shapes', 'footer'];
  if (hasAttachments) names.splice(2, 0, 'attachments');
  // The separator has a test of its own. If it is lost together with the offsets, a search can go astray.
  const startOf = (i: number) =>
    offsets[i] + (names[i] === 'attachments' ? PADDED_SEPARATOR_BYTES : 0);
  return Object.fromEntries(
    names.map((name, i) => [name, { start: startOf(i), end: offsets[i + 1] }]),
  );
}

function checkTable(
  state: Uint8Array,
  damaged: Uint8Array,
  mayLoseShapes: boolean,
  what: string,
): void {
  const table = new EntryTable(tableIn(state));
  const remains = remainsOfDamaged(state, damaged, TABLE_DIGEST);
  const rescued = partialState(remains, 'map');
  const { unverifiedProperties = [], elementsInferred } = rescued?.doubts ?? {};
  const hasWrongName = mayLoseShapes && unverifiedProperties.length > 0;
  const elements = elementsOf(rescued?.state);
  let before = -1;
  for (const [key, value, version, deadline = Infinity] of elements) {
    const entry = table.find(key);
    assert.ok(entry > before, `a key is unknown or out of order: ${what}`);
    before = entry;
    assert.equal([version, deadline], [table.version(entry), table.deadline(entry)], what);
    if (!hasWrongName)
      deepStrictEqual(value, table.shapes.length > 0 ? valueAt(entry) : undefined, what);
  }
  const isIntact = (entry: number): boolean => {
    const [start, end] = [entry, entry + 1].map((i) => ENTRIES_AT + table.start(i));
    const [inside] = clipped(remains.verified, start, end);
    return inside?.start === start && inside.end === end;
  };
  if (mayLoseShapes && table.shapes.length > 0) return;
  const missing = [...Array(table.size).keys()].filter(isIntact).length - elements.length;
  // A search discards two rows, and only a gap makes a search necessary.
  const hasGap =
    remains.verified[0].start > 0 || remains.verified[1]?.start < table.start(table.size);
  assert.ok(missing <= (hasGap ? 2 * remains.verified.length : 0), `missing=${missing}: ${what}`);
  assert.ok(hasGap || !elementsInferred, what);
}

/** Recovers the file, and compares every object with the original. */
async function checkFile(
  bytes: Buffer,
  what: string,
): Promise<[RecoveryReport, Map<string, string[]>]> {
  const { directory, report } = await recoverFile({ bytes }, folder);
  const found = await linesOf(directory);
  rmSync(directory, { recursive: true });
  for (const { name, status, ...object } of report.objects) {
    const [lines = [], expected = []] = [found.get(name), stored.get(name)];
    const original = new Set(expected);
    const unknown = lines.filter((line) => !original.has(line));
    // An object that has lost its whole state exports its initial state.
    const isReset = object.stateLost && lines.length === 1;
    const isReported =
      isReset || object.unverifiedProperties || object.indexUnverified || object.lostEntries;
    if (status === 'complete') assert.ok(`${lines}` === `${expected}`, `${name} differs: ${what}`);
    else if (!isReported) assert.equal(unknown, [], `${name} is altered: ${what}`);
  }
  return [report, found];
}

/** Returns a copy of the file in which one section of the index is changed. */
function withSection(name: string, change: Partial<Section>): Buffer {
  const { position } = findCheckpoints(log)[0];
  const [record] = log.entryAt(position)!.records;
  assert.ok(record.kind === RecordKind.CHECKPOINT);
  const index = decodeIndex(record.index, position);
  const sections = index.sections.map((one) =>
    one.object === idOf(name) ? { ...one, ...change } : one,
  );
  const bytes = Buffer.from(file);
  bytes.set(encodeIndex({ ...index, sections }), file.indexOf(record.index));
  return bytes;
}

const states = suite('recovery of damaged states');

states.before(async () => {
  process.env.TANGOLOG_TEST_TABLE_BYTES = '60000';
  folder = temporaryDirectory();
  const directory = join(folder, 'source');
  {
    const sizes = { logBytes: 2 ** 23, entryBytesMax: 4096, storageUnits: 1, replicas: 1 };
    await using tango = await open({ ...sizes, directory, compaction: false });
    await fill(tango);
    await tango.vacuum({ partial: true });
  }
  file = inSmallBatches(readFileSync(join(directory, 'log')));
  log = logOf(file);
  stored = await linesOf(directory);
});

states('has states in every form', () => {
  const digests = [...NAMES.slice(0, 4), 'history'].map((name) =>
    Math.min(0, sectionOf(name).digest),
  );
  assert.equal(digests, [TABLE_DIGEST, TABLE_DIGEST, TABLE_DIGEST, 0, NO_DIGEST]);
  assert.ok('attachments' in regionsOf(readState(log, sectionOf('indexed table'))!));
});

for (const name of [...someOf(NAMES.slice(0, 3), 1), 'indexed table']) {
  states(`rescues the intact rows of the ${name}, whichever two regions are damaged`, () => {
    const state = readState(log, sectionOf(name))!;
    const regions = Object.entries(regionsOf(state));
    const random = new Random(SEED, name);
    for (const [first, erased] of regions) {
      for (const [second, range] of someOf(regions, 2)) {
        for (let round = 0; round < ROUNDS; round++) {
          const damaged = state.slice();
          if (first !== second && first !== 'entries') damaged.fill(0, erased.start, erased.end);
          else damage(damaged, erased, random);
          damage(damaged, range, random);
          checkTable(
            state,
            damaged,
            [first, second].includes('shapes'),
            `${first}, ${second}, SEED=${SEED}`,
          );
        }
      }
    }
  });
}

for (const name of someOf([...NAMES.slice(0, -1), 'index'], 1)) {
  states(`alters nothing silently if the ${name} is damaged`, async () => {
    const random = new Random(SEED, name);
    const positions = name === 'index' ? [findCheckpoints(log)[0].position] : sectionOf(name).parts;
    for (let round = 0; round < ROUNDS; round++) {
      const bytes = Buffer.from(file);
      const { start, end } = rangeInFile(
        random.pick(random.chance(0.3) ? positions.slice(-1) : positions),
      );
      damage(bytes, { start, end: random.chance(0.3) ? start + 64 : end }, random);
      await checkFile(bytes, `round=${round}, SEED=${SEED}`);
    }
  });
}

states('infers the lost footer of a table with attachments', () => {
  const state = readState(log, sectionOf('indexed table'))!;
  const { footer, entries } = regionsOf(state);
  const remains = remainsOfDamaged(state, state.slice().fill(0, footer.start), TABLE_DIGEST);
  const { starts, entriesEnd } = readTableEnd(remains);
  assert.equal([starts.length, entriesEnd], [ROWS + 1, entries.end]);
});

states('does not search attachments for rows if the separator or the offsets are lost', () => {
  const state = readState(log, sectionOf('indexed table'))!;
  const { entries, attachments, starts } = regionsOf(state);
  for (const { start, end } of [starts, { start: entries.end, end: attachments.start }]) {
    const damaged = state
      .slice()
      .fill(255, start, end)
      .fill(255, attachments.start, attachments.start + 4);
    checkTable(state, damaged, false, `start=${start}`);
  }
});

states('finds and reports the property names in a part that has lost its header', async () => {
  const { start, end } = rangeInFile(sectionOf('table').parts.at(-1)!);
  const bytes = Buffer.from(file).fill(0, start - 4096, start + 32);
  bytes.write('bb', file.lastIndexOf('balance', end));
  const [report, found] = await checkFile(bytes, 'the names');
  assert.ok(found.get('table')!.length > 0.9 * ROWS);
  assert.match(describeRecovery(report, ''), /"table".*property names may be wrong: .bblance/);
});

inLongRun(states)('does not trust the ids or the parts in a damaged index', async () => {
  const [{ objects }] = await checkFile(withSection('map', { object: idOf('empty') + 1 }), 'an id');
  assert.ok(objects.find(({ name }) => name === 'list')?.indexUnverified);
  const [first, second, third, ...rest] = sectionOf('table').parts;
  await checkFile(withSection('table', { parts: [first, third, second, ...rest] }), 'the order');
});

states('does not let a part with a wrong length overwrite verified parts', () => {
  const all = [[1, 1], [2, 2], [9], [4, 4]].map((part) => Uint8Array.from(part));
  const partAt = (i: number, mayBeUnverified = false) =>
    i !== 2 || mayBeUnverified ? all[i] : undefined;
  const section = { object: 0, bytes: 8, digest: 0, parts: [0, 1, 2, 3] };
  const remains = remainsOf({ partAt, damagedBytesAround: () => [] }, section);
  assert.equal(remains?.bytes, Uint8Array.of(1, 1, 2, 2, 0, 0, 4, 4));
});

states('does not mistake the contents of a binary value for slices', () => {
  const encode = (...slices: unknown[][]) => concatPieces(encodeFrozen({ slices }, 'a state'));
  const state = encode(
    ['x'.repeat(PART_BYTES), encode(['never'], ['stored']), 'lost'],
    ['a'],
    ['b'],
  );
  const rescued = partialState(remainsOfDamaged(state, state.with(9, 0), 0), 'list');
  assert.equal(
    [elementsOf(rescued?.state), rescued?.doubts],
    [['a', 'b'], { elementsInferred: true }],
  );
});

states('warns of a corrected bit that two other bits could explain', async () => {
  const large = fileWith([{ kind: RecordKind.PART, bytes: Buffer.alloc(20_000, 1) }]);
  const { report } = await recoverFile(flipped(large, 10_000), folder);
  assert.match(describeRecovery(report, ''), /near offset 10000, values there may be wrong/);
});

states.run();
