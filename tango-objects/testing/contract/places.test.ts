/**
 * Runs the contracts on disk and over etcd, on both links. It also tests, in every storage location, what
 * the models cannot express: the jobs and permits of killed threads pass to other threads, and exports,
 * history and feeds reflect that.
 */

import * as fc from 'fast-check';
import * as assert from 'uvu/assert';
import { inLongRun, SEED } from '../../../shared-memory/testing/amounts.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import type { JobChange } from '../../jobs/job-change.ts';
import { TangoJobs } from '../../jobs/tango-jobs.ts';
import { TangoLock } from '../../lock/tango-lock.ts';
import type { Tango } from '../../tango.ts';
import type { PeerScope } from '../processes/peer-worker.ts';
import { OpenedLogs } from '../support/opened-logs.ts';
import { feedOf } from '../support/readers.ts';
import { CONTRACT_CASES, exportOf } from './contract-cases.ts';
import { ContractFixture } from './contract-fixture.ts';
import { CONTRACTS } from './contracts.ts';
import { Caller, expectSame, ModelCaller } from './object-contract.ts';
import { atLocation, LOCATIONS, LogLocations } from './places.ts';
import { runStep, stepsOf } from './steps.ts';

const RUNS = Number(process.env.RUNS ?? 1);
/**
 * Every change waits for the disk here, so only a subset runs by default. With `RUNS=` set, all objects run
 * all cases.
 */
const IS_FULL_RUN = process.env.RUNS !== undefined;
const OBJECTS = CONTRACTS.filter(({ name }) => IS_FULL_RUN || /map|jobs|lock/.test(name));
const CASES = Object.entries(CONTRACT_CASES).filter(
  ([name]) => IS_FULL_RUN || !/values|conflicts/.test(name),
);
/** The number of kills on each link. */
const KILLS = Number(process.env.KILLS ?? 2);
const JOBS_PER_THREAD = 20;
const JOBS = 2 * KILLS * JOBS_PER_THREAD + 10;
const PERMITS = 3;
const WAIT_MS_MAX = 120_000;

const logs = new OpenedLogs({
  logBytes: 2 ** 26,
  actorThreads: 1,
  compaction: false,
  link: 'direct',
});
const all = logs.suite('places');
const test = inLongRun(all);
const places = new LogLocations();

all.after(() => places.close());

for (const place of LOCATIONS.slice(1)) {
  const inPlace = atLocation(place, test);
  inPlace(`objects satisfy their contracts ${place}, SEED=${SEED}`, async () => {
    const fixture = await ContractFixture.open(await places.newLog(place));
    try {
      // Iterate over the cases first, so that the large values come last and are not in any checkpoint.
      for (const [name, check] of CASES) {
        for (const contract of OBJECTS) {
          const checked = check(contract, fixture, { seed: SEED, runs: RUNS, shrinks: false });
          await within(WAIT_MS_MAX, 'its end', checked).catch((cause: Error) => {
            throw new Error(`${contract.name}: ${name}: ${cause.message}`, { cause });
          });
        }
      }
    } finally {
      await fixture.close();
    }
  });

  inPlace(
    `two clients alternate while one does not wait for the disk, ${place}, SEED=${SEED}`,
    async () => {
      const clients = await places.twoClients(logs, place);
      for (const contract of OBJECTS) {
        const { name, options, calls } = contract;
        const later = { ...contract, options: Object.assign({ durability: 'later' }, options) };
        const callers = [
          await Caller.open(later, clients[0], name),
          await Caller.open(contract, clients[1], name),
        ];
        const steps = (
          await fc.sample(stepsOf(calls, 12), { seed: SEED, numRuns: 4 * RUNS })
        ).flat();
        let model = new ModelCaller(contract);
        for (const [i, step] of steps.entries()) {
          await clients[i % 2].sync();
          expectSame(callers[i % 2].observe(), model.observe(), `${name} before step ${i}`);
          model = await runStep(callers[i % 2], model, step);
        }
      }
    },
  );
}

