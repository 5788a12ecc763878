/** Tests what the first and last lines of an export reveal about a file that a user has edited. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { ExportMarks, headerLine, isMark, trailerLine } from './export-marks.ts';
import { formatLine, parseLine } from './json-lines.ts';

const marks = suite('export-marks');

const SIZES = { entryBytesMax: 4096, storageUnits: 2, replicas: 2, backpointers: 4 };
const FIRST = formatLine(headerLine({ ...SIZES, logBytes: 262_144, stored: {}, issued: 0 }));
const [A, B, C] = ['a', 'b', 'c'].map((value) => formatLine({ object: 'm', class: 'list', value }));
const LAST = formatLine(trailerLine(3));

function notesOf(lines: readonly string[]): readonly string[] {
  const found = new ExportMarks();
  let count = 0;
  for (const fields of lines.map(parseLine)) {
    if (isMark(fields)) found.read(fields);
    else count++;
  }
  return [...found.losses(count), ...(found.hasOldFormat ? [ENDLESS] : [])];
}

const ENDLESS = 'a missing end cannot be detected';

for (const [what, lines, notes] of [
  ['unchanged', [FIRST, A, B, C, LAST], []],
  ['from an earlier version', ['{"tangolog":1,"logBytes":262144}', A], [ENDLESS]],
  ['filtered', [A, C], []],
  ['without its first line', [A, B, C, LAST], []],
  ['without a line', [FIRST, A, C, LAST], ["the file has only 2 of the export's 3 lines"]],
  ['with a line after its end', [FIRST, A, B, C, LAST, A], []],
  ['concatenated', [FIRST, A, B, C, LAST, FIRST, A, formatLine(trailerLine(1))], []],
  ['sorted', [FIRST, A, B, C, LAST].sort(), []],
] as const) {
  marks(`finds the losses of an export: ${what}`, () => assert.equal(notesOf(lines), notes));
}

const CUT = 'the end of the export is missing: the file is truncated, or the export did not finish';

marks('finds a missing last line', () => {
  for (const lines of [[FIRST], [FIRST, A, B], [FIRST, A, B, C, LAST, FIRST, A]])
    assert.equal(notesOf(lines), [CUT]);
});

marks('rejects an invalid first or last line', () => {
  for (const [line, message] of [
    ['{"tangolog":3}', 'the export was written by a later version of tangolog: tangolog=3'],
    ['{"tangolog":"2"}', '"tangolog" must be an integer'],
    ['{"tangolog":2,"log":1}', 'unknown field "log": the known fields are logBytes'],
    ['{"tangolog":2,"end":true}', '"lines" is missing'],
  ]) {
    assert.throws(
      () => notesOf([line]),
      (error: Error) => error.message.startsWith(message),
    );
  }
});

marks.run();
