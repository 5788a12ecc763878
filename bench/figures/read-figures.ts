/**
 * Reads what docs/reference/figures.md asks to measure. An HTML comment specifies the table below it:
 *
 *   <!-- table lmdb, SQLite=better-sqlite3     the peers, as heading=name; the name `limit` is the limit
 *   object-get keys=[1000]; repeats=2          an experiment, with JSON values that replace its defaults
 *   | `map.get` | get [keys=1000]              a row: a unique label, and the result's name and parameters
 *   | ratio | get [keys=1] ÷ get [keys=9]      a row with the ratio of two results
 *   -->
 *
 * A quick run ignores the values after the semicolon. An experiment runs once, even for several tables.
 */
import type { ParameterValue } from '../harness/experiment.ts';

/** Matches a comment and the table below it, if there is one. */
export const TABLE = /(<!-- table(.*)\n([^>]*)\n-->\n)(?:\n(?:\|.*\n)+)?/g;

export type FigureRow = ReturnType<typeof rowsOf>[number];

/** Parses the lines of a comment. */
export function rowsOf(lines: string) {
  return lines.split(/\n(?!\|)/).flatMap((group) => {
    const [head, ...rows] = group.split('\n');
    return rows.map((row) => {
      const [, label, selectors] = row.split('|').map((cell) => cell.trim());
      return { experiment: head.split(/[ ;]/)[0], head, label, selectors: selectors.split(' ÷ ') };
    });
  });
}

/** Returns the parameters of each experiment. The parameter `only` lists the selectors of its rows. */
export function plansOf(page: string, isQuick: boolean) {
  const plans = new Map<string, Record<string, ParameterValue> & { only: string[] }>();
  for (const row of [...page.matchAll(TABLE)].flatMap((table) => rowsOf(table[3]))) {
    const plan = plans.get(row.experiment) ?? { only: [] };
    const settings = isQuick ? row.head.split(';')[0] : row.head;
    for (const [, name, value] of settings.matchAll(/(\w+)=([^ ;]+)/g))
      plan[name] = JSON.parse(value);
    plans.set(row.experiment, { ...plan, only: [...plan.only, ...row.selectors] });
  }
  return plans;
}
