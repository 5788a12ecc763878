/** Filters a suite: with `CASE=words`, only the tests whose names contain these words run. */
type Cases = (name: string, body: never) => void;

export function withCaseFilter<T extends Cases>(cases: T): T {
  const { CASE } = process.env;
  if (CASE === undefined) return cases;
  const some: Cases = (name, body) => {
    if (name.includes(CASE)) cases(name, body);
  };
  return Object.assign(some, cases);
}
