/** The text format of Prometheus, version 0.0.4: labels, metric families, and merging the texts of logs. */

import { invalid, show } from '../../common/arguments.ts';
import { TangoError } from '../../common/tango-error.ts';

export type Labels = Readonly<Record<string, string>>;

export interface Sample {
  readonly labels: Labels;
  readonly value: number;
}

/** Prometheus reserves names that start with two underscores. */
const LABEL_NAME = /^(?!__)[a-zA-Z_]\w*$/;
/** Prometheus gives these labels a meaning in histograms and summaries. */
const RESERVED_LABELS = ['le', 'quantile'];
const COMMENT = /^# (?:HELP|TYPE) (\S+) /;
const SAMPLE = /^(([a-zA-Z_:][\w:]*)(?:\{.*\})?) \S+$/s;

/**
 * Validates labels and returns a copy that is sorted by name. Throws ERR_INVALID_ARGUMENT.
 *
 * @param taken The label names that the samples already use.
 */
export function checkLabels(labels: unknown, taken: readonly string[]): Labels {
  if (Object.prototype.toString.call(labels) !== '[object Object]') {
    throw invalid('labels', labels, "an object such as { log: 'orders' }");
  }
  const entries = Object.entries(labels as object).sort(([a], [b]) => (a < b ? -1 : 1));
  const reserved = [...taken, ...RESERVED_LABELS];
  for (const [name, value] of entries) {
    if (!LABEL_NAME.test(name)) {
      throw invalid(
        'label',
        name,
        'a name of letters, digits and _, not starting with a digit or __',
      );
    }
    if (reserved.includes(name))
      throw invalid('label', name, `a name other than ${reserved.join(', ')}`);
    // To Prometheus, an empty value is the same as no label.
    if (typeof value !== 'string' || value === '') {
      throw invalid(`labels.${name}`, value, 'a string that is not empty');
    }
  }
  return Object.fromEntries(entries);
}

/** Formats one metric. A name that ends in `_total` is a counter, and any other name is a gauge. */
export function familyText(name: string, help: string, samples: readonly Sample[]): string {
  const type = name.endsWith('_total') ? 'counter' : 'gauge';
  const lines = samples.map(({ labels, value }) => `${name}${labelsText(labels)} ${value}\n`);
  return `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n${lines.join('')}`;
}

function labelsText(labels: Labels): string {
  const escaped = (text: string): string => text.replace(/["\\]/g, '\\$&').replace(/\n/g, '\\n');
  const pairs = Object.entries(labels).map(([name, text]) => `${name}="${escaped(text)}"`);
  return pairs.length === 0 ? '' : `{${pairs.join(',')}}`;
}

/**
 * Combines the results of `tango.metrics()` for several logs into one Prometheus text, in which each metric
 * has one `HELP` line, one `TYPE` line and all its samples. Give each log its own `labels`.
 *
 * @throws `ERR_INVALID_ARGUMENT` if an argument is not a result of `metrics()`, or if two samples have the
 *   same name and labels.
 * @example
 * ```js
 * import { mergeMetrics, open } from 'tangolog';
 *
 * const [orders, users] = [await open(), await open()];
 * const text = mergeMetrics(
 *   orders.metrics({ labels: { log: 'orders' } }),
 *   users.metrics({ labels: { log: 'users' } }),
 * );
 * console.log(text.includes('tangolog_threads{log="users"}')); // true
 * await Promise.all([orders.close(), users.close()]);
 * ```
 */
export function mergeMetrics(...texts: readonly string[]): string {
  const families = new Map<string, Set<string>>();
  const series = new Set<string>();
  for (const text of texts) {
    if (typeof text !== 'string') throw invalid('text', text, 'a result of metrics()');
    for (const line of text.split('\n').filter((one) => one !== '')) {
      const [, key, sampleName] = SAMPLE.exec(line) ?? [];
      const name = sampleName ?? COMMENT.exec(line)?.[1];
      if (!name?.startsWith('tangolog_')) throw invalid('line', line, 'from a result of metrics()');
      if (series.has(key)) {
        const text = `a series occurs twice: series=${show(key)}; each log needs its own labels`;
        throw new TangoError('ERR_INVALID_ARGUMENT', text);
      }
      if (key !== undefined) series.add(key);
      families.getOrInsert(name, new Set()).add(`${line}\n`);
    }
  }
  return Array.from(families.values(), (lines) => [...lines].join('')).join('');
}
