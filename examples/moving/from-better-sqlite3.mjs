/**
 * Exports an SQLite database: `node from-better-sqlite3.mjs FILE > data.jsonl`.
 * See docs/guides/moving-better-sqlite3.md.
 */
import { isUtf8 } from 'node:buffer';
import { inspect } from 'node:util';
import { serialize } from 'node:v8';
import Database from 'better-sqlite3';
import { end, leaveOut, write } from './lines.mjs';

const db = new Database(process.argv[2], { readonly: true }).defaultSafeIntegers();
const numberIfSafe = (v) =>
  typeof v === 'bigint' && Number.isSafeInteger(Number(v)) ? Number(v) : v;
const quoted = (name) => `"${name.replaceAll('"', '""')}"`;

// Text that is not valid UTF-8 is read as a blob: as a string it would lose bytes.
const usesUtf8 = db.pragma('encoding', { simple: true }) === 'UTF-8';
db.function('bad_utf8', (bytes) => Number(usesUtf8 && !isUtf8(bytes)));
const lossless = (c) =>
  `iif(typeof(${c}) = 'text' AND bad_utf8(CAST(${c} AS BLOB)), CAST(${c} AS BLOB), ${c})`;

async function copy(object) {
  const columns = db.prepare('SELECT name, pk FROM pragma_table_xinfo(?) ORDER BY pk').all(object);
  const others = columns.filter(({ pk }) => !pk).map(({ name }) => name);
  const primary = columns.filter(({ pk }) => pk).map(({ name }) => name);
  const rowid = ['rowid', '_rowid_', 'oid'].find(
    (alias) => !others.some((name) => name.toLowerCase() === alias),
  );
  const keys = primary.length > 0 ? primary : [rowid];
  if (keys[0] === undefined) return leaveOut(`the table ${object}, whose columns hide its rowid`);
  const rows = db.prepare(
    `SELECT ${[...keys, ...others].map(quoted).map(lossless)} FROM ${quoted(object)}`,
  );
  const seenNullKeys = new Set(); // only keys that contain NULL can repeat
  await write({ object, class: 'sorted-map' });
  for (const row of rows.raw().iterate()) {
    const cells = row.map(numberIfSafe);
    const key = cells.splice(0, keys.length);
    const value = Object.fromEntries(others.map((name, i) => [name, cells[i]]));
    if (key.includes(null)) {
      const id = serialize(key).toString('hex');
      if (seenNullKeys.has(id)) {
        leaveOut(`a row of ${object} that repeats the key ${inspect(key)}: ${inspect(value)}`);
        continue;
      }
      seenNullKeys.add(id);
    }
    await write({ object, class: 'sorted-map', key: key.length > 1 ? key : key[0], value });
  }
}

db.exec('BEGIN'); // read from one snapshot
for (const { name, type } of db
  .prepare("SELECT name, type FROM pragma_table_list WHERE schema = 'main'")
  .all()) {
  if (type === 'virtual') leaveOut(`the virtual table ${name}`);
  if (type === 'table' && (!name.startsWith('sqlite_') || name === 'sqlite_sequence'))
    await copy(name);
  if (type === 'shadow' && name.endsWith('_content')) await copy(name);
}
await end();
