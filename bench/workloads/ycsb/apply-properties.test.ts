/** Tests which points the files, properties and flags of `bench ycsb` select. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { UsageError } from '../../../common/text/option-values.ts';
import { temporaryDirectory, thrownBy } from '../../../shared-memory/testing/fixtures.ts';
import { select } from '../../sweep/testing/select.ts';
import { labelOf, type Values, varyingKnobs } from '../../sweep/trial.ts';

const test = suite('the properties of ycsb');
const NO_EFFECT = 'These properties have no effect:';

function fileOf(content: string | Buffer): string {
  const path = join(temporaryDirectory(), 'workload');
  writeFileSync(path, content);
  return path;
}

/** Writes each content to a file for `-P`. These options follow `args`, which are separated by spaces. */
function selectWith(args: string, ...contents: (string | Buffer)[]) {
  const files = contents.flatMap((content) => ['-P', fileOf(content)]);
  return select('ycsb', ...args.split(' ').filter(Boolean), ...files);
}

function assertHas(values: Values | undefined, expected: Values): void {
  assert.equal(values, { ...values, ...expected });
}

async function assertRejects(selection: Promise<unknown>, message: string | RegExp): Promise<void> {
  const error = await thrownBy(() => selection);
  assert.instance(error, UsageError);
  assert.match((error as Error).message, message);
}

test("has the defaults of YCSB's source with a file, and runs workload A without one", async () => {
  const { points, remarks } = await selectWith('', '');
  assert.equal(remarks, []);
  assert.is(points[0].knobs.mix, 'custom');
  assert.equal(points[0].properties, {
    recordcount: 10_000,
    fieldcount: 10,
    fieldlength: 100,
    readproportion: 0.95,
    updateproportion: 0.05,
    scanproportion: 0,
    insertproportion: 0,
    readmodifywriteproportion: 0,
    maxscanlength: 1000,
    requestdistribution: 'uniform',
    hotspotdatafraction: 0.2,
    hotspotopnfraction: 0.8,
    threadcount: 1,
    target: 0,
  });
  const [plain] = (await selectWith('--seconds 1')).points;
  assertHas(plain.properties, {
    readproportion: 0.5,
    updateproportion: 0.5,
    requestdistribution: 'zipfian',
  });
});

const TEXT = [
  'recordcount = 77 ',
  '# fieldcount=1, café',
  '! fieldlength=1',
  'fieldcount: 3',
  '\tfieldlength 2\\',
  '    5',
  'readproportion=9',
  'readproportion=5e-1',
  'updateproportion=.25f',
  'requestdistribution=hots\\u0070ot',
  'hotspotopnfraction=1.',
  'readallfields=TRUE',
].join('\n');

for (const [form, content] of Object.entries({
  'UTF-8': TEXT,
  'a BOM and CRLF': `\ufeff${TEXT.replaceAll('\n', '\r\n')}\r\n`,
  CR: TEXT.replaceAll('\n', '\r'),
  'Latin-1': Buffer.from(TEXT, 'latin1'),
  'UTF-16LE': Buffer.from(`\ufeff${TEXT}`, 'utf16le'),
  'UTF-16BE': Buffer.from(`\ufeff${TEXT}`, 'utf16le').swap16(),
})) {
  test(`reads Java's syntax in a file with ${form}`, async () => {
    const { points, remarks } = await selectWith('', content);
    assert.equal(remarks, []);
    assertHas(points[0].properties, {
      recordcount: 77,
      fieldcount: 3,
      fieldlength: 25,
      readproportion: 0.5,
      updateproportion: 0.25,
      requestdistribution: 'hotspot',
      hotspotopnfraction: 1,
    });
  });
}

test('prefers a flag to -p, -p to the files, and a later file to an earlier file', async () => {
  const { points, remarks } = await selectWith(
    '--records 10000,40 -p recordcount=3 -p fieldcount=9 -p fieldcount=3',
    'recordcount=1\nfieldcount=bad\nfieldlength=1\nreadproportion=1',
    'recordcount=2\nfieldlength=2',
  );
  assert.equal(
    points.map(({ properties }) => properties?.recordcount),
    [10_000, 40],
  );
  assertHas(points[0].properties, { fieldcount: 3, fieldlength: 2, readproportion: 1 });
  assert.equal(remarks, [`${NO_EFFECT} recordcount (overridden by --records)`]);
  const partial = await selectWith('--records 20 -p insertcount=5');
  assert.equal(partial.remarks, [`${NO_EFFECT} insertcount (overridden by --records)`]);
});

test('takes the clients and the rate from threadcount and target, unless flags set them', async () => {
  const loadOf = async (args: string) =>
    (await selectWith(args, 'threadcount=3\ntarget=500')).points.map(({ knobs, rate }) => [
      knobs.clients,
      rate,
    ]);
  assert.equal(await loadOf(''), [[3, 500]]);
  assert.equal(await loadOf('-p target=0'), [[3, undefined]]);
  assert.equal(await loadOf('--clients 1 --rate 7,8 -p threadcount=999'), [
    [1, 7],
    [1, 8],
  ]);
});

