/**
 * The notes that a client leaves about its operations, BEFORE each can take effect and after it has ended.
 * They are in files, so they outlive a terminated thread and a killed process. Each process appends to its
 * own file, and each note is a line.
 */
import { closeSync, fstatSync, openSync, readdirSync, readSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { deserialize, serialize } from 'node:v8';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';

/** Returns a function that writes a note. `folder` belongs to a `Notes`, possibly in another process. */
export function noteWriter<T>(folder: string): (note: T) => void {
  let file: number | undefined;
  return (note) => {
    file ??= openSync(join(folder, `${process.pid}`), 'a');
    writeSync(file, `${serialize(note).toString('base64')}\n`);
  };
}

export class Notes<T> {
  readonly folder = temporaryDirectory();
  readonly #offsets = new Map<string, number>();

  /** Returns the notes that were written since the last call. The notes of each process are in order. */
  read(): T[] {
    return readdirSync(this.folder).flatMap((name) => {
      const offset = this.#offsets.get(name) ?? 0;
      const file = openSync(join(this.folder, name), 'r');
      const bytes = Buffer.alloc(fstatSync(file).size - offset);
      readSync(file, bytes, 0, bytes.length, offset);
      closeSync(file);
      // An incomplete last line is still being written, or was cut short by a kill.
      const end = bytes.lastIndexOf('\n') + 1;
      this.#offsets.set(name, offset + end);
      const lines = bytes.toString('latin1', 0, end).split('\n').slice(0, -1);
      return lines.map((line): T => deserialize(Buffer.from(line, 'base64')));
    });
  }
}
