/**
 * A program that makes the call that its first argument names while it has no free file descriptor, and again
 * afterwards. It prints both outcomes. The second argument is an empty directory.
 */
import { closeSync, openSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { attach, open, type Tango, type TangoError } from 'tangolog';
import { createKeyv } from 'tangolog/cache-manager';
import { LogMemory } from '../../../actors/log-memory.ts';
import { until } from '../../../shared-memory/testing/within.ts';

type Call = () => unknown;

const [name, directory] = process.argv.slice(2);
const module = join(directory, 'tasks.mjs');
const CRON = { key: 'job', cron: '@daily' };
const descriptors: number[] = [];

/** Each function prepares a call, and starts the shortage. */
const CALLS: Record<string, (tango: Tango) => Promise<Call>> = {
  async cron(tango) {
    const jobs = await tango.jobs('jobs');
    return inShortage(() => jobs.add(0, CRON));
  },
  async pool(tango) {
    return inShortage(() => runTask(tango));
  },
  async store() {
    return inShortage(() => open({ directory: join(directory, 'store'), processes: true }));
  },
  async keyv(tango) {
    const map = await tango.sortedMap('cache');
    return inShortage(() => createKeyv(map as never).set('key', 1));
  },
  async attach(tango) {
    await connectThreads(tango);
    return inShortage(() => attach(tango.handle));
  },
  /** The thread can connect, but the owner cannot accept the connection. */
  async 'attach with one descriptor'(tango) {
    const call = await CALLS.attach(tango);
    closeSync(descriptors.pop()!);
    return call;
  },
  /** As if another thread had used the last descriptor while tangolog was loading the packages. */
  async 'cached failure'(tango) {
    const jobs = await tango.jobs('jobs');
    const require = createRequire(import.meta.url);
    return inShortage(async () => {
      for (const each of descriptors.length > 0 ? ['croner', 'piscina'] : [])
        await outcomeOf(() => require(each));
      await jobs.add(0, CRON);
      await runTask(tango);
    });
  },
  /** The thread has started, but its task module cannot open a file. Node caches that error. */
  async 'task module'(tango) {
    const failure = "throw Object.assign(new Error('EMFILE'), { code: 'EMFILE' });";
    writeFileSync(module, failure);
    const pool = await tango.pool({ module, minThreads: 0, maxThreads: 1 });
    return () => pool.run('task').finally(writeTasks);
  },
};

/** Waits for both ends of every connection, because one that is dropped in a shortage frees a descriptor. */
async function connectThreads(tango: Tango): Promise<void> {
  const isSocket = (fd: string) =>
    statSync(`/proc/self/fd/${fd}`, { throwIfNoEntry: false })?.isSocket();
  const sockets = (): number => readdirSync('/proc/self/fd').filter(isSocket).length;
  const before = sockets();
  await attach(tango.handle);
  // The owner and the monitor listen. Actors and both clients connect to the monitor, and one to the owner.
  const connections = new LogMemory(tango.handle.buffers).sizes.actorThreads + 3;
  await until('every connection', () => sockets() === before + 2 + 2 * connections);
}

function inShortage(call: Call): Call {
  try {
    for (;;) descriptors.push(openSync('/dev/null', 'r'));
  } catch {
    return call;
  }
}

function writeTasks(): void {
  writeFileSync(module, 'export function task() {}');
}

async function runTask(tango: Tango): Promise<unknown> {
  return (await tango.pool({ module, maxThreads: 1 })).run('task');
}

async function outcomeOf(call: Call): Promise<string> {
  try {
    await call();
    return 'done';
  } catch (error) {
    const { code, message } = error as TangoError;
    return message.includes('EMFILE') ? `${code} EMFILE` : `${code} ${message}`;
  }
}

async function main(): Promise<void> {
  writeTasks();
  const call = await CALLS[name](await open());
  const first = await outcomeOf(call);
  for (const descriptor of descriptors.splice(0)) closeSync(descriptor);
  process.stdout.write(`${first}, ${await outcomeOf(call)}`, () => process.exit());
}

void main();
