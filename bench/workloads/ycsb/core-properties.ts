/** The properties that define a YCSB workload, under their names in YCSB, and the core workloads A to F. */

export const DISTRIBUTIONS = ['uniform', 'zipfian', 'latest', 'hotspot'] as const;

/**
 * The defaults of YCSB's CoreWorkload.java and Client.java. YCSB's `workload_template` differs: it has
 * `zipfian`. YCSB has no usable default for `recordcount`.
 */
export const DEFAULTS = {
  recordcount: 10_000,
  fieldcount: 10,
  fieldlength: 100,
  readproportion: 0.95,
  updateproportion: 0.05,
  scanproportion: 0,
  insertproportion: 0,
  readmodifywriteproportion: 0,
  maxscanlength: 1000,
  requestdistribution: 'uniform' as (typeof DISTRIBUTIONS)[number],
  hotspotdatafraction: 0.2,
  hotspotopnfraction: 0.8,
  threadcount: 1,
  /** The target rate, or 0 for full speed. */
  target: 0,
};

export type CoreProperties = Readonly<typeof DEFAULTS>;

/** The property that weights each operation, by the operation's name in the results. */
export const PROPORTIONS = {
  read: 'readproportion',
  update: 'updateproportion',
  scan: 'scanproportion',
  insert: 'insertproportion',
  read_modify_write: 'readmodifywriteproportion',
} as const;

export type Operation = keyof typeof PROPORTIONS;

const EMPTY_MIX: Partial<CoreProperties> = {
  ...Object.fromEntries(Object.values(PROPORTIONS).map((name) => [name, 0])),
  requestdistribution: 'zipfian',
};

/** The properties that each value of `--mix` sets. `custom` must be last, because it matches any mix. */
export const MIXES: Readonly<Record<string, Partial<CoreProperties>>> = {
  a: { ...EMPTY_MIX, readproportion: 0.5, updateproportion: 0.5 },
  b: { ...EMPTY_MIX, readproportion: 0.95, updateproportion: 0.05 },
  c: { ...EMPTY_MIX, readproportion: 1 },
  d: { ...EMPTY_MIX, readproportion: 0.95, insertproportion: 0.05, requestdistribution: 'latest' },
  e: { ...EMPTY_MIX, scanproportion: 0.95, insertproportion: 0.05, maxscanlength: 100 },
  f: { ...EMPTY_MIX, readproportion: 0.5, readmodifywriteproportion: 0.5 },
  custom: {},
};

/** Returns the letter of the core workload that the properties describe, or `custom`. */
export function mixOf(properties: CoreProperties): string {
  const scaled: Record<string, unknown> = { ...properties };
  for (const { kind, share } of sharesOf(properties))
    scaled[PROPORTIONS[kind]] = Number(share.toPrecision(12));
  const isSet = ([name, value]: [string, unknown]) => scaled[name] === value;
  return Object.keys(MIXES).filter((mix) => Object.entries(MIXES[mix]).every(isSet))[0];
}

export interface Share {
  readonly kind: Operation;
  /** The fraction of all operations. */
  readonly share: number;
}

/** Returns the operations that occur. The proportions are weights, so they need not add up to 1. */
export function sharesOf(properties: CoreProperties): Share[] {
  const weightOf = (kind: Operation): number => properties[PROPORTIONS[kind]];
  const kinds = (Object.keys(PROPORTIONS) as Operation[]).filter((kind) => weightOf(kind) > 0);
  const total = kinds.reduce((sum, kind) => sum + weightOf(kind), 0);
  return kinds.map((kind) => ({ kind, share: weightOf(kind) / total }));
}

/** Returns the size of the hot set of the distribution `hotspot`. */
export function hotRecordsOf({ recordcount, hotspotdatafraction }: CoreProperties): number {
  return Math.floor(recordcount * hotspotdatafraction);
}
