/** ZooKeeper's double barrier and group membership recipes, implemented on a namespace. */
import { once } from 'node:events';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { attach, open, type Tango, type TangoHandle } from '../index.ts';

const THREADS = 4;

/**
 * enter() resolves once all members have called it, and so does leave(). A barrier can be used only once,
 * because its "ready" node is never deleted.
 */
class DoubleBarrier {
  readonly #tango: Tango;
  readonly #path: string;
  readonly #count: number;

  constructor(tango: Tango, path: string, count: number) {
    this.#tango = tango;
    this.#path = path;
    this.#count = count;
  }

  async enter(member: string): Promise<void> {
    const nodes = await this.#tango.namespace('example');
    await nodes.create(`${this.#path}/${member}`, undefined, { ephemeral: true });
    const readyPath = `${this.#path} ready`;
    // Wait for all members or for the "ready" node. That node is needed because a fast thread may leave
    // before a slow thread has counted the members.
    await this.#tango.until(() => {
      if (nodes.exists(readyPath) !== undefined) return true;
      return nodes.children(this.#path).length === this.#count ? true : undefined;
    });
    // Every member tries to create the node, and all but the first fail.
    await nodes.create(readyPath).catch(() => {});
  }

  async leave(member: string): Promise<void> {
    const nodes = await this.#tango.namespace('example');
    await nodes.delete(`${this.#path}/${member}`);
    await this.#tango.until(() => nodes.children(this.#path).length === 0);
  }
}

async function participate(handle: TangoHandle, name: string): Promise<void> {
  await using tango = await attach(handle);
  const nodes = await tango.namespace('example');
  const steps = await tango.list<string>('steps');
  await nodes.create(`/members/${name}`, undefined, { ephemeral: true });
  const barrier = new DoubleBarrier(tango, '/barrier', THREADS);
  await steps.append('before');
  await barrier.enter(name);
  await steps.append('inside');
  await barrier.leave(name);
  await steps.append('after');
  parentPort?.postMessage('done');
  // The ephemeral node under /members is deleted when this thread exits, for any reason.
  await once(parentPort as NonNullable<typeof parentPort>, 'message');
}

async function main(): Promise<void> {
  await using tango = await open();
  const nodes = await tango.namespace('example');
  const steps = await tango.list<string>('steps');
  await nodes.create('/members');
  await nodes.create('/barrier');
  const workers = Array.from(
    { length: THREADS },
    (_, i) =>
      new Worker(new URL(import.meta.url), { workerData: [tango.handle, `member-${i + 1}`] }),
  );
  await Promise.all(workers.map((worker) => once(worker, 'message')));
  const order = [...steps].join(' ');
  const phases = ['before', 'inside', 'after'].map((step) => Array(THREADS).fill(step).join(' '));
  console.log(`all threads before, inside, after: ${order === phases.join(' ')}`);
  console.log(`members: ${nodes.children('/members').join(' ')}`);

  await workers[0].terminate();
  await tango.until(() => nodes.children('/members').length < THREADS);
  console.log(`one was killed: ${nodes.children('/members').join(' ')}`);

  const exits = workers.slice(1).map((worker) => once(worker, 'exit'));
  for (const worker of workers) worker.postMessage('leave');
  await Promise.all(exits);
}

if (isMainThread) void main();
else {
  const [handle, name] = workerData as [TangoHandle, string];
  void participate(handle, name);
}
