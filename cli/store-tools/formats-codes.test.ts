/** Fails when an operation, a field or a kind of record is added without being assigned to a format. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import * as library from '../../index.ts';
import { BASE_FIELDS, FORMAT as ETCD_FORMAT } from '../../runtime/cluster/etcd/log-keys.ts';
import { SURVIVORS_FIELDS } from '../../runtime/cluster/gateway.ts';
import { INDEX_FIELDS, SECTION_FIELDS } from '../../runtime/objects/base/checkpoint-index.ts';
import { DIRECTORY_FIELDS } from '../../runtime/objects/base/directory-operations.ts';
import { isTable, StateReader } from '../../runtime/objects/base/object-state.ts';
import { type ObjectType, typeNameOf } from '../../runtime/objects/base/object-type.ts';
import {
  VERSION_UPDATE_BYTES,
  VERSION_UPDATE_TAG,
} from '../../runtime/objects/base/object-version.ts';
import { decodeRecord, OtherMark, RECORD_VERSION } from '../../runtime/objects/records/record.ts';
import { decodeValue } from '../../runtime/objects/values/value-codec.ts';
import { BYTE_CLASSES, SHORT_ARRAY } from '../../runtime/objects/values/value-format.ts';
import { Absent, EARLIER } from '../../runtime/store/format/batch.ts';
import { FORMAT } from '../../runtime/store/format/store-shape.ts';
import { EntryKind } from '../../shared-memory/entry-layout.ts';
import { ThreadFlag } from '../../tango-objects/jobs/state/job-operation.ts';
import {
  COMMON_LENGTH,
  EXTRAS_LENGTH_MAX,
  JOB_LENGTH_MAX,
  QUEUE_LENGTH,
  TIMING_LENGTH_MAX,
} from '../../tango-objects/jobs/state/job-state.ts';
import { SAVED_LEDGER_LENGTH } from '../../tango-objects/ledgers/tango-ledgers.ts';
import { RELEASED_FIELDS, SAVED_REQUEST_LENGTH } from '../../tango-objects/lock/lock-queues.ts';
import { RANGE_FIELDS } from '../../tango-objects/map/map-operation.ts';
import { MAP_ENTRY_LENGTH } from '../../tango-objects/map/map-view.ts';
import { LOG_MAP_ENTRY_LENGTH } from '../../tango-objects/map/tango-log-map.ts';
import { NODE_FIELDS } from '../../tango-objects/namespace/node-tree.ts';
import { PROGRESS_FIELDS } from '../../tango-objects/upgrades/upgrade.ts';
import { FORMAT_CODES } from './testing/format-codes.ts';

const DECISION =
  'The stored data has changed, and earlier versions would not understand it. Formats 1 to 4 ' +
  'are released, so these rows belong to a later format in testing/format-codes.ts ' +
  '(docs/reference/format.md#changing-the-format). Removed rows must stay readable.';
const CODES = Array.from({ length: 128 }, (_, code) => code);
/** Operations are probed up to this length. */
const LENGTH_MAX = 24;

const codes = suite('formats and their codes');

// Probing creates thousands of errors, and capturing their stacks would dominate the run time.
const { stackTraceLimit } = Error;
codes.before(() => {
  Error.stackTraceLimit = 0;
});
codes.after(() => {
  Error.stackTraceLimit = stackTraceLimit;
});

/**
 * Returns true if the reader recognizes its input. Any error other than ERR_UNSUPPORTED means that it
 * started to interpret the input.
 */
function isKnown(read: () => unknown): boolean {
  try {
    return read() !== undefined;
  } catch (error) {
    return (error as library.TangoError).code !== 'ERR_UNSUPPORTED';
  }
}

/** Discovers a type's operations by calling its feed describer with every code and length. */
function operationsOf(type: ObjectType<unknown>): string[] {
  const describe = type.parts ?? type.describe;
  assert.ok(describe, `${type.name} must describe its operations, and reject unknown ones`);
  const lengthOf = (code: number): number | string | undefined => {
    for (let length = LENGTH_MAX; length > 0; length--) {
      // Some fields must be lists, and others must be numbers.
      const operations = [[], 1].map((field) => [code, ...new Array(length - 1).fill(field)]);
      if (operations.some((operation) => isKnown(() => describe(operation))))
        return length === LENGTH_MAX ? 'any' : length;
    }
    return undefined;
  };
  const name = typeNameOf(type);
  // A register's operations begin with a value instead of a code.
  const rows = lengthOf(-1) === undefined ? CODES : [-1];
  return rows.flatMap((code) => {
    const length = lengthOf(code);
    return length === undefined ? [] : `${name} operation ${code < 0 ? 'any' : code}: ${length}`;
  });
}

