/** A test worker that holds ephemeral nodes, moves a node, or watches a node. */
import { isMainThread, parentPort, workerData } from 'node:worker_threads';
import { attach, TangoError } from 'tangolog';
import type { TangoHandle } from '../../../runtime/tango-handle.ts';
import { blockUntilNotified } from '../../../shared-memory/testing/block.ts';

export interface NamespaceWorkerConfig {
  readonly handle: TangoHandle;
  readonly namespaces: readonly [name: string, other: string];
  /**
   * 'hold', 'close' and 'stall' create ephemeral nodes and then idle, close the log on request, or block.
   * 'move' moves `/token` between the two namespaces until the log is closed. 'watch' waits for `/go`.
   * 'churn' creates and deletes ephemeral nodes forever.
   */
  readonly what: 'hold' | 'close' | 'stall' | 'move' | 'watch' | 'churn';
  /** In 'stall' mode, the worker blocks until this buffer is notified. */
  readonly unblockSignal: SharedArrayBuffer;
}

const MOVES_PER_ROUND = 10;
/** A pause in which the other workers can move the node. */
const PAUSE_MS = 40;

/** Creates `/members/w…`, `/held/one` and `/held/two`, then posts its session. */
async function hold({
  handle,
  namespaces,
  what,
  unblockSignal,
}: NamespaceWorkerConfig): Promise<void> {
  const tango = await attach(handle);
  const namespace = await tango.namespace(namespaces[0]);
  const options = { ephemeral: true, sequential: true };
  const path = namespace.createSync('/members/w', undefined, options);
  for (const name of ['one', 'two']) {
    namespace.createSync(`/held/${name}`, name, { ephemeral: true });
  }
  const { session } = namespace;
  parentPort?.postMessage(session);
  if (what === 'hold') return void setInterval(() => {}, 1000);
  if (what === 'close') return void parentPort?.once('message', () => void tango.close());
  blockUntilNotified(unblockSignal);
  // This thread does not know yet that its session has expired.
  const late = await codeOf(() => namespace.create('/held/late', 1, { ephemeral: true }));
  const isThere = namespace.exists(path) !== undefined;
  const next = namespace.createSync('/members/w', 1, options);
  const owner = namespace.exists(next)?.ephemeralOwner;
  parentPort?.postMessage({
    late,
    isThere,
    isNew: owner === namespace.session && owner !== session,
  });
  parentPort?.once('message', () => void tango.close());
}

async function move({ handle, namespaces }: NamespaceWorkerConfig): Promise<void> {
  const tango = await attach(handle);
  const one = await tango.namespace(namespaces[0]);
  const other = await tango.namespace(namespaces[1]);
  parentPort?.postMessage('ready');
  try {
    for (;;) {
      // A test that kills the worker after this message interrupts a move.
      parentPort?.postMessage('moves');
      for (let i = 0; i < MOVES_PER_ROUND; i++) {
        // The token may be in the other namespace by now, in which case the move fails harmlessly.
        await codeOf(() => one.moveSync('/token', other));
        await codeOf(() => other.moveSync('/token', one));
      }
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    }
  } catch (error) {
    if (!(error instanceof TangoError) || error.code !== 'ERR_CLOSED') throw error;
  } finally {
    await tango.close();
  }
}

async function watch({ handle, namespaces }: NamespaceWorkerConfig): Promise<void> {
  const tango = await attach(handle);
  const namespace = await tango.namespace(namespaces[0]);
  const events = namespace.watch('/go');
  parentPort?.postMessage('waits');
  await events.next();
}

async function churn({ handle, namespaces }: NamespaceWorkerConfig): Promise<void> {
  const tango = await attach(handle);
  const namespace = await tango.namespace(namespaces[0]);
  const options = { ephemeral: true, sequential: true };
  for (;;) {
    const created = Array.from({ length: 5 }, () => namespace.create('/members/w', 1, options));
    created.push(...Array.from({ length: 5 }, () => namespace.create('/held/w', 1, options)));
    parentPort?.postMessage('creates');
    const [path] = await Promise.all(created);
    namespace.deleteSync(path);
  }
}

async function codeOf(call: () => unknown): Promise<string> {
  try {
    await call();
    return 'none';
  } catch (error) {
    if (error instanceof TangoError && error.code !== 'ERR_CLOSED') return error.code;
    throw error;
  }
}

if (!isMainThread) {
  const order = workerData as NamespaceWorkerConfig;
  if (order.what === 'move') void move(order);
  else if (order.what === 'watch') void watch(order);
  else if (order.what === 'churn') void churn(order);
  else void hold(order);
}
