/**
 * The subset of the Protocol Buffers encoding that etcd needs: varints, bytes, strings and nested messages.
 * A message type is described by an object of fields:
 *
 *     const POINT = { x: int(1), y: int(2) };
 *     decode(POINT, encode(POINT, { x: 7 })); // { x: 7, y: 0 }
 */

/**
 * Describes one field. `Read` is the type that decode() returns, and `Given` the type that encode()
 * accepts.
 */
export interface Field<Read, Given = Read> {
  readonly number: number;
  readonly kind: 'int' | 'bool' | 'text' | 'bytes' | 'message';
  readonly isRepeated?: true;
  readonly of?: Fields | undefined;
  /** Exists only for type inference, and is never set. */
  readonly types?: [Read, Given];
}

// biome-ignore lint/suspicious/noExplicitAny: a field of any type, in both directions
export type Fields = Readonly<Record<string, Field<any, any>>>;

export type Message<F extends Fields> = {
  readonly [K in keyof F]: F[K] extends Field<infer Read, infer _> ? Read : never;
};

export type MessageGiven<F extends Fields> = {
  readonly [K in keyof F]?: F[K] extends Field<infer _, infer Given> ? Given | undefined : never;
};

/**
 * A non-negative 64-bit integer, represented as a number. Do not declare fields that hold ids which etcd has
 * chosen at random, because they would lose precision.
 */
export function int(number: number): Field<number> {
  return { number, kind: 'int' };
}

export function bool(number: number): Field<boolean> {
  return { number, kind: 'bool' };
}

export function text(number: number): Field<string> {
  return { number, kind: 'text' };
}

/**
 * Keeps the generic form of Uint8Array out of the generated declarations, because TypeScript before 5.7
 * rejects that type.
 */
export interface Bytes extends Uint8Array {}

/** A field of bytes. The decoded value is a view on the input, not a copy. */
export function bytes(number: number): Field<Bytes> {
  return { number, kind: 'bytes' };
}

export function message<F extends Fields>(
  number: number,
  of: F,
): Field<Message<F> | undefined, MessageGiven<F>> {
  return { number, kind: 'message', of };
}

export function messages<F extends Fields>(
  number: number,
  of: F,
): Field<readonly Message<F>[], readonly MessageGiven<F>[]> {
  return { number, kind: 'message', isRepeated: true, of };
}

/** The wire types of integers, and of fields that are prefixed with their length. */
const VARINT = 0;
const DELIMITED = 2;
/** The sizes in bytes of the fixed-width wire types. */
const FIXED: Readonly<Record<number, number>> = { 1: 8, 5: 4 };
const EMPTY = new Uint8Array(0);

export function encode<F extends Fields>(fields: F, given: MessageGiven<F>): Buffer {
  return Buffer.concat(partsOf(fields, given));
}

/**
 * Encodes the fields that are defined. Zeros are encoded too, because a zero may select a member of a
 * oneof.
 */
function partsOf(fields: Fields, given: Readonly<Record<string, unknown>>): Uint8Array[] {
  const parts: Uint8Array[] = [];
  for (const [name, field] of Object.entries(fields)) {
    const value = given[name];
    if (value === undefined) continue;
    for (const element of field.isRepeated ? (value as unknown[]) : [value]) {
      if (field.kind === 'int' || field.kind === 'bool') {
        parts.push(varint(field.number * 8 + VARINT), varint(Number(element)));
        continue;
      }
      const inner = partsOfDelimited(field, element);
      const length = inner.reduce((sum, part) => sum + part.length, 0);
      parts.push(varint(field.number * 8 + DELIMITED), varint(length), ...inner);
    }
  }
  return parts;
}

function partsOfDelimited(field: Field<unknown>, value: unknown): Uint8Array[] {
  if (field.kind === 'text') return [Buffer.from(value as string)];
  if (field.kind === 'bytes') return [value as Uint8Array];
  return partsOf(field.of!, value as Record<string, unknown>);
}

function varint(value: number): Uint8Array {
  const out: number[] = [];
  for (; value >= 0x80; value = Math.floor(value / 0x80)) out.push((value % 0x80) | 0x80);
  out.push(value);
  return Uint8Array.from(out);
}

const ABSENT = { int: 0, bool: false, text: '', bytes: EMPTY, message: undefined } as const;

/**
 * Decodes a message. An absent field is 0, false or empty, or undefined if it is a nested message. Unknown
 * fields are skipped.
 */
export function decode<F extends Fields>(fields: F, from: Buffer): Message<F> {
  const found: Record<string, unknown> = {};
  const byNumber = new Map<number, [string, Field<unknown>]>();
  for (const [name, field] of Object.entries(fields)) {
    found[name] = field.isRepeated ? [] : ABSENT[field.kind];
    byNumber.set(field.number, [name, field]);
  }
  let at = 0;
  const readVarint = (): number => {
    for (let value = 0, scale = 1; at < from.length; scale *= 0x80) {
      value += (from[at] & 0x7f) * scale;
      if (from[at++] < 0x80) return value;
    }
    throw new RangeError('a message ends within a number');
  };
  const readBytes = (wire: number): Buffer => {
    const length = wire === DELIMITED ? readVarint() : FIXED[wire];
    if (length === undefined) {
      throw new RangeError(`a message has a field of an unknown wire type: type=${wire}`);
    }
    if (at + length > from.length) throw new RangeError('a message ends within a field');
    return from.subarray(at, (at += length));
  };
  while (at < from.length) {
    const tag = readVarint();
    const raw = (tag & 7) === VARINT ? readVarint() : readBytes(tag & 7);
    const [name, field] = byNumber.get(tag >>> 3) ?? [];
    if (name === undefined || field === undefined) continue;
    const value = decoded(field, raw);
    if (field.isRepeated) (found[name] as unknown[]).push(value);
    else found[name] = value;
  }
  return found as Message<F>;
}

function decoded({ kind, of }: Field<unknown>, raw: number | Buffer): unknown {
  if (typeof raw === 'number') return kind === 'bool' ? raw !== 0 : raw;
  if (kind === 'text') return raw.toString();
  return kind === 'message' ? decode(of!, raw) : raw;
}
