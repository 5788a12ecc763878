/** Tests the log under failures of etcd members and of the network. */
import * as assert from 'uvu/assert';
import { Random } from '../../../actors/simulation/random.ts';
import { monotonicMs } from '../../../shared-memory/real-time.ts';
import { amount, inLongRun, SEED } from '../../../shared-memory/testing/amounts.ts';
import { freeze, unfreeze } from '../../../shared-memory/testing/freeze.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import { appendText, type Opened, opened } from './cluster-contract.ts';
import { EtcdAdmin } from './etcd-admin.ts';
import { EtcdCluster, etcdSuite, type Member } from './etcd-cluster.ts';
import { openIn } from './etcd-logs.ts';
import { FaultyProxy } from './faulty-proxy.ts';
import { Load } from './load.ts';
import { Recorder } from './recorder.ts';

const ROUNDS = amount('ETCD_FAULTS', { short: 1, long: 5 });
const CHAOS = amount('ETCD_CHAOS', { short: 2, long: 30 });
const WAIT_MS = 60_000 + 10_000 * Math.max(ROUNDS, CHAOS);
/**
 * A session timeout that outlasts every fault here. A former leader that was paused can expire shorter
 * sessions.
 */
const LONG_MS = 60_000;
const faults = etcdSuite('log in etcd, under faults');

let cluster: EtcdCluster;
let admin: EtcdAdmin;
let prefixes = 0;
let all: Opened[] = [];

/** Opens `count` processes on one log. Each process tries a different member first. */
async function open(count: number): Promise<Opened[]> {
  const prefix = `faults${++prefixes}`;
  const { endpoints } = cluster;
  all = await Promise.all(
    Array.from({ length: count }, (_, i) => {
      const own = [...endpoints.slice(i), ...endpoints.slice(0, i)];
      return opened({ open: () => openIn({ endpoints: own, prefix }, LONG_MS) });
    }),
  );
  return all;
}

/** Opens another process that can reach etcd only through the returned proxy. */
async function openOver(sessionTimeoutMs = LONG_MS): Promise<[Opened, FaultyProxy]> {
  const link = await FaultyProxy.to(cluster.endpoints[0]);
  const etcd = { endpoints: [link.url], prefix: `faults${prefixes}` };
  const one = await opened({ open: () => openIn(etcd, sessionTimeoutMs) });
  all.push(one);
  return [one, link];
}

/** Starts an append whose first attempt stays in the proxy until the test delivers it. */
async function strandAppend(
  { log }: Opened,
  link: FaultyProxy,
  text: string,
  then = (): void => {},
): Promise<Promise<number>[]> {
  link.hold();
  const append = appendText(log, text, 1);
  await until('it was sent', () => link.holds(text));
  link.strand();
  then();
  return [append];
}

function countOf({ seen }: Opened, wanted: string): number {
  return seen.batches.filter(({ text }) => text === wanted).length;
}

async function appendsMore(load: Load, count: number): Promise<void> {
  const from = load.appended;
  await until(`${count} more appends`, () => load.appended >= from + count);
}

async function findLeader(): Promise<Member> {
  for (;;) {
    for (const member of cluster.members) {
      const one = new EtcdAdmin({ endpoints: [member.url] });
      const isLeader = await one.isLeader();
      one.close();
      if (isLeader) return member;
    }
  }
}

function test(name: string, body: () => Promise<void>): void {
  faults(name, () => within(WAIT_MS, name, body()));
}

faults.before(async () => {
  cluster = await EtcdCluster.start({ members: 3 });
  admin = new EtcdAdmin({ endpoints: cluster.endpoints });
});
faults.after.each(async () => {
  await Promise.all(all.splice(0).map(({ log }) => log.close()));
});
faults.after(async () => {
  admin.close();
  await cluster.stop();
});

test('killing leaders under load loses and duplicates nothing', async () => {
  const load = new Load(await open(3));
  for (let i = 0; i < ROUNDS; i++) {
    await appendsMore(load, 20);
    const leader = await findLeader();
    await leader.kill();
    await appendsMore(load, 20);
    await leader.start();
  }
  await load.end();
  await load.check();
  load.checkErrors();
});

inLongRun(test)('the log continues while members are paused under load', async () => {
  const load = new Load(await open(3));
  for (let i = 0; i < ROUNDS; i++) {
    await appendsMore(load, 20);
    // Pause followers too.
    const member = i % 2 === 0 ? await findLeader() : cluster.members[i % 3];
    await freeze(member.pid);
    await appendsMore(load, 20);
    unfreeze(member.pid);
  }
  await load.end();
  await load.check();
  load.checkErrors();
});

inLongRun(test)('appends continue after a majority of members restarts', async () => {
  const load = new Load(await open(2));
  await appendsMore(load, 20);
  const lost = cluster.members.slice(1);
  await Promise.all(lost.map((member) => member.kill()));
  await Promise.all(lost.map((member) => member.start()));
  await appendsMore(load, 20);
  await load.end();
  await load.check();
  load.checkErrors();
});

