/**
 * Lets esbuild inline numeric constants. In a bundle, every constant is a variable that V8 has to load and
 * check, which also slows its optimizer. esbuild inlines only constants from modules without imports, so
 * each module's constants are moved into such a module.
 */
import { runInThisContext } from 'node:vm';
import * as words from '../../shared-memory/words.ts';

const DECLARATION = /^(export )?const ([A-Z][A-Z\d_]*) = ([\w .+*/<>()-]+);$/gm;
const NAME = /(?<![\w.])[A-Za-z_][\w.]*/g;
const IMPORTED_WORDS = /^import \{(.*)\} from ['"].*\/words\.js['"];$/m;
const INFINITY = 'Number.POSITIVE_INFINITY';

export interface SplitModule {
  /**
   * The module without its constants. It has the same number of lines, so that its source map stays valid.
   */
  readonly rest: string;
  readonly constants: string;
}

/**
 * Splits the numeric constants off a module.
 *
 * @param code The module as emitted by tsc.
 * @param specifier The specifier from which the remaining code imports the constants.
 */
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
