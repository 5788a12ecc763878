/** Runs one trial of a workload, in the steps that define-workload.ts shows. */
import { statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { attach, type OpenOptions, open, type Tango } from '../../index.ts';
import type { Findings, Outcome, RunningLoad, WorkloadDefinition } from '../define-workload.ts';
import { memoryFolder } from '../stores/memory-folder.ts';
import type { Trial, TrialResult } from '../sweep/trial.ts';
import { ClientGroup } from './client-group.ts';
import { difference, evidenceOf, statsOf, sumByName } from './evidence.ts';
import { explain, inTime, Resources } from './module-calls.ts';
import { TrialClient } from './trial-client.ts';
import { TrialFolder } from './trial-log.ts';
import type { TrialPlan } from './trial-plan.ts';
import { resultOf } from './trial-result.ts';
import { WarmUpRunner } from './warm-up.ts';

/** The type that Linux reports for a memory file system. */
const TMPFS_MAGIC = 0x0102_1994;
const TMPFS_NOTE =
  'The temporary folder is in memory, so nothing is synced. Set TMPDIR to a folder on a disk.';
const COLD_NOTE = 'This workload measures cold code, so it has no warm-up despite --warm-up-ms.';

export async function runWorkload(
  definition: WorkloadDefinition,
  plan: TrialPlan,
  trial: Trial,
): Promise<TrialResult> {
  await using resources = new Resources();
  const { use } = resources;
  const { knobs, url, timeoutMs, intervalMs, kinds } = plan;
  const { seconds } = trial;
  const call = <T>(step: string, run: () => T): Promise<Awaited<T>> => {
    const explained = Promise.resolve()
      .then(run)
      .catch((error) => Promise.reject(explain(step, error, url)));
    return inTime(step, timeoutMs, explained as Promise<Awaited<T>>);
  };
  const options = logOptionsOf(plan, resources);
  const openLog = async () => (options && use(await open(options))) as Tango;
  const tango = await openLog();
  const during: ((load: RunningLoad) => unknown)[] = [];
  const after: ((outcome: Outcome<never>) => unknown)[] = [];
  const hooks = { duringLoad: during.push.bind(during), afterLoad: after.push.bind(after) };
  const inThreads = plan.clientsAs === 'threads';
  // The views of the set-up must be closed BEFORE the load, because they would play every change.
  const own = tango && inThreads ? use(await attach(tango.handle)) : tango;
  const data = await call('setUp', () =>
    definition.setUp?.({ knobs, tango: own, use, ...hooks } as never),
  );
  await own?.close();
  const log =
    options && plan.attach ? (inThreads ? { handle: tango.handle } : { options }) : undefined;
  const group = new ClientGroup(plan, trial, async (index) => {
    const ms = seconds * 1000;
    const copy = typeof data === 'function' ? await call('setUp', () => data(index)) : data;
    const client = use(new TrialClient(plan, ms));
    await client.open({
      url: clientUrlOf(definition, url),
      knobs,
      index,
      data: copy,
      log,
      plan: { ms, intervalMs, kinds },
    });
    return client;
  });
  await group.start();
  const runner = new WarmUpRunner(group, plan, trial);
  const warmUp = await runner.run();
  const shared = inThreads ? tango : undefined;
  const before = statsOf(shared);
  const measured = await group.measure((load) =>
    Promise.all(during.map((run) => run({ ...load, tango }))),
  );
  const { answers, extraOperations } = measured;
  // The statistics of a log cover all threads of one process.
  const ofClients = answers.slice(0, inThreads ? 1 : undefined).map((answer) => answer.stats);
  const stats = (shared ? difference(statsOf(shared), before) : sumByName(ofClients)) as never;
  await group.close();

  const totals = measured.totals();
  const { allCounts } = group;
  const counts = sumByName(answers.map((answer) => answer.counts));
  const succeeded = measured.operations - (counts.failed ?? 0);
  const operations = group.operations - (allCounts.failed ?? 0);
  const counted = { succeeded, operations, extraOperations, counts, allCounts, stats };
  const all = [
    evidenceOf(
      plan,
      counted,
      answers.every(({ isBlocking }) => isBlocking),
    ),
  ];
  const context = { knobs: knobs as never, tango: shared ?? (await openLog()), use };
  const outcome = { ...context, ...counted, seconds, ended: totals.ended };
  for (const verify of [...after, () => definition.verify?.(outcome)]) {
    const findings = await call('verify', () => verify(outcome));
    if (findings === false) throw new Error('verify failed: it returned false');
    all.push(Object(findings));
  }
  await resources.close();
  all.push({ figures: { ...runner.figures, ...group.figures }, notes: notesOf(plan) });
  const result = resultOf(trial, totals, merge(all), intervalMs);
  // The rate counts only the successful operations.
  const rate = result.figures.rate_per_s * (counts.failed ? succeeded / measured.operations : 1);
  return { ...result, figures: { ...result.figures, rate_per_s: rate }, warmUp };
}

/** Returns a note for each knob that has no effect. */
function notesOf({ durability, warmUpMs, knobs }: TrialPlan): string[] {
  const isInMemory = durability === 'disk' && statfsSync(tmpdir()).type === TMPFS_MAGIC;
  const staysCold = warmUpMs === 0 && knobs.warmUpMs > 0;
  return [...(isInMemory ? [TMPFS_NOTE] : []), ...(staysCold ? [COLD_NOTE] : [])];
}

/** Adds a temporary directory if the log needs one. Processes share a file even if it is in memory. */
function logOptionsOf(plan: TrialPlan, { use }: Resources): OpenOptions | undefined {
  const { log, durability, clientsAs } = plan;
  const processes = clientsAs === 'processes';
  if (log === undefined || (durability === 'memory' && !processes)) return log;
  const { path } = use(new TrialFolder(durability === 'memory' ? memoryFolder() : tmpdir()));
  return {
    directory: path,
    processes,
    durability: durability === 'disk' ? 'commit' : 'later',
    ...log,
  };
}

function clientUrlOf({ client }: WorkloadDefinition, url: string): string {
  return client instanceof URL ? client.href : url;
}

function merge(all: readonly Findings[]): Findings {
  const figures = Object.assign({}, ...all.map((one) => one.figures));
  const bad = Object.keys(figures).find((name) => typeof figures[name] !== 'number');
  if (bad) throw new Error(`verify failed: a figure must be a number: ${bad}=${figures[bad]}`);
  const times = Object.assign({}, ...all.map((one) => one.times));
  return Object.assign({}, ...all, {
    figures,
    times,
    notes: all.flatMap((one) => one.notes ?? []),
  });
}
