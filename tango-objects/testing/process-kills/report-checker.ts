/**
 * Tracks the reports of successive processes and checks what each new process finds: everything that was
 * acknowledged, nothing that no client started, and no reused numbers.
 */
import { assert } from '../../../shared-memory/assert.ts';
import {
  ACCOUNTS,
  OPENING_BALANCE,
  type Placed,
  type RecoveredState,
  type Report,
  type Transfer,
} from './report.ts';

interface Teller {
  /** The last transfer that is known to have taken effect. */
  number: number;
  version: number;
  /** The next transfer, if it has started but is not acknowledged. */
  open: Transfer | undefined;
}

export class ReportChecker {
  /** The total number of acknowledged changes. */
  acknowledged = 0;
  /** The number of changes that were in flight at a kill and reached the log anyway. */
  landed = 0;
  trimMark = 0;
  #hasAccounts = false;
  #balances: number[] = [];
  readonly #tellers = new Map<string, Teller>();
  /** The entries that are permanent because they were acknowledged or found after a restart. */
  #placed = new Map<number, string>();
  /**
   * The entries that a client has read. Such an entry may be lost, but its position must never hold another
   * entry.
   */
  #seen = new Map<number, string>();
  /** The texts whose appends have started and that have no position yet. */
  #begun = new Set<string>();
  /**
   * The counter's value at process start, the sums acknowledged since, and the number of increments
   * started.
   */
  #sum = 0;
  readonly #sums = new Set<number>();
  #counts = 0;
  #token = 0;
  #tail = 0;

  process(report: Report): void {
    switch (report.kind) {
      case 'found':
        return this.#checkRecovered(report.found);
      case 'founded':
        return this.#createAccounts();
      case 'transfers':
        this.#tellerOf(report.transfer.teller).open = report.transfer;
        return;
      case 'transferred':
        return this.#transferred(this.#tellerOf(report.teller), report.version);
      case 'appends':
        this.#begun.add(report.text);
        return;
      case 'appended':
        return this.#appended([report.position, report.text]);
      case 'seen':
        return this.#see([report.position, report.text]);
      case 'counts':
        this.#counts++;
        return;
      case 'counted':
        return this.#count(report.sum);
      case 'locked':
        return this.#locked(report.token);
      default:
    }
  }

  #createAccounts(): void {
    assert(!this.#hasAccounts, 'accounts are opened once');
    this.#hasAccounts = true;
    this.#balances = Array(ACCOUNTS).fill(OPENING_BALANCE);
  }

  #tellerOf(name: string): Teller {
    const known = this.#tellers.get(name);
    if (known !== undefined) return known;
    const teller: Teller = { number: 0, version: -1, open: undefined };
    this.#tellers.set(name, teller);
    return teller;
  }

  #transferred(teller: Teller, version: number): void {
    assert(version > teller.version, `versions increase: ${teller.version}, then ${version}`);
    this.acknowledged++;
    this.#apply(teller, version);
  }

  #apply(teller: Teller, version: number): void {
    const { open } = teller;
    assert(open !== undefined, 'a transfer was begun before it took effect');
    this.#balances[open.from] -= open.amount;
    this.#balances[open.to] += open.amount;
    teller.number = open.number;
    teller.version = version;
    teller.open = undefined;
  }

  #appended([position, text]: Placed): void {
    assert(position >= this.#tail, `a position is given once: position=${position}`);
    assert(!this.#placed.has(position), `a position is acknowledged once: position=${position}`);
    this.acknowledged++;
    this.#place([position, text]);
  }

  #place([position, text]: Placed): void {
    assert(this.#begun.delete(text), `an entry was begun, and is there once: ${text}`);
    this.#see([position, text]);
    this.#placed.set(position, text);
  }

  #see([position, text]: Placed): void {
    const before = this.#seen.get(position) ?? text;
    assert(before === text, `a position keeps its entry: position=${position}, ${before}, ${text}`);
    this.#seen.set(position, text);
  }

  #count(sum: number): void {
    this.acknowledged++;
    assert(sum > this.#sum && sum <= this.#sum + this.#counts, `a sum was begun: ${sum}`);
    assert(!this.#sums.has(sum), `a sum is acknowledged once: ${sum}`);
    this.#sums.add(sum);
  }

  #locked(token: number): void {
    assert(token > this.#token, `tokens increase: ${this.#token}, then ${token}`);
    this.#token = token;
  }

  /**
   * Checks what a new process found. A change that the previous process started is now either present or
   * lost for good.
   */
  #checkRecovered(found: RecoveredState): void {
    if (found.balances.length > 0 && !this.#hasAccounts) this.#createAccounts();
    this.#findTransfers(found);
    this.#findEntries(found);
    this.#findSum(found.counter);
    this.#locked(found.token);
  }

  #findSum(sum: number): void {
    const least = Math.max(this.#sum, ...this.#sums);
    const most = this.#sum + this.#counts;
    assert(
      sum >= least && sum <= most,
      `every acknowledged increment is counted: ${least}, found ${sum}`,
    );
    this.#sum = sum;
    this.#sums.clear();
    this.#counts = 0;
  }

  #findTransfers({ balances, tellers }: RecoveredState): void {
    const numbers = new Map(tellers.map(([name, number, version]) => [name, { number, version }]));
    for (const name of numbers.keys()) this.#tellerOf(name);
    for (const [name, teller] of this.#tellers) {
      const { number, version } = numbers.get(name) ?? { number: 0, version: -1 };
      if (number === teller.open?.number) {
        assert(version > teller.version, `versions increase: ${teller.version}, then ${version}`);
        this.landed++;
        this.#apply(teller, version);
      }
      const isSame = number === teller.number && version === teller.version;
      const text = `${name} ${teller.number}@${teller.version}, found ${number}@${version}`;
      assert(isSame, `a transfer that was acknowledged is there, and no other: ${text}`);
      teller.open = undefined;
    }
    const [expected, there] = [String(this.#balances), String(balances)];
    assert(expected === there, `the balances are what transfers make: ${expected}, found ${there}`);
  }

  #findEntries({ entries, trimMark, tail }: RecoveredState): void {
    assert(trimMark >= this.trimMark, 'what is trimmed stays trimmed');
    this.trimMark = trimMark;
    assert(tail >= this.#tail, `the tail does not fall: ${this.#tail}, then ${tail}`);
    const there = new Map(entries);
    assert(there.size === entries.length, 'a position has one entry');
    for (const [position, text] of this.#placed) {
      const isThere = there.get(position) === text || position < trimMark;
      assert(isThere, `an entry that was acknowledged is there: position=${position}, ${text}`);
    }
    for (const [position, text] of entries) {
      if (this.#placed.has(position)) continue;
      this.landed++;
      this.#place([position, text]);
    }
    const isRetained = ([position]: Placed): boolean => position >= trimMark;
    this.#placed = new Map([...this.#placed].filter(isRetained));
    this.#seen = new Map([...this.#seen].filter(isRetained));
    for (const position of this.#seen.keys()) {
      assert(position < tail, `a position that was seen is not given again: position=${position}`);
    }
    this.#begun.clear();
    this.#tail = tail;
  }
}
