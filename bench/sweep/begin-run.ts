/** Creates the record of a run before anything is measured: the machine, the versions and the plan. */
import { createRequire } from 'node:module';
import { readMachine } from '../../common/text/machine.ts';
import { commitOfSource } from '../harness/source-commit.ts';
import { measureCoreToCore } from './core-to-core.ts';
import { RUN_FORMAT, type RunFile, type RunTrial } from './run-file.ts';

/** A run whose `trials` are appended as they finish. */
export type GrowingRun = RunFile & { readonly trials: RunTrial[] };

export type RunPlan = Pick<
  RunFile,
  'command' | 'paper' | 'seconds' | 'repeats' | 'rate' | 'points'
>;

/** Measures the core-to-core latency, and resolves to a run without trials. */
export async function beginRun(
  { command, paper, seconds, repeats, rate, points }: RunPlan,
  measureCoreToCoreNs: () => Promise<number> = measureCoreToCore,
): Promise<GrowingRun> {
  const { version } = createRequire(import.meta.url)('tangolog/package.json') as {
    version: string;
  };
  return {
    format: RUN_FORMAT,
    command,
    versions: { tangolog: version, node: process.versions.node, v8: process.versions.v8 },
    ...(await commitOfSource()),
    machine: readMachine(),
    coreToCoreNs: Math.round((await measureCoreToCoreNs()) * 10) / 10,
    ...(paper === undefined ? {} : { paper }),
    seconds,
    repeats,
    ...(rate === undefined ? {} : { rate }),
    points,
    trials: [],
  };
}
