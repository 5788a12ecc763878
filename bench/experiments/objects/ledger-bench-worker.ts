/**
 * A thread that writes its own ledger or reads the first thread's ledger, or does the same with the bare
 * log.
 */
import { workerData } from 'node:worker_threads';
import { attach, type Tango, type TangoHandle } from '../../../index.ts';
import { serveOrders } from '../../harness/order-thread.ts';
import { type CallsPlan, callFor, callForSync } from '../../harness/timed-calls.ts';

export interface LedgerClientData {
  readonly handle: TangoHandle;
  readonly entryBytes: number;
  /** If true, use the bare log and open no objects, because the log is trimmed between rounds. */
  readonly isBare: boolean;
}

/** The answer is the number of calls made. A `window` of 0 selects blocking calls. */
export interface LedgerOrder extends CallsPlan {
  readonly what: 'append' | 'read' | 'start anew' | 'rest';
  readonly window: number;
}

/** A common interface to a ledger and to the bare log. */
interface Entries {
  append(bytes: Uint8Array): Promise<number>;
  appendSync(bytes: Uint8Array): number;
  /** Discards the entries that were appended so far. */
  reset(): Promise<void>;
  /** Selects the only writer's entries for reading, and returns their number. */
  count(): number;
  read(entry: number): void;
}

async function ofLedgers(tango: Tango): Promise<Entries> {
  const ledgers = await tango.ledgers('ledgers');
  let own = await ledgers.create();
  let written = own;
  return {
    append: (bytes) => ledgers.append(own, bytes),
    appendSync: (bytes) => ledgers.appendSync(own, bytes),
    async reset() {
      await ledgers.delete(own);
      own = await ledgers.create();
    },
    count() {
      written = ledgers.list().find((ledger) => ledgers.last(ledger) >= 0) ?? own;
      return ledgers.last(written) + 1;
    },
    read: (entry) => ledgers.read(written, entry, entry + 1),
  };
}

function ofLog({ log }: Tango): Entries {
  let first = log.tailSync();
  return {
    append: (bytes) => log.append(bytes),
    appendSync: (bytes) => log.appendSync(bytes),
    async reset() {
      first = log.tailSync();
    },
    count: () => log.tailSync() - first,
    read: (entry) => log.readSync(first + entry),
  };
}

async function run(entries: Entries, bytes: Uint8Array, order: LedgerOrder): Promise<number> {
  switch (order.what) {
    case 'rest':
      return 0;
    case 'start anew':
      await entries.reset();
      return 0;
    case 'read': {
      const count = entries.count();
      return callForSync(order, (number) => entries.read(number % count));
    }
    default:
      if (order.window === 0) return callForSync(order, () => entries.appendSync(bytes));
      return callFor(order, () => entries.append(bytes));
  }
}

async function open({ handle, entryBytes, isBare }: LedgerClientData) {
  const tango = await attach(handle, { link: 'direct' });
  const entries = isBare ? ofLog(tango) : await ofLedgers(tango);
  const bytes = new Uint8Array(entryBytes).fill(1);
  return {
    run: (order: LedgerOrder) => run(entries, bytes, order),
    [Symbol.asyncDispose]: () => tango.close(),
  };
}

void serveOrders<LedgerOrder>(() => open(workerData as LedgerClientData));
