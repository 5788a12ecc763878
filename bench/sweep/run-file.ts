/**
 * The format of a sweep's `run.json`. It contains everything except the histograms, which have their own
 * files.
 */
import type { Machine } from '../../common/text/machine.ts';
import type { Point, TrialResult } from './trial.ts';

export const RUN_FORMAT = 1;

export interface RunFile {
  readonly format: typeof RUN_FORMAT;
  /** The command line, without the program name. */
  readonly command: readonly string[];
  readonly versions: Readonly<Record<string, string>>;
  /** The git commit of the source, if the program ran from a checkout. */
  readonly commit?: string;
  readonly machine: Machine;
  /** The core-to-core latency in nanoseconds. It differs between machines, and on one machine over time. */
  readonly coreToCoreNs: number;
  /** The name of a paper's experiment (bench/papers), such as `T5`. */
  readonly paper?: string;
  /** The duration of each trial. */
  readonly seconds: number;
  /** Trials per point. */
  readonly repeats: number;
  /** The target rate, if all points have the same. Files of earlier releases have no `Point.rate`. */
  readonly rate?: number;
  readonly points: readonly Point[];
  /** The trials in the order in which they ran. After an interrupt, there are fewer than planned. */
  readonly trials: readonly RunTrial[];
}

/** A finished trial. If it failed, `figures` is empty and `notes` gives the reason. */
export interface RunTrial extends Omit<TrialResult, 'histograms'> {
  /** An index into `points`. */
  readonly point: number;
  /** Which repeat of the point this trial is, starting at 1. */
  readonly repeat: number;
  /** ISO 8601, UTC. */
  readonly startedAt: string;
  /**
   * The fraction of the machine's CPU time, from 0 to 1, that other processes used during the trial. The
   * trial's own servers and clients count only on systems other than Linux. Meaningless if the trial failed.
   */
  readonly otherLoad: number;
  /**
   * Maps the name of each histogram to its file, relative to the folder of run.json. For example, `latency`
   * maps to `histograms/3-1-latency.hgrm` for point 3, repeat 1.
   */
  readonly histogramFiles: Readonly<Record<string, string>>;
}
