/**
 * Checks a history of operations against the log's contract. Positions reveal the order and values are
 * unique, so the check needs no search, only sorting: O(n log n).
 */

/** 'play' is an entry delivered by playback. It may come from a cache, which trims do not affect. */
export type OperationKind = 'append' | 'read' | 'play' | 'trim' | 'trim prefix' | 'tail';

/**
 * The outcome of an operation, by kind:
 *   append        'ok' with the position · 'failed' (not in the log) · 'unknown'
 *   read, play    'value' · 'junk' · 'trimmed' · 'unwritten' · 'failed' (no information)
 *   trim, tail    'ok' · 'failed' (a trim may still have taken effect)
 */
export type OperationOutcome =
  'ok' | 'value' | 'junk' | 'trimmed' | 'unwritten' | 'failed' | 'unknown';

/** One operation of a history. A fill that returns the decided entry is recorded as a read. */
export interface LoggedOperation {
  readonly kind: OperationKind;
  readonly client: number;
  /** The time of the call. All clients share one logical clock, and all timestamps are distinct. */
  readonly call: number;
  /** The time of the return, or Infinity if the client died. */
  readonly return: number;
  /** The entry's position. For 'tail' it is the tail, and for 'trim prefix' the first retained position. */
  readonly position: number;
  /** The payload appended or read; unique for each append. */
  readonly value: string;
  readonly outcome: OperationOutcome;
}

/** The final content of a position. 'lost' means that it is unknown, because no replica is left. */
export type FinalState = 'unwritten' | 'junk' | 'trimmed' | 'lost' | { readonly value: string };

/**
 * The violations that the checker reports:
 *   a  two appends are acknowledged at one position
 *   b  an append is placed below one that returned before it began
 *   c  reads of one position disagree with each other or with the acknowledged append
 *   d  a value is read that was not yet appended, whose append failed, or that is at two positions
 *   e  a position that is known to be decided reads as unwritten
 *   f  a tail is at or below an acknowledged position
 *   g  a tail decreases
 *   h  at the end, a position below the tail is undecided or differs from what was observed there
 *   i  a trimmed position has a value again, or is trimmed without a trim. Junk counts as deleted from
 *      the start (protocol.md#write-once), so a trim above it may make it read as trimmed.
 */
export type Rule = 'a' | 'b' | 'c' | 'd' | 'e' | 'f' | 'g' | 'h' | 'i';

export interface Violation {
  readonly rule: Rule;
  readonly text: string;
}

/**
 * Returns all violations in a history.
 *
 * @param final The content of each position below the final tail, if the log could be inspected.
 */
export function checkLog(
  history: readonly LoggedOperation[],
  final?: readonly FinalState[],
): Violation[] {
  const violations: Violation[] = [];
  const report = (rule: Rule, text: string): void => {
    violations.push({ rule, text });
  };
  const appends = appendsByValue(history);
  const places = placesOf(history, report);
  checkOrder(history, places, report);
  checkReads(history, appends, places, report);
  checkTails(history, report);
  checkTrims(history, places, report);
  if (final !== undefined) checkFinal(final, appends, places, report);
  return violations;
}

type Report = (rule: Rule, text: string) => void;

/** The single known content of each position. */
type Places = ReadonlyMap<number, string>;

const JUNK = '(junk)';

function appendsByValue(history: readonly LoggedOperation[]): Map<string, LoggedOperation> {
  const appends = new Map<string, LoggedOperation>();
  for (const one of history) if (one.kind === 'append') appends.set(one.value, one);
  return appends;
}

/** Rules a and c: one content for each position. */
function placesOf(history: readonly LoggedOperation[], report: Report): Places {
  const places = new Map<number, string>();
  const acknowledged = new Map<number, string>();
  const note = (rule: Rule, position: number, content: string): void => {
    const before = places.get(position);
    if (before === undefined) places.set(position, content);
    else if (before !== content) {
      report(rule, `position ${position} is ${before} and ${content}`);
    }
  };
  for (const one of history) {
    if (one.kind !== 'append' || one.outcome !== 'ok') continue;
    const before = acknowledged.get(one.position);
    if (before !== undefined) report('a', `position ${one.position}: ${before} and ${one.value}`);
    acknowledged.set(one.position, one.value);
    places.set(one.position, one.value);
  }
  for (const one of history) {
    if (one.outcome === 'value') note('c', one.position, one.value);
    if (one.outcome === 'junk') note('c', one.position, JUNK);
  }
  return places;
}

