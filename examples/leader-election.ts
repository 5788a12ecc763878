/**
 * Leader election among threads: when the leader dies, the next candidate acquires the lock. The lock's
 * fencing token is a number that increases with each holder. A leader checks its token in every transaction,
 * so a former leader can change nothing.
 */
import { once } from 'node:events';
import { isMainThread, threadId, Worker, workerData } from 'node:worker_threads';
import { attach, open, TangoError, type TangoHandle } from '../index.ts';

interface Term {
  readonly token: number;
  readonly leader: number;
}

const CANDIDATES = 4;
const TERMS = 3;

async function campaign(handle: TangoHandle): Promise<void> {
  await using tango = await attach(handle);
  const lock = await tango.lock('leader');
  const term = await tango.register<Term>('term');
  const work = await tango.map<number, number>('work by token');
  const hold = await lock.acquire();
  await tango.transact(() => {
    if ((term.get()?.token ?? 0) < hold.token) {
      term.setSync({ token: hold.token, leader: threadId });
    }
  });
  for (;;) {
    await tango.transact(() => {
      // Check the token in the same transaction as the change, so a replaced leader changes nothing.
      if (lock.holder?.token !== hold.token) throw new Error('no longer the leader');
      work.setSync(hold.token, (work.get(hold.token) ?? 0) + 1);
    });
    await new Promise((resolve) => setTimeout(resolve, 1));
  }
}

async function main(): Promise<void> {
  await using tango = await open();
  const term = await tango.register<Term>('term');
  const work = await tango.map<number, number>('work by token');
  const threads = new Map<number, Worker>();
  for (let i = 0; i < CANDIDATES; i++) {
    const worker = new Worker(new URL(import.meta.url), { workerData: tango.handle });
    threads.set(worker.threadId, worker);
  }
  for (let token = 1; token <= TERMS; token++) {
    await tango.until(() => (work.get(token) ?? 0) > 10);
    const leader = term.get()?.leader ?? 0;
    console.log(
      `term ${token}: leader ${term.get()?.token === token ? 'at work' : 'unknown'}, killed`,
    );
    await threads.get(leader)?.terminate();
    threads.delete(leader);
  }
  await tango.until(() => work.get(TERMS + 1));
  console.log(
    `term ${TERMS + 1}: the last candidate leads; terms seen: ${[...work.keys()].join(' ')}`,
  );

  const exits = [...threads.values()].map((worker) => once(worker, 'exit'));
  await tango.close();
  await Promise.all(exits);
}

/** Ignores ERR_CLOSED, which is how a worker learns that the program is ending. */
function ignoreClosed(error: unknown): void {
  if (!(error instanceof TangoError) || error.code !== 'ERR_CLOSED') throw error;
}

if (isMainThread) void main();
else void campaign(workerData as TangoHandle).catch(ignoreClosed);