test('lets --mix override the operations and the distribution, but not the records', async () => {
  const file = 'fieldcount=2\ninsertproportion=3';
  const { points, remarks } = await selectWith('--mix c', file);
  assertHas(points[0].properties, { fieldcount: 2, readproportion: 1, insertproportion: 0 });
  assert.equal(remarks, [`${NO_EFFECT} insertproportion (overridden by --mix)`]);
  const both = await selectWith('--mix c,custom', file);
  assert.equal(
    both.points.map(({ properties }) => properties?.insertproportion),
    [0, 3],
  );
});

test('selects the same point with a file as with the letter of its workload', async () => {
  const file = `maxscanlength=100\nscanproportion=0.95\ninsertproportion=0.05
    readproportion=0\nupdateproportion=0\nrequestdistribution=zipfian`;
  assert.equal(await selectWith('--mix custom,e', file), await selectWith('--mix e'));
  const weighted = await selectWith('-p scanproportion=1.9 -p insertproportion=0.1', file);
  assert.equal(weighted, await selectWith('--mix e'));
});

test('names all properties without an effect in one line', async () => {
  const file = `operationcount=5\nmaxexecutiontime=9\nredis.host=x\nminfieldlength=2\nrecordCount=4
    constructor=1\nhotspotopnfraction=0.1\nscanlengthdistribution=zipfian\ninsertorder=hashed
    workload=com.yahoo.ycsb.workloads.CoreWorkload\ninsertcount=10000`;
  assert.equal((await selectWith('', file)).remarks, [
    `${NO_EFFECT} operationcount, maxexecutiontime, redis.host, minfieldlength, ` +
      'recordCount (did you mean recordcount?), constructor, hotspotopnfraction, scanlengthdistribution',
  ]);
});

for (const assignment of [
  'workload=site.ycsb.workloads.TimeSeriesWorkload',
  'requestdistribution=exponential',
  'requestdistribution=sequential',
  'fieldlengthdistribution=zipfian',
  'scanlengthdistribution=zipfian',
  'minscanlength=5',
  'readallfields=false',
  'writeallfields=true',
  'dataintegrity=true',
  'dotransactions=false',
  'insertorder=ordered',
  'insertstart=5',
  'insertcount=5',
  'zeropadding=30',
  'fieldnameprefix=f',
  'recordcount=0',
  'recordcount=1000000',
  'fieldcount=1.5',
  'fieldlength=200000',
  'maxscanlength=0',
  'threadcount=65',
  'readproportion=-1',
  'readproportion=0,5',
  'readproportion=',
  'hotspotopnfraction=80',
  'hotspotdatafraction=0',
  'hotspotdatafraction=1',
]) {
  test(`rejects ${assignment} by name`, () =>
    assertRejects(
      selectWith(`-p ${assignment}`, 'scanproportion=1\nrequestdistribution=hotspot'),
      assignment,
    ));
}

test('rejects a mix without operations, a malformed -p, and a file that it cannot use', async () => {
  await assertRejects(
    selectWith('-p readproportion=0 -p updateproportion=0'),
    'at least one proportion',
  );
  await assertRejects(selectWith('-p workloada'), 'use -P for a file');
  await assertRejects(selectWith('-P no-such-file'), /^no-such-file cannot be read .*ENOENT/);
  await assertRejects(selectWith('', Buffer.from('PK\x03\x04\0\0')), 'it is not text');
  await assertRejects(selectWith('', 'a=\\uZZ'), /workload cannot be read as Java properties/);
  await assertRejects(selectWith('', '\n<!DOCTYPE html>'), 'it is HTML');
  await assertRejects(selectWith('', 'fieldcount=x'), /workload: fieldcount must be an integer/);
});

test('accepts a million records on disk or in two chains', async () => {
  const { points } = await selectWith('--records 1000000 --durability memory,later --units 2,4');
  assert.equal(
    points.map(({ knobs }) => `${knobs.durability} ${knobs.units}`),
    ['memory 4', 'later 2', 'later 4'],
  );
});

test('measures another store once, whatever the links, replicas and units', async () => {
  const labelsOf = async (args: string): Promise<string[]> => {
    const { points, remarks } = await selectWith(`--store tangolog,postMessage ${args}`);
    return [...points.map((point) => labelOf(point, varyingKnobs(points))), ...remarks];
  };
  const other = 'store=postMessage';
  assert.equal(await labelsOf('--link direct,mailbox'), [
    'store=tangolog link=direct',
    'store=tangolog link=mailbox',
    other,
  ]);
  assert.equal(await labelsOf('--link mailbox --units 3 --replicas 1,2,3'), [
    'store=tangolog replicas=1',
    'store=tangolog replicas=3',
    other,
    'Left out: units must be a multiple of replicas: units=3, replicas=2; ' +
      'use --chains, which sets units to chains × replicas',
  ]);
  assert.equal(await labelsOf('--chains 1,2 --replicas 3'), [
    'store=tangolog chains=1',
    'store=tangolog chains=2',
    other,
  ]);
});

test.run();
