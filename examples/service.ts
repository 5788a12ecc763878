/**
 * A complete service on one store: users, login sessions, a rate limit, a leaderboard, tags, a job queue,
 * a nightly job and metrics. There are no passwords: signing up returns a session token. It serves until
 * SIGINT or SIGTERM:
 *
 *     node service.js DIRECTORY PORT 4                                   four processes under node:cluster
 *     pm2 start service.js -i 4 --kill-timeout 30000 -- DIRECTORY PORT   four processes under PM2
 *     node service.js DIRECTORY PORT                                     one process, which locks the store
 *
 * With BACKUP=FOLDER, it adds its changes to an incremental backup in that folder every second. Create the
 * folder once (docs/operations/backups.md).
 * Without arguments, it runs in memory, sends itself some requests and exits.
 */
import cluster from 'node:cluster';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import { type AddressInfo, Server } from 'node:net';
import { isMainThread, Worker, workerData } from 'node:worker_threads';
import { attach, open, type Tango, type TangoHandle } from '../index.ts';

const SESSION_MS = 3_600_000;
const REQUESTS_PER_MINUTE = 100;
const { BACKUP = '', NODE_APP_INSTANCE } = process.env;

interface User {
  readonly score: number;
  readonly tags: readonly string[];
}

type Reply = [status: number, body?: unknown];

async function createHandler(tango: Tango): Promise<(request: IncomingMessage) => Promise<Reply>> {
  const users = await tango.map<string, User>('users', {
    indexes: { score: 'score', tag: { each: 'tags' } },
  });
  const sessions = await tango.map<string, string>('sessions');
  // The rate limit's counts. A crash may lose the latest counts, but requests need not wait for the disk.
  const hits = await tango.map<string, number>('hits', { durability: 'later' });
  const mail = await tango.jobs<string>('mail');

  /** Creates the user, the session and the welcome job. It runs in a transaction. */
  function signUp(name: string, tags: string[]): Reply {
    if (users.has(name)) return [409];
    const token = randomUUID();
    users.setSync(name, { score: 0, tags });
    sessions.setSync(token, name, { ttlMs: SESSION_MS });
    mail.addSync(name);
    return [201, token];
  }

  return async ({ method, url = '', headers }) => {
    const { pathname, searchParams: query } = new URL(url, 'http://localhost');
    const route = `${method} ${pathname}`;
    if (route === 'GET /metrics') return [200, tango.metrics()];
    if (route === 'POST /users') {
      const name = query.get('name');
      return name ? tango.transact(() => signUp(name, query.getAll('tag'))) : [400];
    }
    const name = sessions.get(headers.authorization ?? '');
    if (name === undefined) return [401];
    // `ttlMs` applies only to a new key, so the count resets a minute after the user's first request.
    const used = await hits.update(name, (count = 0) => count + 1, { ttlMs: 60_000 });
    if (used > REQUESTS_PER_MINUTE) return [429];
    switch (route) {
      case 'POST /points': {
        const points = Number(query.get('add'));
        if (!Number.isSafeInteger(points)) return [400];
        const user = await users.update(name, (old) => ({ ...old!, score: old!.score + points }));
        return [200, user.score];
      }
      case 'GET /me': {
        const { score, tags } = users.get(name)!;
        return [200, { name, score, tags, rank: users.count({ index: 'score', gt: score }) + 1 }];
      }
      case 'GET /top': {
        const best = users.range({ index: 'score', reverse: true, limit: 10 });
        return [200, Array.from(best, ([key, { score }]) => [key, score])];
      }
      case 'GET /tagged': {
        const tag = query.get('tag') ?? '';
        const tagged = users.range({ index: 'tag', equals: tag, limit: 10 });
        return [200, Array.from(tagged, ([key]) => key)];
      }
      default:
        return [404];
    }
  };
}

/** Runs the jobs in a worker thread. If the thread dies, its replacement retries them. */
async function runJobs(handle: TangoHandle): Promise<void> {
  await using tango = await attach(handle);
  // This thread does not wait for the disk. If a crash loses a job's completion, the job runs again.
  const mail = await tango.jobs<string>('mail', { durability: 'later' });
  const inboxes = await tango.map<string, string>('inboxes', { durability: 'later' });
  const nightly = await tango.jobs('nightly');
  const welcoming = mail.work((job) =>
    tango.transact(() => {
      inboxes.setSync(job.data, `Welcome, ${job.data}!`);
      job.finishSync();
    }),
  );
  const tidying = nightly.work(() => inboxes.clear());
  await Promise.all([welcoming, tidying]);
}

function startWorker(tango: Tango): Worker {
  const worker = new Worker(new URL(import.meta.url), { workerData: tango.handle });
  return worker.on('error', console.error).on('exit', (code) => {
    if (code !== 0) setTimeout(() => startWorker(tango), 100).unref();
  });
}

