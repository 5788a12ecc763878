/** The fixture for contract cases: two clients of one log, and a fresh object for each case. */

import { readPosition } from '../../../runtime/log/read.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import type { TangoCounter } from '../../counter/tango-counter.ts';
import { attach, type Tango, type UpgradeStep } from '../../tango.ts';
import { numbered } from '../support/numbered-steps.ts';
import { LINKS, OpenedLogs, viewsOf } from '../support/opened-logs.ts';
import { Caller, type ObjectContract } from './object-contract.ts';

const LOG_BYTES = 128 * 2 ** 20;

export class ContractFixture {
  readonly tango: Tango;
  /** A second client. Except in the short run, it uses the mailbox link. */
  readonly other: Tango;
  /** A counter that a transaction increments so that it has a change to commit. */
  readonly commitCounter: TangoCounter;
  /** Passed on to the callers that are opened from now on. */
  beforeStep: Caller<object>['beforeStep'];
  readonly #logs: OpenedLogs;
  readonly #upgradeSteps: UpgradeStep[] = [];
  #names = 0;

  private constructor(logs: OpenedLogs, tango: Tango, other: Tango, commitCounter: TangoCounter) {
    this.#logs = logs;
    this.tango = tango;
    this.other = other;
    this.commitCounter = commitCounter;
  }

  /** @param place Options that select where the log is stored. The default is in memory. */
  static async open(place: OpenOptions = {}): Promise<ContractFixture> {
    const logs = new OpenedLogs();
    const options = { ...place, logBytes: LOG_BYTES, compaction: false };
    const link = LINKS.at(-1);
    // A blocking call on the mailbox link needs actors that run on other threads.
    const open = link === 'mailbox' ? 'openWithThreads' : 'open';
    const tango = await logs[open]({ ...options, link: 'direct' });
    // A second owner of a shared directory shares only the files with the first, as another process would.
    const other = place.processes
      ? await logs.open({ ...options, link })
      : logs.add(await attach(tango.handle, { link }));
    return new ContractFixture(logs, tango, other, await tango.counter('witness'));
  }

  close(): Promise<void> {
    return this.#logs.close();
  }

  /** Returns an object name that has not been used yet. */
  newName({ name }: ObjectContract): string {
    return `${name} ${++this.#names}`;
  }

  openOne(contract: ObjectContract): Promise<Caller<object>> {
    return this.#open(contract, this.tango, this.newName(contract));
  }

  /** Opens the same new object in both clients. */
  async openTwo(contract: ObjectContract): Promise<[Caller<object>, Caller<object>]> {
    const name = this.newName(contract);
    const one = await this.#open(contract, this.tango, name);
    return [one, await this.#open(contract, this.other, name)];
  }

  /**
   * Returns the number of appends since the tail was `from`. The tail may have advanced further: the log
   * appends entries of its own, and a writer that stalls for `holeFillMs` loses its position and takes
   * another. An unused position that no entry follows has no such cause, so it counts as an append.
   */
  appendsSince(from: number): number {
    const { client, host } = viewsOf(this.tango);
    const tail = this.tango.log.tailSync();
    let [entries, unused] = [0, 0];
    for (let position = from; position < tail; position++) {
      const entry = host.runSync(readPosition(client, position));
      unused = entry.kind === 'data' ? 0 : unused + 1;
      if (entry.kind === 'data' && entry.system === undefined) entries++;
    }
    return entries + unused;
  }

  /** Adds an upgrade step, and upgrades the log from both clients at once. */
  async upgrade(step: UpgradeStep): Promise<void> {
    this.#upgradeSteps.push(step);
    await Promise.all(
      [this.tango, this.other].map((client) => client.upgrade(numbered(this.#upgradeSteps))),
    );
  }

  /** Calls `use` with a newly attached client that has not played any of the log. */
  async withLateClient(use: (late: Tango) => Promise<void>): Promise<void> {
    const late = await attach(this.tango.handle);
    try {
      await use(late);
    } finally {
      await late.close();
    }
  }

  async #open(contract: ObjectContract, tango: Tango, name: string): Promise<Caller<object>> {
    const caller = await Caller.open(contract, tango, name);
    caller.beforeStep = this.beforeStep;
    return caller;
  }
}