inLongRun(test)('survives trims and etcd compaction under load', async () => {
  const logs = await open(3);
  const load = new Load(logs);
  for (let i = 0; i < 5 * ROUNDS; i++) {
    await appendsMore(load, 20);
    const { log, seen } = logs[i % 3];
    // This process may not have received any batch yet.
    await log.sync();
    const last = seen.batches.at(-1)!.position;
    await log.trim(last - 10);
    assert.ok(seen.base > last - 20, 'it is trimmed as far as whole batches allow');
    if (i % 3 === 0) await admin.compact();
  }
  await load.end();
  await load.check();
  await logs[0].log.trim(logs[0].seen.batches.at(-1)!.position);
  const batches = (await admin.keys(`faults${prefixes}/log/`)).filter((key) => /\d+$/.test(key));
  assert.is(batches.length, 1 + logs.length, 'only one batch and the live processes remain');
  load.checkErrors();
});

test('an attempt that arrives after its batch was trimmed changes nothing', async () => {
  const [other] = await open(1);
  const [one, link] = await openOver();
  const [append] = await strandAppend(one, link, 'once');
  const position = await append;
  await one.log.trim(position + 1);
  await link.deliver();
  // etcd processes the late attempt before it finishes these appends.
  for (let i = 0; i < 10; i++) await appendText(other.log, 'later');
  assert.equal(countOf(other, 'once'), 1);
  assert.is(await one.log.sync(), 51);
  await link.close();
});

inLongRun(test)('an attempt that arrives after its session expired changes nothing', async () => {
  const [other] = await open(1);
  const [one, link] = await openOver(1000);
  const [append] = await strandAppend(one, link, 'never', () => link.cut());
  const { process } = one.log;
  await until('its session expires', () => !other.seen.alive.has(process));
  assert.ok(
    one.seen.livesUntilMs < monotonicMs(),
    'the session does not expire before its reported deadline',
  );
  link.restore();
  assert.is(await append.catch((error) => error.code), 'ERR_SESSION_EXPIRED');
  await until('it rejoins', () => one.seen.lapses === 1 && other.seen.alive.has(process));
  await link.deliver();
  for (let i = 0; i < 10; i++) await appendText(other.log, 'later');
  assert.equal(countOf(other, 'never'), 0);
  assert.is(await one.log.sync(), 50);
  await link.close();
});

test("a disconnected process catches up after etcd's history is compacted", async () => {
  const [other] = await open(1);
  const [one, link] = await openOver();
  await appendText(other.log, 'before');
  link.cut();
  for (let i = 0; i < 30; i++) await appendText(other.log, `${i}`);
  await admin.compact();
  link.restore();
  assert.is(await one.log.sync(), await other.log.sync());
  assert.equal(...Recorder.common(one.seen, other.seen));
  assert.equal([one.seen.batches.length, one.seen.passes, one.seen.lapses], [31, 0, 0]);
  await link.close();
});

test('a process that was disconnected during a trim resumes after the trim', async () => {
  const [other] = await open(1);
  const [one, link] = await openOver();
  link.cut();
  const lost = one.log.append(1, Buffer.from('lost'), {}).catch((error) => error.code);
  await appendText(other.log, 'unseen');
  await other.log.trim(6);
  link.restore();
  // The process cannot know whether its append was among the trimmed batches.
  assert.is(await lost, 'ERR_TIMEOUT');
  assert.equal([one.seen.passes, one.seen.base, one.seen.lapses], [1, 6, 0]);
  assert.is(await appendText(one.log, 'again'), 6);
  assert.is(await other.log.sync(), 11);
  assert.equal(
    [one, other].flatMap(({ seen }) => seen.violations),
    [],
  );
  await link.close();
});

test(`all processes see one log under random faults (SEED=${SEED})`, async () => {
  const random = new Random(SEED);
  const links = await Promise.all(cluster.endpoints.map((url) => FaultyProxy.to(url)));
  const prefix = `faults${++prefixes}`;
  all = await Promise.all(
    cluster.members.map((_, i) => {
      const endpoints = [links[i].url, cluster.endpoints[(i + 1) % 3]];
      return opened({ open: () => openIn({ endpoints, prefix, timeoutMs: 5000 }, 3000) });
    }),
  );
  const load = new Load(all);
  for (let i = 0; i < CHAOS; i++) {
    const [member, link, { log, seen }] = [cluster.members, links, all].map((one) =>
      random.pick<unknown>(one),
    ) as [Member, FaultyProxy, Opened];
    const ms = random.below(1500);
    const what = random.pick(['kill', 'pause', 'cut', 'break', 'trim', 'compact']);
    if (what === 'kill') await member.kill();
    if (what === 'pause') await freeze(member.pid);
    if (what === 'cut') link.cut();
    if (what === 'break') link.break();
    if (what === 'trim') await log.trim((seen.batches.at(-1)?.position ?? 0) - 50).catch(() => {});
    if (what === 'compact') await admin.compact().catch(() => {});
    await new Promise((resolve) => setTimeout(resolve, ms));
    if (what === 'kill') await member.start();
    if (what === 'pause') unfreeze(member.pid);
    if (what === 'cut') link.restore();
  }
  await appendsMore(load, 20);
  await load.end();
  await load.check();
  await Promise.all(all.splice(0).map(({ log }) => log.close()));
  await Promise.all(links.map((link) => link.close()));
});

faults.run();
