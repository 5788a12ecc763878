/** Sessions, rate limits, a cache and jobs under node:cluster, while workers are killed and replaced. */
import assert from 'node:assert/strict';
import cluster, { type Worker } from 'node:cluster';
import { once } from 'node:events';
import { Agent } from 'node:http';
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { suite } from 'uvu';
import { open, type Tango } from '../../index.ts';
import { amount, inLongRun } from '../../shared-memory/testing/amounts.ts';
import { sleep, until, within } from '../../shared-memory/testing/within.ts';
import { post } from './http-client.ts';
import { SHARED } from './places.ts';

const SERVER = new URL(`./node-cluster-worker${extname(import.meta.url)}`, import.meta.url);
const KILLS = amount('KILLS', { short: 1, long: 1 });
const WORKERS = 3;
const BROWSERS = 8;
/** Each browser rotates among this many connections, so its requests reach different workers. */
const CONNECTIONS = 3;
/** The pause before each request, which leaves CPU time for the start of a worker. */
const PAUSE_MS = 10;

const nodeCluster = suite('adapters and jobs under node:cluster');

inLongRun(nodeCluster)('nothing is lost or counted twice when workers are killed', async () => {
  const options = SHARED.options();
  await using tango = await open(options);
  const args = [JSON.stringify(options)];
  cluster.setupPrimary({ exec: fileURLToPath(SERVER), args, execArgv: [] });
  try {
    const [port] = await Promise.all(Array.from({ length: WORKERS }, startWorker));
    const traffic = new Traffic(port);
    for (let i = 0; i < KILLS; i++) {
      await traffic.during(() => replaceWorker(tango, traffic, `hang ${i}`));
    }
    const { unanswered } = traffic;
    traffic.pids.clear();
    await traffic.during(() => until('all workers respond', () => traffic.pids.size === WORKERS));
    assert.equal(traffic.unanswered, unanswered, 'requests fail only when a worker is killed');

    // A killed worker may have counted a request without answering it.
    const [counted] = (await tango.map<string, number>('hits')).values();
    const answered = traffic.hits.length;
    assert.equal(new Set(traffic.hits).size, answered);
    assert.equal(Math.max(...traffic.hits), counted);
    assert.ok(counted <= answered + unanswered, `${counted} > ${answered} + ${unanswered}`);
    assert.equal((await tango.map('sessions')).size, BROWSERS);

    const burst = Array.from({ length: 60 }, () => post(port, false, '/limited'));
    const statuses = (await Promise.all(burst)).map(({ status }) => status).sort();
    assert.deepEqual(statuses, [...Array(25).fill(200), ...Array(35).fill(429)]);

    const jobs = await tango.jobs('jobs');
    const completions = await tango.map<string, number>('completions');
    await until('all jobs end', () => jobs.stats().waiting + jobs.stats().running === 0);
    assert.equal(jobs.stats().failed, 0);
    assert.deepEqual(new Set(completions.values()), new Set([1]));
    const missing = traffic.jobs.filter((job) => !completions.has(job));
    assert.deepEqual(missing, []);
  } finally {
    await Promise.all(liveWorkers().map(kill));
  }
});

/** Browsers that send one request after another, and check the session and the cache in each response. */
class Traffic {
  /** The limiter's count in each response. */
  readonly hits: number[] = [];
  /** The jobs that were acknowledged. */
  readonly jobs: string[] = [];
  readonly pids = new Set<number>();
  unanswered = 0;
  /** New requests wait for this promise. */
  gate: Promise<unknown> = Promise.resolve();
  readonly #port: number;
  readonly #browsers = Array.from({ length: BROWSERS }, (_, name) => ({
    name,
    cookie: '',
    sent: 0,
    acknowledged: 0,
  }));

  constructor(port: number) {
    this.#port = port;
  }

  /** Sends requests on new connections, and runs `action` once all connections are established. */
  async during(action: () => Promise<void>): Promise<void> {
    let isOver = false;
    const targets = this.#browsers.map(({ sent }) => sent + 3 * CONNECTIONS);
    const loops = this.#browsers.map(async ({ name }) => {
      const agents = Array.from({ length: CONNECTIONS }, () => new Agent({ keepAlive: true }));
      try {
        for (let i = 0; !isOver; i++) await this.#visit(name, agents[i % CONNECTIONS]);
      } finally {
        for (const agent of agents) agent.destroy();
      }
    });
    const acted = until('the browsers connect', () =>
      this.#browsers.every(({ name, acknowledged }) => acknowledged >= targets[name]),
    ).then(action);
    await Promise.race([acted, ...loops]).finally(() => (isOver = true));
    await Promise.all(loops);
  }

  async #visit(name: number, agent: Agent): Promise<void> {
    await sleep(PAUSE_MS);
    await this.gate;
    const browser = this.#browsers[name];
    const job = `${name}/${++browser.sent}`;
    const { cookie } = browser;
    const reply = await post(this.#port, agent, `/visit/${job}`, { cookie }).catch((error) => {
      if (error.code !== 'ECONNRESET' && error.code !== 'EPIPE') throw error;
      this.unanswered++;
    });
    if (reply === undefined) return;
    assert.equal(reply.status, 200, reply.body);
    const { hit, previous, pid } = JSON.parse(reply.body);
    for (const visit of previous) {
      assert.ok(visit >= browser.acknowledged && visit < browser.sent, `${job}: ${reply.body}`);
    }
    browser.acknowledged = browser.sent;
    browser.cookie = reply.cookie ?? cookie;
    this.hits.push(hit);
    this.jobs.push(job);
    this.pids.add(pid);
  }
}

/** Kills a worker while it runs `job`, and waits for its replacement and for the job's next attempt. */
async function replaceWorker(tango: Tango, traffic: Traffic, job: string): Promise<void> {
  const hanging = await tango.map<string, number>('hanging');
  const completions = await tango.map('completions');
  await (await tango.jobs('jobs')).add(job, { backoffMs: 1, priority: 1 });
  await until('a worker takes the job', () => hanging.has(job));
  // node:cluster loses a connection that it passes to a dying worker, so none is opened meanwhile.
  traffic.gate = kill(liveWorkers().find(({ process }) => process.pid === hanging.get(job))!);
  await traffic.gate;
  await startWorker();
  await until('another worker completes the job', () => completions.has(job));
}

/** Resolves to the port, which all workers share. */
async function startWorker(): Promise<number> {
  const [{ port }] = await within(60_000, 'a worker listens', once(cluster.fork(), 'listening'));
  return port;
}

function liveWorkers(): Worker[] {
  return Object.values(cluster.workers ?? {}).flatMap((worker) => worker ?? []);
}

function kill(worker: Worker): Promise<unknown> {
  const gone = Promise.all([once(worker, 'exit'), once(worker, 'disconnect')]);
  worker.process.kill('SIGKILL');
  return within(60_000, 'a worker exits', gone);
}

nodeCluster.run();