/** Rule b: no append begins after an append at a higher position has returned. */
function checkOrder(history: readonly LoggedOperation[], places: Places, report: Report): void {
  const positionOf = new Map<string, number>();
  for (const [position, value] of places) positionOf.set(value, position);
  const placed: { position: number; append: LoggedOperation }[] = [];
  for (const append of history) {
    if (append.kind !== 'append') continue;
    const position = positionOf.get(append.value);
    if (position !== undefined) placed.push({ position, append });
  }
  placed.sort((a, b) => b.position - a.position);
  let earliest: (typeof placed)[number] | undefined;
  for (const one of placed) {
    if (earliest !== undefined && one.append.call > earliest.append.return) {
      const above = `${earliest.append.value} at ${earliest.position} had returned`;
      report('b', `${one.append.value} at ${one.position} began when ${above}`);
    }
    const returned = one.append.outcome === 'ok' ? one.append.return : Number.POSITIVE_INFINITY;
    if (earliest === undefined || returned < earliest.append.return) {
      if (one.append.outcome === 'ok') earliest = one;
    }
  }
}

/** Rule d: every value that was read comes from a valid append and is at one position. */
function checkReads(
  history: readonly LoggedOperation[],
  appends: ReadonlyMap<string, LoggedOperation>,
  places: Places,
  report: Report,
): void {
  const seenAt = new Map<string, number>();
  for (const [position, value] of places) {
    if (value === JUNK) continue;
    const before = seenAt.get(value);
    if (before !== undefined) report('d', `${value} is at ${before} and at ${position}`);
    seenAt.set(value, position);
  }
  for (const one of history) {
    if (one.outcome !== 'value') continue;
    const append = appends.get(one.value);
    if (append === undefined) report('d', `${one.value} at ${one.position} was never appended`);
    else if (append.call > one.return) report('d', `${one.value} was read before its append`);
    else if (append.outcome === 'failed') report('d', `${one.value} was read and had failed`);
  }
}

/** Rules e, f and g: the known tail never decreases. */
function checkTails(history: readonly LoggedOperation[], report: Report): void {
  const calls = [...history].sort((a, b) => a.call - b.call);
  const returns = history.filter((one) => one.return < Number.POSITIVE_INFINITY);
  returns.sort((a, b) => a.return - b.return);
  let next = 0;
  let acknowledged = -1;
  let decided = -1;
  let tail = 0;
  for (const one of calls) {
    for (; next < returns.length && returns[next].return < one.call; next++) {
      const { kind, outcome, position } = returns[next];
      if (kind === 'tail' && outcome === 'ok') tail = Math.max(tail, position);
      if (kind === 'append' && outcome === 'ok') acknowledged = Math.max(acknowledged, position);
      const isDecided = outcome === 'value' || outcome === 'junk' || outcome === 'trimmed';
      if ((kind === 'read' || kind === 'play') && isDecided) decided = Math.max(decided, position);
    }
    const { position } = one;
    if (one.kind === 'read' && one.outcome === 'unwritten') {
      const known = Math.max(acknowledged, decided, tail - 1);
      if (position <= known) report('e', `nothing at ${position}, below known ${known}`);
    }
    if (one.kind === 'tail' && one.outcome === 'ok') {
      if (position <= Math.max(acknowledged, decided)) {
        report('f', `tail ${position}, ${Math.max(acknowledged, decided)} is decided`);
      }
      if (position < tail) report('g', `tail ${position} after ${tail}`);
    }
  }
}

