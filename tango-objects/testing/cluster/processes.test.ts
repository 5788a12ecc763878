/**
 * Two processes with two threads each share a log in a three-member etcd cluster, while members and
 * processes are killed or paused. Every acknowledged append must be present exactly once, and the
 * transactions must be strictly serializable. For a longer run:
 *
 *     CLUSTER_FAULTS=100 node dist/tango-objects/testing/cluster/processes.test.js
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { extname, join } from 'node:path';
import * as assert from 'uvu/assert';
import { Random } from '../../../actors/simulation/random.ts';
import { EtcdCluster, etcdSuite } from '../../../runtime/cluster/testing/etcd-cluster.ts';
import { amount, SEED } from '../../../shared-memory/testing/amounts.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import { open } from '../../tango.ts';
import { checkStrictSerializability } from '../checkers/strict-serializability.ts';
import { historyOf, type Note } from './list-transactions.ts';
import { OPTIONS, type ProcessConfig } from './process-worker.ts';

const FAULTS = amount('CLUSTER_FAULTS', { short: 0, long: 8 });
const ENTRY = new URL(`./process-worker${extname(import.meta.url)}`, import.meta.url);
const PROCESSES = 2;
/** The total number of acknowledged transactions between two faults. */
const TRANSACTIONS_BETWEEN_FAULTS = 30;
const DEADLINE_MS = 60_000;
const POLL_MS = 50;

const processes = etcdSuite('processes that share a log in etcd');

class Fixture {
  readonly random = new Random(SEED);
  readonly folder = mkdtempSync(join(tmpdir(), 'tangolog-cluster-'));
  readonly etcd: EtcdCluster;
  readonly #children: ChildProcess[] = [];
  #clients = 0;

  constructor(etcd: EtcdCluster) {
    this.etcd = etcd;
  }

  get options() {
    return { endpoints: this.etcd.endpoints, prefix: 'processes' };
  }

  async start(place: number): Promise<void> {
    const child = fork(ENTRY, { execArgv: [] });
    this.#children[place] = child;
    const order: ProcessConfig = {
      etcd: this.options,
      client: (this.#clients += 2),
      seed: SEED,
      folder: this.folder,
    };
    child.send(order);
    await within(DEADLINE_MS, 'a process opens the log', once(child, 'message'));
  }

  async kill(place: number): Promise<void> {
    const child = this.#children[place];
    const ended = once(child, 'exit');
    child.kill('SIGKILL');
    await ended;
  }

  async stop(): Promise<void> {
    const ended = this.#children.map((child) => once(child, 'exit'));
    for (const child of this.#children) child.send('stop');
    const codes = await within(DEADLINE_MS, 'all processes end', Promise.all(ended));
    for (const [code] of codes) assert.is(code, 0);
  }

  notes(): readonly Note[] {
    return readdirSync(this.folder).flatMap((name) => {
      const lines = readFileSync(join(this.folder, name), 'utf8').split('\n');
      // Drop the last line, which is incomplete if the process was killed while writing it.
      lines.pop();
      return lines.map((line) => JSON.parse(line) as Note);
    });
  }

  /** Waits until BETWEEN more transactions have been acknowledged. */
  async work(): Promise<void> {
    const acknowledged = (): number => {
      const isOk = ({ outcome }: Note): boolean => outcome === 'ok';
      return this.notes().filter(isOk).length;
    };
    const wanted = acknowledged() + TRANSACTIONS_BETWEEN_FAULTS;
    const reached = async (): Promise<void> => {
      while (acknowledged() < wanted) await new Promise((done) => setTimeout(done, POLL_MS));
    };
    await within(DEADLINE_MS, `${TRANSACTIONS_BETWEEN_FAULTS} transactions`, reached());
  }

  end(): void {
    for (const child of this.#children) child.kill('SIGKILL');
    rmSync(this.folder, { recursive: true });
  }
}

async function injectFault(fixture: Fixture, number: number): Promise<void> {
  const { random, etcd } = fixture;
  const place = random.below(PROCESSES);
  const member = etcd.members[number % 3];
  const next = etcd.members[(number + 1) % 3];
  const kind = random.below(8);
  if (kind === 0) {
    await fixture.kill(place);
    await fixture.start(place);
  } else if (kind === 1) {
    member.pause();
    await fixture.work();
    member.resume();
  } else if (kind === 2) {
    await Promise.all([member.kill(), next.kill()]);
    await Promise.all([member.start(), next.start()]);
  } else {
    // The members are killed in rotation, so the leader is among them.
    await member.kill();
    await fixture.work();
    await member.start();
  }
}

(FAULTS > 0 ? processes : processes.skip)(
  `transactions are strictly serializable and none is lost: SEED=${SEED}`,
  async () => {
    const fixture = new Fixture(await EtcdCluster.start({ members: 3 }));
    try {
      for (let place = 0; place < PROCESSES; place++) await fixture.start(place);
      for (let i = 0; i < FAULTS; i++) {
        await fixture.work();
        await injectFault(fixture, i);
      }
      await fixture.work();
      await fixture.stop();
      const tango = await open({ ...OPTIONS, etcd: fixture.options });
      const lists = await tango.map<string, number[]>('lists');
      const values = new Set([...lists].flatMap(([, list]) => list));
      await tango.close();
      const history = historyOf(fixture.notes());
      const { verdict, explanation, happened } = checkStrictSerializability(history);
      assert.is(verdict, 'ok', explanation);
      assert.ok(happened > history.length / 2, 'most of them take place');
      for (const { outcome, operations } of history) {
        for (const one of operations) {
          const isLost =
            outcome === 'ok' && one.type === 'append' && !values.has(one.value as number);
          assert.not(isLost, `acknowledged and lost: ${JSON.stringify(one)}`);
        }
      }
    } finally {
      fixture.end();
      await fixture.etcd.stop();
    }
  },
);

processes.run();
