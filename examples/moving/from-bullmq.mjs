/** Exports one BullMQ queue, for from-redis.mjs. */
import { Queue } from 'bullmq';
import { leaveOut, write } from './lines.mjs';

const [PRIORITY_MAX, RETRIES_MAX, RATE_MAX] = [1000, 1_000_000, 100_000];
const STATES = [
  'active',
  'waiting',
  'prioritized',
  'delayed',
  'failed',
  'waiting-children',
  'completed',
];
const BOOKKEEPING = [
  ...STATES,
  'wait',
  'meta',
  'id',
  'pc',
  'marker',
  'events',
  'stalled',
  'stalled-check',
  'limiter',
];
const LOCAL_ZONE = Intl.DateTimeFormat().resolvedOptions().timeZone;

export async function copyQueue(redis, { prefix, name, object, keys }) {
  const queue = new Queue(name, { connection: redis, prefix, skipMetasUpdate: true });
  const jobs = [];
  for (const state of STATES) {
    for (const job of await queue.getJobs([state], 0, -1, true)) if (job) jobs.push({ state, job });
  }
  const schedulers = await queue.getJobSchedulers(0, -1, true);
  const used = [
    ...jobs.map(({ job }) => job.priority),
    ...schedulers.map((s) => s.template?.opts?.priority ?? 0),
  ];
  const priorities = [...new Set([0, ...used])].sort((a, b) => a - b);
  const ranks = new Map(
    priorities.map((p, rank) => [p, priorities.at(-1) > PRIORITY_MAX ? rank : p]),
  );
  const now = Date.now();

  const meta = await redis.hgetall(queue.toKey('meta'));
  if (meta.max > RATE_MAX) leaveOut(`the rate limit max=${meta.max} of the queue ${object}`);
  const settings = {
    paused: 'paused' in meta,
    ...(meta.concurrency > 0 && { concurrency: Number(meta.concurrency) }),
    ...(meta.max <= RATE_MAX && { max: Number(meta.max), perMs: Number(meta.duration) }),
  };
  await write({ object, class: 'jobs' });
  await write({ object, class: 'jobs', queue: settings });

  const scheduled = new Set();
  for (const { key, pattern, tz, every, next, limit, endDate, template = {} } of schedulers) {
    const lose = (what) => leaveOut(`scheduler ${key} of ${object}: ${what}`);
    const { data = {}, opts = {} } = template;
    if (limit || endDate) lose('all of it, since it has a limit or an end date');
    else if (jobs.some(({ job }) => job.id === key)) lose('all of it, since a job has the same id');
    else {
      const schedule = pattern ? { cron: pattern, timeZone: tz ?? LOCAL_ZONE } : { everyMs: every };
      const options = optionsOf(opts, opts.priority ?? 0, ranks, lose);
      await write({ object, class: 'jobs', key, data, dueAt: next, ...schedule, ...options });
      scheduled.add(`repeat:${key}:${next}`); // the id of the job for the next run
    }
  }

  for (const { state, job } of jobs) {
    const { id: key, data, opts } = job;
    const lose = (what) => leaveOut(`job ${key} of ${object}: ${what}`);
    const isImported = state !== 'completed' && state !== 'waiting-children' && !scheduled.has(key);
    const details = { ...job.toJSON(), state, data: isImported ? undefined : data };
    await write({
      object: `${object}:bullmq`,
      class: 'map',
      key,
      value: JSON.parse(JSON.stringify(details)),
    });
    if (state === 'waiting-children') lose('all of it, since it waits for other jobs');
    if (!isImported) continue;
    if (job.parentKey) lose('the link to its parent');
    // The score of a delayed job is 4096 times the moment at which it is due.
    const score = state === 'delayed' ? await redis.zscore(queue.toKey('delayed'), key) : 0;
    await write({
      object,
      class: 'jobs',
      key,
      data,
      // Jobs that are due together keep the order of their lines.
      dueAt: Math.max(now, Math.floor(score / 4096)),
      ...optionsOf(opts, job.priority, ranks, lose),
      attempt: job.attemptsMade,
      ...(state === 'failed' && { failed: true, error: job.failedReason }),
    });
  }
  const copied = new Set([
    ...BOOKKEEPING,
    ...['repeat', ...schedulers.map(({ key }) => `repeat:${key}`)],
    ...jobs.flatMap(({ job }) => [job.id, `${job.id}:lock`]),
  ]);
  for (const key of keys) if (!copied.has(key)) leaveOut(`the key ${queue.toKey(key)}`);
}

/** Converts the options of a job or a scheduler, and calls `lose` for each that has no equivalent. */
function optionsOf(opts, priority, ranks, lose) {
  const retries = Math.max((opts.attempts ?? 0) - 1, 0);
  const backoff =
    typeof opts.backoff === 'number' ? { type: 'fixed', delay: opts.backoff } : opts.backoff;
  const { type = 'fixed', delay = 0, jitter } = backoff ?? {};
  const rank = ranks.get(priority);
  if (rank > PRIORITY_MAX) lose(`its priority ${priority}: the queue has too many different ones`);
  if (retries > RETRIES_MAX) lose(`its attempts beyond ${RETRIES_MAX + 1}`);
  if (retries > 0 && type !== 'fixed' && type !== 'exponential') lose(`its ${type} backoff`);
  if (opts.lifo && retries > 0 && delay === 0) lose('lifo for its retries');
  return {
    priority: 0 - Math.min(rank, PRIORITY_MAX),
    retries: Math.min(retries, RETRIES_MAX),
    backoffMs: delay,
    ...(delay > 0 && { backoffMsMax: type === 'fixed' ? delay : Number.MAX_SAFE_INTEGER }),
    ...(jitter > 0 && { jitter }),
  };
}
