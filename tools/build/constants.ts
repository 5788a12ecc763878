/**
 * Lets esbuild inline numeric constants. In a bundle, every constant is a variable that V8 has to load and
 * check, which also slows its optimizer. esbuild inlines only constants from modules without imports, so
 * each module's numeric constants are moved into a generated module of their own, which join.ts supplies.
 */
import { runInThisContext } from 'node:vm';
import * as words from '../../shared-memory/words.ts';

/** A top-level, one-line constant with an upper-case name, whose value may be an arithmetic formula. */
const DECLARATION = /^(export )?const ([A-Z][A-Z\d_]*) = ([\w .+*/<>()-]+);$/gm;
/** An identifier in a formula, including any member access. */
const NAME = /(?<![\w.])[A-Za-z_][\w.]*/g;
/** The import from shared-memory/words.ts, the only other module whose constants a formula may use. */
const IMPORTED_WORDS = /^import \{(.*)\} from ['"].*\/words\.js['"];$/m;
const INFINITY = 'Number.POSITIVE_INFINITY';

export interface SplitModule {
  /**
   * The module without its constants. It has the same number of lines, so that its source map stays valid.
   */
  readonly rest: string;
  /** The code of the generated module, which exports the constants. */
  readonly constants: string;
}

/**
 * Splits the numeric constants off a module. A constant stays in place if its formula uses a name whose value
 * is not known here, or if its value is not a number.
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
