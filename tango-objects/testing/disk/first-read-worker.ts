/**
 * A program that reads `handle` for the first time in the situation that its first argument names, and prints
 * the outcome. It opens a store in the directory of its second argument, and must exit by itself.
 */
import { once } from 'node:events';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { attach, open, type Tango, type TangoError, type TangoHandle } from 'tangolog';

const UNPRIVILEGED_ID = 65_534;
const [situation, directory] = process.argv.slice(2);
const warnings: unknown[] = [];

const SITUATIONS: Record<string, (tango: Tango) => Promise<string>> = {
  async 'dropped privileges'(tango) {
    process.setgid?.(UNPRIVILEGED_ID);
    process.setuid?.(UNPRIVILEGED_ID);
    return changeInWorker(tango.handle);
  },
  async cluster(tango) {
    const cluster = (await import('node:cluster')).default;
    if (cluster.isWorker) {
      const outcome = await changeInWorker(tango.handle);
      process.send?.(outcome, () => cluster.worker?.disconnect());
      return '';
    }
    const [outcome] = await once(forkOf(cluster), 'message');
    return outcome;
  },
  async 'mock timers'(tango) {
    const { mock } = await import('node:test');
    mock.timers.enable();
    return changeInWorker(tango.handle).finally(() => mock.timers.reset());
  },
  async 'fake timers'(tango) {
    const clock = (await import('@sinonjs/fake-timers')).install({ toNotFake: ['nextTick'] });
    return changeInWorker(tango.handle).finally(() => clock.uninstall());
  },
  async 'fake nextTick'(tango) {
    const clock = (await import('@sinonjs/fake-timers')).install({ toFake: ['nextTick'] });
    const { handle } = tango;
    clock.uninstall();
    return changeInWorker(handle);
  },
  async 'before close'(tango) {
    const attached = change(tango.handle);
    await tango.close();
    return withSockets(await attached);
  },
  async 'during close'(tango) {
    const closed = tango.close();
    const outcome = await change(tango.handle);
    await closed;
    return withSockets(outcome);
  },
  async 'after close'(tango) {
    await tango.close();
    return withSockets(await change(tango.handle));
  },
  async 'no descriptors'(tango) {
    const descriptors = takeAllDescriptors();
    const { handle } = tango;
    for (const descriptor of descriptors) closeSync(descriptor);
    return change(handle);
  },
  async 'no descriptors for long'(tango) {
    const descriptors = takeAllDescriptors();
    const { handle } = tango;
    const first = await change(handle);
    for (const descriptor of descriptors) closeSync(descriptor);
    return `${first}, ${await change(handle)}`;
  },
  async 'no descriptors until close'(tango) {
    takeAllDescriptors();
    const attached = change(tango.handle);
    await tango.close();
    return attached;
  },
};

/** Resolves to 'changed', or to the code of the error. */
async function change(handle: TangoHandle): Promise<string> {
  try {
    await using attached = await attach(handle);
    await (await attached.map('map')).set('key', 'changed');
    return (await attached.map<string, string>('map')).get('key') as string;
  } catch (error) {
    return (error as TangoError).code;
  }
}

async function changeInWorker(handle: TangoHandle): Promise<string> {
  const [outcome] = await once(
    new Worker(new URL(import.meta.url), { workerData: handle }),
    'message',
  );
  return outcome;
}

function forkOf(cluster: import('node:cluster').Cluster) {
  cluster.setupPrimary({ args: [situation, `${directory}/worker`] });
  return cluster.fork();
}

function takeAllDescriptors(): number[] {
  const descriptors: number[] = [];
  try {
    for (;;) descriptors.push(openSync('/dev/null', 'r'));
  } catch {
    return descriptors;
  }
}

/** Appends the sockets of this process's logs that still exist. */
function withSockets(outcome: string): string {
  const sockets = readFileSync('/proc/net/unix', 'utf8').match(`@tangolog-${process.pid}-.*`);
  return [outcome, ...(sockets ?? [])].join(' ');
}

async function main(): Promise<void> {
  if (!isMainThread) return parentPort?.postMessage(await change(workerData));
  process.on('warning', ({ code }: NodeJS.ErrnoException) => code && warnings.push(code));
  const outcome = await SITUATIONS[situation](await open({ directory }));
  if (outcome !== '') console.log(outcome, ...new Set(warnings));
}

void main();
