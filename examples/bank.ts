/** A custom object. Its changes are stored in the log, and its view can be any data structure. */
import { open, TangoObject } from '../index.ts';

type Transfer = readonly [from: string, to: string, amount: number];

export class Bank extends TangoObject<Transfer> {
  /** The type's name in the log, which stays the same if the class is renamed. */
  static readonly typeName = 'example-bank';

  #balances = new Map<string, number>();

  /** Returns a balance. In a transaction, it conflicts only with transfers that involve this account. */
  balance(account: string): number {
    return this.query(() => this.#balances.get(account) ?? 0, account);
  }

  /**
   * Moves money, or resolves to false if the funds are insufficient. The second argument of update() lists
   * the keys that change, so that transactions that read other accounts do not conflict with the transfer.
   */
  transfer(from: string, to: string, amount: number): Promise<boolean> {
    return this.update([from, to, amount], [from, to]);
  }

  transferSync(from: string, to: string, amount: number): boolean {
    return this.updateSync([from, to, amount], [from, to]);
  }

  /**
   * The sum of all balances. It is always 0, because the account 'mint' is overdrawn by what it has paid out.
   * A transaction that reads the sum conflicts with every transfer.
   */
  get total(): number {
    return this.query(() => this.#balances.values().reduce((sum, value) => sum + value, 0));
  }

  /** Rejects an invalid amount before anything is appended. */
  protected override check([, , amount]: Transfer): void {
    if (!Number.isSafeInteger(amount) || amount <= 0) throw new RangeError(`amount: ${amount}`);
  }

  /** Keeps transfers without sufficient funds out of the log. Only the account 'mint' may overdraw. */
  protected override hasEffect([from, , amount]: Transfer): boolean {
    return from === 'mint' || (this.#balances.get(from) ?? 0) >= amount;
  }

  /**
   * Applies a transfer from the log. Every thread runs this method, so it must be deterministic. It checks
   * the funds again, because another thread's transfer may have reached the log first.
   */
  protected apply(transfer: Transfer): boolean {
    if (!this.hasEffect(transfer)) return false;
    const [from, to, amount] = transfer;
    this.#balances.set(from, (this.#balances.get(from) ?? 0) - amount);
    this.#balances.set(to, (this.#balances.get(to) ?? 0) + amount);
    return true;
  }

  /** Returns the state to store in a checkpoint. restore() receives it when a view starts from there. */
  protected checkpoint(): unknown {
    return this.#balances;
  }

  protected restore(state: unknown): void {
    this.#balances = state as Map<string, number>;
  }
}

async function main(): Promise<void> {
  await using tango = await open();
  const bank = await tango.object(Bank, 'bank');
  const audit = await tango.list<string>('audit');
  await bank.transfer('mint', 'ann', 100);
  console.log(
    `ann has ${bank.balance('ann')}; ${await bank.transfer('bob', 'ann', 1)}: bob has none`,
  );

  // A transaction can combine the bank with any other object. Both change, or neither does.
  await tango.transact(() => {
    if (!bank.transferSync('ann', 'bob', 30)) throw new Error('not enough');
    audit.pushSync('ann paid bob 30');
  });
  const failed = tango.transact(() => {
    audit.pushSync('ann paid bob 500');
    if (!bank.transferSync('ann', 'bob', 500)) throw new Error('not enough');
  });
  console.log(await failed.catch((error: Error) => `refused: ${error.message}`));
  console.log(`ann ${bank.balance('ann')}, bob ${bank.balance('bob')}, total ${bank.total}`);
  console.log(`audit: ${[...audit].join('; ')}`);
  console.log(
    await bank.transfer('ann', 'bob', 0.5).catch((error: Error) => `refused: ${error.message}`),
  );
}

void main();
