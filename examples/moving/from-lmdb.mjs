/**
 * Exports an lmdb environment: `node from-lmdb.mjs PATH [DATABASE…] > data.jsonl`. Fill in OPTIONS
 * first. See docs/guides/moving-lmdb.md.
 */
import { inspect } from 'node:util';
import { bufferToKeyValue, keyValueToBuffer, open } from 'lmdb';
import { end, leaveOut, write } from './lines.mjs';

const OPTIONS = { root: {} }; // by database, such as users: { encoding: 'json' }

// Keys are read as bytes: getRange() skips null and some buffers, and decodes other buffers wrongly.
function optionsOf(name, flags = 0) {
  // the database's LMDB flags
  const { keyEncoding, sharedStructuresKey: shared, ...others } = OPTIONS[name] ?? {};
  return {
    dupSort: (flags & 0x04) !== 0,
    useVersions: (flags & 0x100) !== 0,
    keyEncoding: flags & 0x08 || keyEncoding === 'uint32' ? 'uint32' : 'binary',
    sharedStructuresKey: shared && Buffer.from(keyValueToBuffer(shared)),
    ...others,
  };
}

function decodeKey(bytes) {
  try {
    const key = bufferToKeyValue(bytes);
    return ![key].flat().some((part) => typeof part === 'symbol') &&
      keyValueToBuffer(key).equals(bytes)
      ? key
      : bytes;
  } catch {
    return bytes;
  }
}

async function copy(object, database, keys, { keyEncoding } = OPTIONS[object] ?? {}) {
  const keyKinds = new Set();
  await write({ object, class: 'sorted-map' });
  for (const stored of keys) {
    const isBytes = Buffer.isBuffer(stored);
    if (isBytes && database.sharedStructuresKey?.equals(stored)) continue;
    const key = isBytes && keyEncoding !== 'binary' ? decodeKey(stored) : stored;
    keyKinds.add(Buffer.isBuffer(key));
    try {
      const value = database.dupSort ? [...database.getValues(stored)] : database.get(stored);
      await write({ object, class: 'sorted-map', key, value });
    } catch (error) {
      leaveOut(
        `${inspect(key)} of ${object}, which cannot be decoded with these OPTIONS: ${error.message}`,
      );
    }
  }
  if (keyKinds.size > 1 && !keyEncoding)
    leaveOut(`the types of the keys of ${object}: set its keyEncoding`);
  if (database.useVersions) leaveOut(`the versions of the entries of ${object}`);
}

const [path, ...names] = process.argv.slice(2);
const root = open({ path, readOnly: true, maxDbs: 1000, ...optionsOf('root') });
const databases = new Map();
const rootKeys = [];
for (const key of [...root.getKeys()]) {
  // openDB() ends the transaction of an iterator
  // The root database has a record of 48 bytes for each named database.
  const name = Buffer.isBuffer(key) && key.at(-1) === 0 && key.toString('utf8', 0, key.length - 1);
  const record = name && root.getBinary(key);
  const flags = record?.length === 48 ? record.readUInt16LE(4) : undefined;
  const database = flags !== undefined && root.openDB(name, optionsOf(name, flags));
  if (database) databases.set(name, database);
  else rootKeys.push(key);
}
let rootName = 'root';
while (databases.has(rootName)) rootName = `_${rootName}`;
if (rootKeys.length > 0) await copy(rootName, root, rootKeys, OPTIONS.root);
for (const name of names)
  if (!databases.has(name)) leaveOut(`${name}: there is no database ${name}`);
for (const [name, database] of databases) {
  if (names.length === 0 || names.includes(name)) await copy(name, database, database.getKeys());
  else leaveOut(`the database ${name}, which was not named`);
}
await end();
