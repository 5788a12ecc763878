/** Runs the readers of CSV and JSON without a store. The key is `id` unless the options replace it. */

import { deepStrictEqual } from 'node:assert';
import { Command } from 'commander';
import * as assert from 'uvu/assert';
import { errorOf } from '../../../shared-memory/testing/fixtures.ts';
import { readRecords } from '../records/read-records.ts';
import type { FieldType, InputRecord, RecordOptions } from '../records/record.ts';
import { recordFlagsOf, recordOptions } from '../records/record-flags.ts';

export type Options = Partial<RecordOptions> & { readonly file?: string };
export type Input = string | Buffer;

export const CHUNK_BYTES = 64 * 1024;

export async function* chunksOf(input: Input, size = CHUNK_BYTES): AsyncGenerator<Uint8Array> {
  const bytes = Buffer.from(input);
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

export async function read(source: AsyncIterable<Uint8Array>, { file, ...options }: Options = {}) {
  const records: InputRecord[] = [];
  const notes: string[] = [];
  const note = (text: string) => notes.push(text);
  for await (const batch of readRecords({ source, file }, { key: 'id', ...options }, note))
    records.push(...batch);
  return { records, notes, values: records.map(({ fields }) => fields) };
}

export async function assertValues(
  input: Input,
  expected: unknown[],
  options?: Options,
): Promise<void> {
  for (const size of [1, CHUNK_BYTES])
    deepStrictEqual((await read(chunksOf(input, size), options)).values, expected);
}

export async function assertRejected(
  input: Input,
  message: RegExp,
  options?: Options,
): Promise<void> {
  for (const size of [1, CHUNK_BYTES]) {
    const error = await errorOf(() => read(chunksOf(input, size), options));
    assert.match(error.message, message, `${error.message} must match ${message}`);
    assert.is(error.code, 'ERR_INVALID_ARGUMENT');
  }
}

/**
 * Asserts that the import stops, that its message names each answer, and that each answer gives its records.
 * @param answers The expected values, by the flags as a user would copy them from the message.
 */
export async function assertDoubt(
  input: Input,
  line: number | undefined,
  answers: Readonly<Record<string, unknown[]>>,
  flags = '--key id',
): Promise<void> {
  await assertRejected(input, line ? new RegExp(`^line ${line}: `) : /^(?!line)/, optionsOf(flags));
  const { message } = await errorOf(() => read(chunksOf(input), optionsOf(flags)));
  for (const [answer, values] of Object.entries(answers)) {
    assert.match(
      message,
      new RegExp(`${RegExp.escape(answer)}(?:[;,]? |$)`),
      `${answer}: ${message}`,
    );
    await assertValues(input, values, optionsOf(`${flags} ${answer}`));
  }
}

/** Parses flags whose values have no spaces. */
export function optionsOf(flags: string): Options {
  const command = new Command().exitOverride();
  for (const option of recordOptions()) command.addOption(option);
  const words = flags.replaceAll("'", '').split(' ').filter(Boolean);
  return {
    key: undefined,
    ...recordFlagsOf(command.parse(['--map', 'm', ...words], { from: 'user' })),
  };
}

/** Returns the records of rows without quotes, in the form that the import should store. */
export function recordsOf(header: string, rows: readonly string[]): unknown[] {
  const names = header.split(',');
  return rows.map((row) => Object.fromEntries(row.split(',').map((cell, i) => [names[i], cell])));
}

export const typed = (type: FieldType, field = 'v'): Options => ({
  type: new Map([[field, type]]),
});
