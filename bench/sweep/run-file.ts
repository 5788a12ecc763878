/** `run.json` in the folder of a sweep: all of it but the histograms, which have files of their own. */
import type { Machine } from '../../cli/text/machine.ts';
import type { Point, TrialResult } from './trial.ts';

export const RUN_FORMAT = 1;

export interface RunFile {
  readonly format: typeof RUN_FORMAT;
  /** The command line, without the program. */
  readonly command: readonly string[];
  readonly versions: Readonly<Record<string, string>>;
  /** Of the source, where it is a checkout. */
  readonly commit?: string;
  readonly machine: Machine;
  /** Nanoseconds that a word takes from one core to another: machines differ, and one differs by the hour. */
  readonly coreToCoreNs: number;
  /** `T5`: an experiment of a paper (bench/papers). */
  readonly paper?: string;
  /** Of each trial. */
  readonly seconds: number;
  /** Trials of each point. */
  readonly repeats: number;
  /** See Trial. */
  readonly rate?: number;
  readonly points: readonly Point[];
  /** In the order in which they ran. Fewer than planned after an interrupt. */
  readonly trials: readonly RunTrial[];
}

export interface RunTrial extends Omit<TrialResult, 'histograms'> {
  /** Index in `points`. */
  readonly point: number;
  readonly repeat: number;
  /** ISO 8601, UTC. */
  readonly startedAt: string;
  /** Of the processor time of the machine, from 0 to 1, that others took meanwhile. */
  readonly otherLoad: number;
  /** By the name of the histogram: `latency` is `histograms/3-1-latency.hgrm`. */
  readonly histogramFiles: Readonly<Record<string, string>>;
}
