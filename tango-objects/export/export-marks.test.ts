/** What the first and the last line of an export tell about files that people have changed. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { ExportMarks, firstLine, isMark, lastLine } from './export-marks.ts';
import { fieldsOf, lineOf } from './json-lines.ts';

const marks = suite('export-marks');

const SIZES = { entryBytesMax: 4096, storageUnits: 2, replicas: 2, backpointers: 4 };
const FIRST = lineOf(firstLine({ ...SIZES, logBytes: 262_144 }));
const [A, B, C] = ['a', 'b', 'c'].map((value) => lineOf({ object: 'm', class: 'list', value }));
const LAST = lineOf(lastLine(3));

function notesOf(lines: readonly string[], isPartial = false): readonly string[] {
  const found = new ExportMarks();
  let count = 0;
  for (const fields of lines.map(fieldsOf)) {
    if (isMark(fields)) found.take(fields);
    else count++;
  }
  return found.check(count, isPartial);
}

const ENDLESS = 'an earlier version made this export: it does not tell whether its end is missing';

for (const [what, lines, notes] of [
  ['as it is', [FIRST, A, B, C, LAST], []],
  ['of an earlier version', ['{"tangolog":1,"logBytes":262144}', A], [ENDLESS]],
  ['lines that a filter has let through', [A, C], []],
  ['without its first line', [A, B, C, LAST], []],
  ['without a line', [FIRST, A, C, LAST], ['of 3 lines of the export, 2 are here']],
  ['with a line after its end', [FIRST, A, B, C, LAST, A], []],
  ['several', [FIRST, A, B, C, LAST, FIRST, A, lineOf(lastLine(1))], []],
  ['sorted', [FIRST, A, B, C, LAST].sort(), []],
] as const) {
  marks(`an export is taken: ${what}`, () => assert.equal(notesOf(lines), notes));
}

const CUT = 'the end of the export is missing: it was cut, or not completed';

marks('an export without its end is taken only on demand', () => {
  for (const lines of [[FIRST], [FIRST, A, B], [FIRST, A, B, C, LAST, FIRST, A]]) {
    assert.throws(() => notesOf(lines), `${CUT}; --partial imports what is there`);
    assert.is(notesOf(lines, true)[0], CUT);
  }
});

marks('a wrong mark is refused', () => {
  for (const [line, message] of [
    ['{"tangolog":3}', 'a later version of tangolog has written these lines: tangolog=3'],
    ['{"tangolog":"2"}', '"tangolog" must be a number'],
    ['{"tangolog":2,"log":1}', 'this line has no "log": it has logBytes'],
    ['{"tangolog":2,"end":true}', '"lines" is missing'],
  ]) {
    assert.throws(
      () => notesOf([line]),
      (error: Error) => error.message.startsWith(message),
    );
  }
});

marks.run();
