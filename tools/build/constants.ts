/**
 * Lets esbuild put numbers in the place of their names. In a joined file every constant is a variable, which
 * V8 has to load and to check, and its optimizer takes longer over that, too. esbuild replaces only the
 * constants of modules without imports, so those of each module move into such a one.
 */
import { runInThisContext } from 'node:vm';
import * as words from '../../shared-memory/words.ts';

const DECLARATION = /^(export )?const ([A-Z][A-Z\d_]*) = ([\w .+*/<>()-]+);$/gm;
const NAME = /(?<![\w.])[A-Za-z_][\w.]*/g;
const IMPORTED_WORDS = /^import \{(.*)\} from ['"].*\/words\.js['"];$/m;
const INFINITY = 'Number.POSITIVE_INFINITY';

export interface SplitModule {
  /** With as many lines as before, so that its source map stays right. */
  readonly rest: string;
  readonly constants: string;
}

/** `code`: a module as tsc writes it. `specifier`: by which its rest imports the constants. */
export function splitConstants(code: string, specifier: string): SplitModule {
  const values = new Map<string, string>([[INFINITY, 'Infinity']]);
  const imported = IMPORTED_WORDS.exec(code)?.[1]
    .split(',')
    .map((name) => name.trim());
  for (const [name, value] of Object.entries(words)) {
    if (typeof value === 'number' && imported?.includes(name)) values.set(name, `${value}`);
  }
  let constants = '';
  const rest = code.replace(DECLARATION, (line, exported, name: string, formula: string) => {
    if (formula.match(NAME)?.some((used) => !values.has(used))) return line;
    const numbers = formula.replace(NAME, (used) => `(${values.get(used)})`);
    const value: unknown = runInThisContext(numbers);
    if (!Object.is(value, Number(`${value}`))) return line;
    values.set(name, `${value}`);
    constants += `export const ${name} = ${value};\n`;
    return `import { ${name} } from '${specifier}';${exported ? ` export { ${name} };` : ''}`;
  });
  return { rest, constants };
}
