import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../../actors/simulation/random.ts';
import { amount, SEED } from '../../../shared-memory/testing/amounts.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { appendText, type Opened, opened, testContract } from './cluster-contract.ts';
import { Load } from './load.ts';
import { MemoryCluster } from './memory-cluster.ts';
import type { MemoryLog } from './memory-log.ts';
import { Recorder } from './recorder.ts';

const ROUNDS = amount('CLUSTER_ROUNDS', { short: 100, long: 1000 });
const memoryCluster = suite(`cluster in memory (SEED=${SEED})`);

testContract(memoryCluster, () => new MemoryCluster({ random: new Random(SEED) }));

async function open(
  cluster: MemoryCluster,
  count: number,
): Promise<(Opened & { log: MemoryLog })[]> {
  const all = await Promise.all(Array.from({ length: count }, () => opened(cluster)));
  return all as (Opened & { log: MemoryLog })[];
}

memoryCluster('some appends time out, and some of those still take effect', async () => {
  const cluster = new MemoryCluster({ random: new Random(SEED), lossRate: 0.3, delayMsMax: 0 });
  const all = await open(cluster, 2);
  const load = new Load(all);
  await until('many appends', () => load.appended > 200);
  await load.end();
  await load.check();
  assert.equal([...load.errors], ['ERR_TIMEOUT']);
  assert.ok(
    all[0].seen.batches.length > load.appended,
    'some unacknowledged batches are in the log',
  );
  await Promise.all(all.map(({ log }) => log.close()));
});

memoryCluster('a disconnected process catches up, or skips what was trimmed', async () => {
  const cluster = new MemoryCluster({ random: new Random(SEED), timeoutMs: 20 });
  const [a, b] = await open(cluster, 2);
  a.log.cutOff();
  await appendText(b.log, 'one');
  assert.is(await a.log.append(1, Buffer.from('x'), {}).catch(({ code }) => code), 'ERR_TIMEOUT');
  a.log.reconnect();
  await a.log.sync();
  assert.equal([a.seen.batches[0].text, a.seen.passes], ['one', 0]);
  a.log.cutOff();
  await appendText(b.log, 'two');
  await b.log.trim(await b.log.sync());
  a.log.reconnect();
  await a.log.sync();
  assert.equal([a.seen.passes, a.seen.base], [1, b.seen.base]);
  assert.equal(...Recorder.common(a.seen, b.seen));
  await Promise.all([a.log.close(), b.log.close()]);
});

memoryCluster('a process whose session expires fails its appends and rejoins', async () => {
  const cluster = new MemoryCluster({ random: new Random(SEED), delayMsMax: 10 });
  const [a, b] = await open(cluster, 2);
  const load = new Load([a]);
  await until('some appends', () => load.appended > 5);
  const { length } = b.seen.batches;
  await a.log.lapse();
  assert.is(a.seen.lapses, 1);
  await until('more appends', () => load.appended > length + 10);
  await load.end();
  await load.check();
  assert.ok([...load.errors].every((code) => code === 'ERR_SESSION_EXPIRED'));
  await until('the other process sees it alive', () => b.seen.alive.has(a.log.process));
  await Promise.all([a.log.close(), b.log.close()]);
});

memoryCluster("a process's status text is cleared when its session expires", async () => {
  const cluster = new MemoryCluster({ random: new Random(SEED), delayMsMax: 10 });
  const [a, b] = await open(cluster, 2);
  const heard = (): string | undefined => b.seen.alive.get(a.log.process);
  await a.log.publish('before');
  await until('the status arrives', () => heard() === 'before');
  const late = a.log.publish('late').catch(({ code }) => code);
  await a.log.lapse();
  await until(
    'the other process sees it alive',
    () => heard() !== 'before' && heard() !== undefined,
  );
  assert.is(await late, 'ERR_SESSION_EXPIRED');
  assert.is(heard(), '');
  await a.log.publish('after');
  await until('the status arrives', () => heard() === 'after');
  await Promise.all([a.log.close(), b.log.close()]);
});

memoryCluster('a killed process is reported dead when its session expires', async () => {
  const cluster = new MemoryCluster({ random: new Random(SEED), sessionTimeoutMs: 50 });
  const [a, b] = await open(cluster, 2);
  a.log.kill();
  await until('it is dead', () => !b.seen.alive.has(a.log.process));
  assert.ok(a.seen.livesUntilMs > 0 && b.seen.lapses === 0);
  cluster.destroy();
  await until('the log ends', () => b.seen.end !== undefined);
  await b.log.close();
});

memoryCluster('all processes see one log under random faults', async () => {
  const random = new Random(SEED);
  const options = { random: random.fork('cluster'), lossRate: 0.05, timeoutMs: 30, delayMsMax: 1 };
  const cluster = new MemoryCluster(options);
  const all = await open(cluster, 4);
  const load = new Load(all, 2);
  for (let round = 0; round < ROUNDS; round++) {
    const { log } = random.pick(all);
    const what = random.below(4);
    if (what === 0) log.cutOff();
    else if (what === 1) await log.lapse().catch(() => {});
    else if (what === 2) await log.trim(random.below(1000)).catch(() => {});
    await cluster.delay();
    if (what === 0) log.reconnect();
  }
  await load.end();
  await load.check();
  await Promise.all(all.map(({ log }) => log.close()));
});

memoryCluster.run();
