/**
 * Writes the JSON lines that `tangolog import` reads, for the scripts in this folder. It preserves
 * the values that JSON would lose, and writes an end marker, so that incomplete output is rejected.
 */
import { once } from 'node:events';
import { inspect } from 'node:util';

let lines = 0;
console.log('{"tangolog":2}');

export function leaveOut(what) {
  console.error(`left out: ${what}`);
  process.exitCode = 1;
}

export async function write(line) {
  let text;
  try {
    text = JSON.stringify(json(line));
  } catch (error) {
    return leaveOut(`${inspect(line.key ?? line.path)} of ${line.object}: ${error.message}`);
  }
  lines++;
  if (!process.stdout.write(`${text}\n`)) await once(process.stdout, 'drain');
}

export function end() {
  return write({ tangolog: 2, end: true, lines });
}

function json(value) {
  if (value === undefined) return { $undefined: true };
  if (typeof value === 'bigint') return { $bigint: String(value) };
  if (Object.is(value, -0)) return { $number: '-0' };
  if (typeof value === 'number' && !Number.isFinite(value)) return { $number: String(value) };
  if (value === null || ['string', 'number', 'boolean'].includes(typeof value)) return value;
  if (Array.isArray(value))
    return Array.from(value, (item, i) => (i in value ? json(item) : { $hole: 1 }));
  if (value instanceof ArrayBuffer) return { $ArrayBuffer: Buffer.from(value).toString('base64') };
  if (ArrayBuffer.isView(value)) {
    const bytes = Buffer.from(value.buffer, value.byteOffset, value.byteLength);
    return { [`$${value.constructor.name}`]: bytes.toString('base64') };
  }
  if (value instanceof Date) return { $Date: value.toJSON() };
  if (value instanceof RegExp) return { $RegExp: [value.source, value.flags] };
  if (value instanceof Map) return { $Map: json([...value]) };
  if (value instanceof Set) return { $Set: json([...value]) };
  if (![Object.prototype, null].includes(Object.getPrototypeOf(value))) {
    throw new TypeError(`tangolog cannot store an instance of ${value.constructor?.name}`);
  }
  const escaped = (name) => (name.startsWith('$') ? `$${name}` : name);
  return Object.fromEntries(
    Object.entries(value).map(([name, part]) => [escaped(name), json(part)]),
  );
}