function typeRows(exported: readonly unknown[]): string[] {
  const classes = exported.filter(
    (one): one is ObjectType<unknown> => typeof one === 'function' && 'typeName' in one,
  );
  const types = classes.map((type) => type.keeper ?? type);
  // All kinds of map share their operations.
  const byReader = new Map<unknown, ObjectType<unknown>>();
  for (const type of [library.TangoMap as ObjectType<unknown>, ...types]) {
    if (!byReader.has(type.parts ?? type.describe)) byReader.set(type.parts ?? type.describe, type);
  }
  const names = types.map((type) => `type ${typeNameOf(type)}`);
  return [...names, ...[...byReader.values()].flatMap(operationsOf)];
}

function knownBytes(read: (bytes: Uint8Array) => unknown, bytes = CODES): number[] {
  return bytes.filter((byte) => isKnown(() => [read(Uint8Array.of(byte))]));
}

function otherRows(): string[] {
  const lists: Record<string, readonly unknown[]> = {
    'store record kinds': [...Object.values(Absent), EARLIER],
    'entry kinds': Object.values(EntryKind),
    'record version': [RECORD_VERSION],
    'record kinds': knownBytes((bytes) => decodeRecord(bytes, 0)),
    'marks without a checkpoint': Object.values(OtherMark),
    'checkpoint index fields': INDEX_FIELDS,
    'checkpoint section fields': SECTION_FIELDS,
    'state tags': knownBytes(
      (bytes) => isTable(bytes) || [...new StateReader().read(Buffer.concat([bytes], 9))],
    ),
    'version update tag and length': [VERSION_UPDATE_TAG, VERSION_UPDATE_BYTES],
    'value tags': knownBytes((bytes) => decodeValue(bytes), CODES.slice(1, SHORT_ARRAY)),
    'classes of bytes': [BYTE_CLASSES.length],
    'range fields': RANGE_FIELDS,
    'map state length': [MAP_ENTRY_LENGTH],
    'log-map state length': [LOG_MAP_ENTRY_LENGTH],
    'ledgers state length': [SAVED_LEDGER_LENGTH],
    'jobs state lengths': [JOB_LENGTH_MAX, COMMON_LENGTH, EXTRAS_LENGTH_MAX, QUEUE_LENGTH],
    'jobs timing length': [TIMING_LENGTH_MAX],
    'jobs thread flags': Object.values(ThreadFlag),
    'locks state length': [SAVED_REQUEST_LENGTH],
    'locks state fields': RELEASED_FIELDS,
    'namespace state fields': NODE_FIELDS,
    'upgrades state fields': PROGRESS_FIELDS,
    'etcd begin fields': BASE_FIELDS,
    'etcd live fields': SURVIVORS_FIELDS,
  };
  for (const [what, fields] of Object.entries(DIRECTORY_FIELDS)) {
    lists[`directory ${what} fields`] = fields;
  }
  return Object.entries(lists).map(([what, list]) => `${what}: ${list.join(' ')}`);
}

/**
 * Returns the rows found only in the code, prefixed with `+`, and the rows found only in the formats,
 * prefixed with `-`.
 */
function differences(found: readonly string[]): string[] {
  const latest = new Map(FORMAT_CODES.flat().map((row) => [row.split(':')[0], row]));
  const decided = [...latest.values()];
  return [
    ...found.filter((row) => !decided.includes(row)).map((row) => `+ ${row}`),
    ...decided.filter((row) => !found.includes(row)).map((row) => `- ${row}`),
  ];
}

codes('every operation and kind of record belongs to a format', () => {
  const changes = differences([...typeRows(Object.values(library)), ...otherRows()]);
  assert.is(changes.length, 0, [DECISION, ...changes].join('\n'));
});

codes('new stores and clusters use the newest format', () => {
  assert.is(FORMAT, FORMAT_CODES.length);
  assert.is(ETCD_FORMAT, FORMAT_CODES.length);
});

codes('detects a new type, a new code and an additional field', () => {
  class Later extends library.TangoSet {
    static override describe(operation: unknown): library.SetChange {
      const [code, ...fields] = operation as unknown[];
      const isNew = fields.length <= 2 && (code === 1 || code === 7);
      return isNew ? { clear: true } : library.TangoSet.describe(operation);
    }
  }
  class Stack extends library.TangoQueue {
    static override readonly typeName = 'stack';
  }
  const added = differences(typeRows([Later, Stack])).filter((row) => row.startsWith('+'));
  assert.equal(
    added.filter((row) => !row.includes('stack operation')),
    ['+ type stack', '+ set operation 1: 3', '+ set operation 7: 3'],
  );
});

codes.run();