/** Makes a step of the backup every second, and a last step when the result is disposed. */
function startBackup(tango: Tango): AsyncDisposable {
  const step = () => tango.backup(BACKUP, { incremental: true });
  const timer = setInterval(() => step().catch(console.error), 1000);
  return {
    async [Symbol.asyncDispose]() {
      clearInterval(timer);
      await step();
    },
  };
}

/** Runs in the primary process of node:cluster, which starts, replaces and stops the servers. */
async function supervise(directory: string, processes: number): Promise<void> {
  await using tango = BACKUP ? await open({ directory, processes: true }) : undefined;
  await using _backup = tango && startBackup(tango);
  const replace = (): void => void cluster.fork();
  for (let i = 0; i < processes; i++) cluster.fork();
  cluster.on('exit', replace);
  await stopSignal();
  cluster.off('exit', replace);
  const servers = Object.values(cluster.workers ?? {}).map((server) => server!.process);
  await Promise.all(servers.map((server) => server.kill() && once(server, 'exit')));
}

/** The listeners stay installed, so that a second signal does not interrupt the shutdown. */
function stopSignal(): Promise<unknown> {
  return new Promise((resolve) => process.on('SIGINT', resolve).on('SIGTERM', resolve));
}

async function serve(directory?: string, port = '0'): Promise<void> {
  // The instances of PM2's cluster mode are node:cluster workers too.
  await using tango = await open(directory ? { directory, processes: cluster.isWorker } : {});
  // PM2 runs no code of ours in its primary process, so its first instance makes the backup.
  const makesBackup = BACKUP && (cluster.isPrimary || NODE_APP_INSTANCE === '0');
  await using _backup = makesBackup ? startBackup(tango) : undefined;
  const handleRequest = await createHandler(tango);
  // Every process adds the job at startup. It has a key, so it still runs only once per night.
  const nightly = await tango.jobs('nightly');
  await nightly.add(null, { key: 'empty inboxes', cron: '0 3 * * *', timeZone: 'Europe/Berlin' });
  const worker = startWorker(tango);
  let isStopping = false;
  const server = createServer(async (request, response) => {
    const [status, body = ''] = await handleRequest(request).catch(
      (error): Reply => [500, error.code],
    );
    response.statusCode = status;
    if (isStopping) response.setHeader('connection', 'close');
    response.end(typeof body === 'string' ? body : JSON.stringify(body));
  });
  await once(server.listen(Number(port), '127.0.0.1'), 'listening');
  const base = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  console.log(`listening on ${base}`);
  await (directory === undefined ? runDemo(base, tango, worker) : stopSignal());
  isStopping = true;
  // Except in the demo, only stop listening. server.close() would also close idle connections, on which a
  // request may be arriving.
  if (directory === undefined) server.close();
  else Server.prototype.close.call(server);
  await once(server, 'close');
  const queues = [await tango.jobs('mail'), nightly];
  await Promise.all(queues.map((jobs) => jobs.drain({ timeoutMs: 20_000 })));
}

async function runDemo(base: string, tango: Tango, worker: Worker): Promise<void> {
  const send = async (method: string, path: string, authorization = ''): Promise<string> => {
    const response = await fetch(base + path, { method, headers: { authorization } });
    return response.ok ? response.text() : `${response.status}`;
  };
  const inboxes = await tango.map('inboxes');
  const ann = await send('POST', '/users?name=ann&tag=chess&tag=go');
  await tango.until(() => inboxes.get('ann'));
  await worker.terminate();
  await send('POST', '/points?add=5', await send('POST', '/users?name=bob&tag=chess'));
  for (const path of ['/me', '/top', '/tagged?tag=go']) console.log(await send('GET', path, ann));
  for (let i = 0; i < REQUESTS_PER_MINUTE; i++) await send('GET', '/me', ann);
  console.log(
    `too many: ${await send('GET', '/me', ann)}, no session: ${await send('GET', '/me')}`,
  );
  console.log(`from the next worker: ${await tango.until(() => inboxes.get('bob'))}`);
  console.log(/^tangolog_threads .*/m.exec(await send('GET', '/metrics'))?.[0]);
  await (await tango.jobs('nightly')).runNow('empty inboxes');
  await tango.until(() => inboxes.size === 0);
  console.log('the nightly job has emptied the inboxes');
}

const [directory, port, processes] = process.argv.slice(2);
if (!isMainThread) void runJobs(workerData as TangoHandle);
else if (cluster.isPrimary && processes !== undefined) void supervise(directory, Number(processes));
// The channel to the primary process would keep a node:cluster worker alive.
else void serve(directory, port).then(() => cluster.isWorker && process.exit());
