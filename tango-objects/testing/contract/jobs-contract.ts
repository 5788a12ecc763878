/** The contract of a job queue without workers. places.test.ts and job-places.test.ts add workers. */
import * as fc from 'fast-check';
import type { JobLimit, JobOptions } from '../../jobs/state/job-options.ts';
import { TangoJobs } from '../../jobs/tango-jobs.ts';
import { call, type ObjectContract } from './object-contract.ts';

class JobsModel {
  data: Record<string, unknown> = {};
  /** The `everyMs` or `cron` of each key's latest job. */
  schedules: Record<string, unknown> = {};
  isPaused = false;
  limits: JobLimit = { concurrency: undefined, max: undefined, perMs: undefined };

  add(data: unknown, { key = '', everyMs, cron }: JobOptions): string {
    this.schedules[key] = everyMs ?? cron;
    this.data[key] = data;
    return key;
  }

  delete(key: string): boolean {
    const wasThere = key in this.data;
    delete this.data[key];
    return wasThere;
  }

  runNow(key: string): boolean {
    return key in this.data;
  }

  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    this.isPaused = false;
  }

  limit({ concurrency, max, perMs }: JobLimit): void {
    this.limits = { concurrency, max, perMs };
  }

  stateOf(key: string): string | undefined {
    return key in this.data ? 'waiting' : undefined;
  }

  scheduleOf(key: string): unknown {
    return key in this.data ? this.schedules[key] : undefined;
  }

  held(): unknown[] {
    return Object.entries(this.data).sort(([one], [other]) => (one < other ? -1 : 1));
  }

  counted(): number {
    return this.held().length;
  }

  addAndDelete(data: unknown, key: string): boolean {
    this.add(data, { key });
    return this.delete(key);
  }
}

/** Returns the waiting jobs sorted by key, because their queue order depends on the clock. */
function heldBy(jobs: TangoJobs): unknown[] {
  const all = jobs.list('waiting').map(({ key, data }): [string, unknown] => [key, data]);
  return all.sort(([one], [other]) => (one < other ? -1 : 1));
}

const key = fc.constantFrom('a', 'b', 'c');
const value = fc.oneof(fc.integer({ min: 0, max: 999 }), fc.constant(undefined));
const ms = fc.constantFrom(undefined, 1.5, 60_000);
const priority = fc.integer({ min: -1, max: 1 });

export const jobsContract: ObjectContract<TangoJobs, JobsModel> = {
  name: 'jobs',
  type: TangoJobs,
  model: JobsModel,
  observe: (jobs) => [
    jobs.isPaused,
    jobs.limits,
    jobs instanceof TangoJobs ? heldBy(jobs) : jobs.held(),
  ],
  calls: fc.oneof(
    {
      weight: 3,
      arbitrary: call('add', value, fc.record({ key, priority, delayMs: ms, everyMs: ms })),
    },
    { weight: 2, arbitrary: call('delete', key) },
    call('add', value, fc.record({ key, group: key, keepMs: ms, timeoutMs: ms, backoffMsMax: ms })),
    call('add', value, fc.record({ key, cron: fc.constantFrom('0 3 * * *', '@hourly') })),
    call('runNow', key),
    call('pause'),
    call('resume'),
    call('limit', fc.constantFrom({}, { concurrency: 2 }, { max: 3, perMs: 1000 })),
    call('isPaused'),
    call('stateOf', key),
    call('scheduleOf', key),
    call('held'),
    call('counted'),
    call('addAndDelete', value, key),
  ),
  composed: (jobs) => ({
    counted: () => jobs.stats().waiting,
    held: () => heldBy(jobs),
    stateOf: (one: string) => jobs.get(one)?.state,
    scheduleOf: (one: string) => jobs.get(one)?.everyMs ?? jobs.get(one)?.cron,
    addAndDelete: (data: unknown, one: string) => {
      jobs.addSync(data, { key: one });
      return jobs.deleteSync(one);
    },
  }),
  sets: ([method], result) => method === 'add' || (method === 'runNow' && result === true),
  conflicts: [
    {
      given: [['add', 1, { key: 'a' }]],
      meanwhile: [
        ['add', 9, { key: 'a' }],
        ['add', 9, { key: 'b' }],
        ['delete', 'a'],
      ],
      inBody: [
        [['add', 3, { key: 'a' }], '...'],
        [['add', 3, { key: 'c' }], '...'],
        [['delete', 'a'], 'x.x'],
        [['delete', 'b'], '.x.'],
        [['addAndDelete', 3, 'a'], 'x.x'],
        [['runNow', 'a'], 'xxx'],
        [['pause'], '...'],
        [['limit', { concurrency: 1 }], '...'],
        [['stateOf', 'a'], 'xxx'],
        [['held'], 'xxx'],
        [['counted'], 'xxx'],
      ],
    },
  ],
  holders: [
    {
      name: 'data',
      put: (data) => ['add', data, { key: 'a' }],
      found: (jobs) => jobs.list('waiting')[0].data,
    },
  ],
};
