/**
 * A bank workload on an on-disk log for threads that may be killed at any moment. Each change is reported
 * before it starts and again after it is acknowledged.
 */
import type { Random } from '../../../actors/simulation/random.ts';
import { ENTRY_BYTES_MIN, Payloads } from '../../../runtime/simulation/payloads.ts';
import type { TangoCounter } from '../../counter/tango-counter.ts';
import type { TangoLock } from '../../lock/tango-lock.ts';
import type { TangoMap } from '../../map/tango-map.ts';
import type { Tango } from '../../tango.ts';
import {
  ACCOUNTS,
  OPENING_BALANCE,
  type Reporter,
  STREAM,
  type Transfer,
  textOf,
} from './report.ts';

type Work = 'transfer' | 'append' | 'look' | 'count' | 'lock';

const WORKS: readonly Work[] = [
  ...Array<Work>(5).fill('transfer'),
  ...Array<Work>(2).fill('append'),
  'look',
  'count',
  'lock',
];
/** The probability of using a synchronous call. */
const BLOCKING = 0.1;
/** Payloads are large enough that the log's memory and file segments are soon reused. */
const ENTRY_BYTES_MAX = 3500;

interface WorkOptions {
  /** Whether synchronous calls are allowed. */
  readonly blocks: boolean;
  readonly isOver: () => boolean;
}

export class DiskBank {
  readonly balances: TangoMap<number, number>;
  /** The number of each teller's last transfer. */
  readonly tellers: TangoMap<string, number>;
  readonly counter: TangoCounter;
  readonly lock: TangoLock;
  readonly #tango: Tango;
  readonly #report: Reporter;

  private constructor(
    tango: Tango,
    report: Reporter,
    parts: Pick<DiskBank, 'balances' | 'tellers' | 'counter' | 'lock'>,
  ) {
    this.#tango = tango;
    this.#report = report;
    this.balances = parts.balances;
    this.tellers = parts.tellers;
    this.counter = parts.counter;
    this.lock = parts.lock;
  }

  static async of(tango: Tango, report: Reporter): Promise<DiskBank> {
    return new DiskBank(tango, report, {
      balances: await tango.map('balances'),
      tellers: await tango.map('tellers'),
      counter: await tango.counter('counter'),
      lock: await tango.lock('lock'),
    });
  }

  /** Creates the accounts if they do not exist. */
  async createAccounts(): Promise<void> {
    if (this.balances.size > 0) return;
    await this.#tango.transact(() => {
      for (let i = 0; i < ACCOUNTS; i++) this.balances.setSync(i, OPENING_BALANCE);
    });
    this.#report({ kind: 'founded' });
  }

  /** Runs random operations until `isOver()`. `teller` must be a unique name. */
  async work(
    teller: string,
    random: Random,
    { blocks: mayBlock, isOver }: WorkOptions,
  ): Promise<void> {
    for (let number = (this.tellers.get(teller) ?? 0) + 1; !isOver();) {
      const what = random.pick(WORKS);
      const blocks = random.chance(BLOCKING) && mayBlock;
      if (what === 'transfer') await this.#transfer(teller, number++, random, blocks);
      else if (what === 'append') await this.#append(randomPayload(random), blocks);
      else if (what === 'look') await this.#readLast();
      else if (what === 'count') await this.#count(blocks);
      else await this.#lock();
    }
  }

  async #transfer(teller: string, number: number, random: Random, blocks: boolean): Promise<void> {
    const [from, to] = [random.below(ACCOUNTS), random.below(ACCOUNTS)];
    const transfer: Transfer = { teller, number, from, to, amount: 1 + random.below(9) };
    this.#report({ kind: 'transfers', transfer });
    const move = (): void => this.#move(transfer);
    if (blocks) this.#tango.transactSync(move);
    else await this.#tango.transact(move);
    const version = this.tellers.versionOf(teller) ?? -1;
    this.#report({ kind: 'transferred', teller, version });
  }

  #move({ teller, number, from, to, amount }: Transfer): void {
    const { balances } = this;
    balances.setSync(from, (balances.get(from) ?? 0) - amount);
    balances.setSync(to, (balances.get(to) ?? 0) + amount);
    this.tellers.setSync(teller, number);
  }

  async #append(payload: Uint8Array, blocks: boolean): Promise<void> {
    const text = textOf(payload);
    this.#report({ kind: 'appends', text });
    const { log } = this.#tango;
    const options = { streams: [STREAM] };
    const position = blocks ? log.appendSync(payload, options) : await log.append(payload, options);
    this.#report({ kind: 'appended', text, position });
  }

  /** Reads the last entry, which may not be durable yet. */
  async #readLast(): Promise<void> {
    const { log } = this.#tango;
    const position = log.tailSync() - 1;
    if (position < 0) return;
    const entry = await log.read(position);
    if (entry.kind !== 'data' || !entry.streams.includes(STREAM)) return;
    this.#report({ kind: 'seen', text: textOf(entry.payload), position });
  }

  async #count(blocks: boolean): Promise<void> {
    this.#report({ kind: 'counts' });
    const sum = blocks ? this.counter.addSync() : await this.counter.add();
    this.#report({ kind: 'counted', sum });
  }

  async #lock(): Promise<void> {
    await using hold = await this.lock.acquire();
    this.#report({ kind: 'locked', token: hold.token });
  }
}

/** Returns a payload whose identity is 64 random bits, and is therefore unique. */
function randomPayload(random: Random): Uint8Array {
  const bytes = ENTRY_BYTES_MIN + random.below(ENTRY_BYTES_MAX - ENTRY_BYTES_MIN + 1);
  return new Payloads(bytes).make(random.word() >>> 0, random.word() >>> 0);
}