for (const place of LOCATIONS) {
  const inPlace = atLocation(place, test);
  inPlace(`a feed reports the time at which a cleared range was evaluated, ${place}`, async () => {
    const [tango, other] = await places.twoClients(logs, place);
    const map = await tango.sortedMap<number, number>('map');
    const before = Date.now();
    await tango.transact(() => {
      for (const key of [1, 2, 3, 4]) void map.importEntry(key, 0, key === 1 ? before : 2 * before);
      map.clearSync({ offset: 1, limit: 1 });
    });
    const feed = (await feedOf(other, 'map', 0)) as { now: number }[];
    const reported = feed.find((operation) => 'clearRange' in operation)!;
    assert.equal(reported, { clearRange: { offset: 1, limit: 1 }, now: reported.now });
    assert.ok(reported.now >= before && reported.now <= Date.now());
    assert.equal([...(await other.sortedMap('map')).keys()], [2, 4]);
  });

  inPlace(
    `jobs and permits of killed threads pass to other threads, ${place}, SEED=${SEED}`,
    async () => {
      const clients = await places.twoClients(logs, place);
      const [tango, other] = clients;
      const [jobs, tokens] = [
        await tango.jobs('jobs'),
        await tango.map<string, number[]>('tokens'),
      ];
      const lock = await tango.lock('lock', { permits: PERMITS });
      const keys = Array.from({ length: JOBS }, (_, i) => `job ${i}`).sort();
      await Promise.all(keys.map((key) => jobs.add(0, { key, backoffMs: 1, retries: 1000 })));
      const from = await tango.sync();
      const heldJobs = await Promise.all(clients.map((one, seat) => killHolders(one, seat, keys)));

      const otherJobs = await other.jobs('jobs');
      await otherJobs.add('fails', { key: 'fails', retries: 1, backoffMs: 1 });
      await tango.sync();
      const work = jobs.work(async (job) => {
        if (job.data === 'fails') throw new Error('as always');
        await using hold = await lock.acquire();
        await tango.transact(() => {
          tokens.updateSync(job.key, (before = []) => [...before, hold.token]);
          job.finishSync();
        });
      });
      await until(
        'all jobs have finished',
        () => tokens.size === JOBS && jobs.stats().failed === 1,
      );
      await jobs.drain();
      await until('all permits are free', () => lock.holders.length + lock.waiting === 0);
      const used = [...tokens.values()].flat();
      assert.equal(
        [used.length, new Set(used).size],
        [JOBS, JOBS],
        'once each, with its own token',
      );
      await other.sync();
      assert.equal(otherJobs.stats(), { waiting: 0, running: 0, failed: 1, lateMs: 0 });

      const reported = (await feedOf(other, 'jobs', from)) as JobChange[];
      assert.equal(reported.flatMap((one) => ('finish' in one ? one.finish : [])).sort(), keys);
      const back = reported.flatMap((one) => ('giveBack' in one ? one.giveBack : []));
      for (const { key, position } of heldJobs.flat()) {
        const past = await other.at(position);
        const running = (await past.object(TangoJobs, 'jobs')).list('running');
        assert.ok(running.some((job) => job.key === key) && back.includes(key), key);
        const { length } = (await past.object(TangoLock, 'lock')).holders;
        assert.ok(length >= 1 && length <= PERMITS, `holders: ${length}`);
      }
      await logs.close();
      await work;
    },
  );
}

/**
 * Starts and kills workers. Resolves to the job that each worker held and a position at which it held the
 * job.
 */
async function killHolders(tango: Tango, seat: number, keys: readonly string[]) {
  const heldJobs: { key: string; position: number }[] = [];
  for (let i = 0; i < KILLS; i++) {
    const peer = await logs.attachThread(tango, { link: seat === 0 ? 'direct' : 'mailbox' });
    peer.start(workWithPermits, PERMITS, 1 + ((SEED + 3 * i + seat) % 10), JOBS_PER_THREAD);
    const key = (await peer.reported()) as string;
    heldJobs.push({ key, position: await tango.sync() });
    // The next thread starts from this checkpoint.
    const [lines, objects] = await Promise.all([
      exportOf(tango),
      tango.objects(),
      tango.checkpoint(),
      peer.kill(),
    ]);
    assert.equal(
      lines.flatMap((line) => line.key ?? []).sort(),
      keys,
      'each is done, or still a job',
    );
    assert.equal(objects.map(({ object }) => object).sort(), ['jobs', 'tokens']);
  }
  return heldJobs;
}

/** Runs up to `jobsMax` jobs, each under a permit. Reports the key of job `stuckJob`, and never ends it. */
async function workWithPermits(
  { tango, report }: PeerScope,
  permits: number,
  stuckJob: number,
  jobsMax: number,
) {
  const tokens = await tango.map<string, number[]>('tokens');
  const lock = await tango.lock('lock', { permits });
  const stop = new AbortController();
  let begun = 0;
  await (await tango.jobs('jobs')).work(
    async (job) => {
      const number = ++begun;
      if (number === jobsMax) stop.abort();
      const hold = await lock.acquire();
      if (number === stuckJob) await new Promise(() => report(job.key));
      const finish = (): void => {
        tokens.updateSync(job.key, (before = []) => [...before, hold.token]);
        job.finishSync();
      };
      await tango
        .transact(finish, { durability: number % 2 === 0 ? 'later' : 'commit' })
        .finally(() => hold.release());
    },
    { concurrency: 3, signal: stop.signal },
  );
}

all.run();