/** Rule i: compares each read with the trims that began or returned before it. */
function checkTrims(history: readonly LoggedOperation[], places: Places, report: Report): void {
  const trims = history.filter((one) => one.kind === 'trim');
  const prefixes = history.filter((one) => one.kind === 'trim prefix');
  const done = (one: LoggedOperation): boolean => one.outcome === 'ok';
  const trimCall = firstAt(trims, (one) => one.call);
  const trimDone = firstAt(trims.filter(done), (one) => one.return);
  const seenTrimmed = history.filter((one) => one.kind === 'read' && one.outcome === 'trimmed');
  const trimSeen = firstAt(seenTrimmed, (one) => one.return);
  const prefixCall = firstBeyond(prefixes, (one) => one.call);
  const prefixDone = firstBeyond(prefixes.filter(done), (one) => one.return);
  const aboveCall = firstBeyond([...trims, ...prefixes], (one) => one.call);
  for (const one of history) {
    if (one.kind !== 'read') continue;
    const { position } = one;
    const trimmed = Math.min(trimDone(position), prefixDone(position));
    if (one.outcome === 'trimmed') {
      const isValue = (places.get(position) ?? JUNK) !== JUNK;
      const above = isValue ? Number.POSITIVE_INFINITY : aboveCall(position);
      const call = Math.min(trimCall(position), prefixCall(position), above);
      if (call > one.return) report('i', `${position} is trimmed, no client had trimmed it`);
    } else if (one.outcome === 'value') {
      const since = Math.min(trimmed, trimSeen(position));
      if (since < one.call) report('i', `${position} is ${one.value} after it was trimmed`);
    } else if (one.outcome === 'junk' && trimmed < one.call) {
      report('i', `${position} is junk after it was trimmed`);
    }
  }
}

/** Returns a function that gives the earliest time of any of `operations` at a position. */
function firstAt(
  operations: readonly LoggedOperation[],
  momentOf: (one: LoggedOperation) => number,
): (position: number) => number {
  const moments = new Map<number, number>();
  for (const one of operations) {
    const before = moments.get(one.position) ?? Number.POSITIVE_INFINITY;
    moments.set(one.position, Math.min(before, momentOf(one)));
  }
  return (position) => moments.get(position) ?? Number.POSITIVE_INFINITY;
}

/** Returns a function that gives the earliest time at which any of `prefixes` covers a position. */
function firstBeyond(
  prefixes: readonly LoggedOperation[],
  momentOf: (one: LoggedOperation) => number,
): (position: number) => number {
  const sorted = [...prefixes].sort((a, b) => b.position - a.position);
  const limits: number[] = [];
  const moments: number[] = [];
  let earliest = Number.POSITIVE_INFINITY;
  for (const one of sorted) {
    earliest = Math.min(earliest, momentOf(one));
    limits.push(one.position);
    moments.push(earliest);
  }
  return (position) => {
    // Binary search for the last of the descending limits that is above the position.
    let low = 0;
    let high = limits.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (limits[middle] > position) low = middle + 1;
      else high = middle;
    }
    return low === 0 ? Number.POSITIVE_INFINITY : moments[low - 1];
  };
}

/** Rules h and d, applied to the final contents of the log. */
function checkFinal(
  final: readonly FinalState[],
  appends: ReadonlyMap<string, LoggedOperation>,
  places: Places,
  report: Report,
): void {
  const seenAt = new Map<string, number>();
  for (const [position, value] of places) if (value !== JUNK) seenAt.set(value, position);
  for (const [position, state] of final.entries()) {
    const known = places.get(position);
    if (state === 'unwritten') report('h', `position ${position} is undecided`);
    if (state === 'unwritten' || state === 'trimmed' || state === 'lost') continue;
    const content = state === 'junk' ? JUNK : state.value;
    if (known !== undefined && known !== content) {
      report('h', `position ${position} was ${known} and is ${content}`);
    }
    if (state === 'junk') continue;
    const append = appends.get(content);
    if (append === undefined) report('d', `${content} at ${position} was never appended`);
    else if (append.outcome === 'failed') report('d', `${content} is there and had failed`);
    const before = seenAt.get(content);
    if (before !== undefined && before !== position) {
      report('d', `${content} is at ${before} and at ${position}`);
    }
    seenAt.set(content, position);
  }
  for (const position of places.keys()) {
    if (position >= final.length) report('h', `position ${position} is beyond the final tail`);
  }
}
