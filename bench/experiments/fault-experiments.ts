/**
 * Experiments that repeatedly kill a thread under load and time the recovery. The phases, such as `noticed`
 * and `projected`, are defined at `Failures` in workloads/failover.ts.
 */
import type { LinkKind } from '../../runtime/log/client-options.ts';
import type { Knobs } from '../workloads/workload.ts';
import { pointsExperiment, type Row } from './points-experiment.ts';

const LINKS: readonly LinkKind[] = ['mailbox', 'direct'];
/** Appends per second: a light, steady load. */
const RATE = 5000;
/** The outages that the Tango paper reports for the sequencer, and the CORFU paper for a storage unit. */
const PAPER_OUTAGE_NS = { sequencer: 10e6, unit: 30e6 } as const;

/** A full run has a single trial per point, with a few hundred kills. */
const TRIALS = {
  seconds: { quick: 0.5, default: 6, full: 40 },
  repeats: { quick: 1, full: 1 },
  killEveryMs: { quick: 100, full: 100 },
} as const;

interface Fault {
  readonly link: LinkKind;
  readonly entries: number;
  readonly killEveryMs: number;
}

/** Returns rows for the gap and its phases. `phases` maps further result names to histograms. */
function phaseRows(
  { link, entries, killEveryMs }: Fault,
  kill: string,
  parameters: Row['parameters'],
  phases: Readonly<Record<string, string>>,
): Row[] {
  const knobs = { kill, clients: 1, link, entries, killEveryMs };
  const rowBase = { unit: 'ns', parameters, workload: 'failover', knobs, rate: RATE };
  const limit = PAPER_OUTAGE_NS[kill === 'unit' ? 'unit' : 'sequencer'];
  return [
    { name: 'gap in appends', ...rowBase, histogram: 'gap', limit },
    ...Object.entries(phases).map(([name, histogram]) => ({ name, ...rowBase, histogram })),
    { name: 'projection to append', ...rowBase, histogram: 'resumed' },
  ];
}

/** The sequencer is alone on its thread, so killing the thread affects no other actor. */
export const failover = pointsExperiment({
  name: 'failover',
  title: 'Sequencer failure and replacement under a light load',
  description: 'The pause in appends and its phases, when the sequencer is killed or replaced.',
  parameters: { ...TRIALS, entries: { quick: 3000, full: 1_000_000 } },
  rows({ entries, killEveryMs }, report) {
    report.note('The limit for the gap is the 10 ms outage that the Tango paper reports.');
    return LINKS.flatMap((link) => {
      const fault = { link, entries, killEveryMs };
      const killed = { link, sequencer: 'killed', entries };
      const replaced = { link, sequencer: 'replaced', entries };
      return [
        ...phaseRows(fault, 'sequencer', killed, {
          'terminate() to notice': 'noticed',
          'notice to projection': 'projected',
        }),
        ...phaseRows(fault, 'handover', replaced, {
          'reconfigure() to projection': 'projected',
        }),
      ];
    });
  },
});

/** A spare serves new positions immediately, while the housekeeper copies the older entries to it. */
export const replaceUnit = pointsExperiment({
  name: 'replace-unit',
  title: 'Storage unit failure under a light load',
  description: 'The pause in appends and the time to restore the chain after each kill.',
  parameters: {
    ...TRIALS,
    // Longer than in `failover`, because all entries must be copied to a spare after each kill.
    seconds: { quick: 0.5, default: 15, full: 120 },
    entries: { quick: 2000, full: 100_000 },
  },
  rows({ entries, killEveryMs }, report) {
    report.note(
      'The limit for the gap is the 30 ms outage that the CORFU paper reports. Copying is timed ' +
        'from the first copied entry; the housekeeper checks for entries to copy ten times per second.',
    );
    return LINKS.flatMap((link) => {
      const parameters = { link, entries };
      const phases = phaseRows({ link, entries, killEveryMs }, 'unit', parameters, {
        'terminate() to notice': 'noticed',
        'notice to projection': 'projected',
        'projection to whole chain': 'whole',
      });
      const copied = { name: 'copied', unit: 'entries/s', figure: 'copied_per_s' };
      const { limit: _gapLimit, ...point } = phases[0];
      return [...phases, { ...point, ...copied }];
    });
  },
});

/**
 * An append needs the whole chain, whereas a read needs only one replica. The trials without kills show the
 * gaps that the machine itself causes.
 */
export const unitFailure = pointsExperiment({
  name: 'unit-failure',
  title: 'Reads and appends while a storage unit fails',
  description: 'The rate and the longest pause of reads and of appends, with and without kills.',
  parameters: {
    seconds: { quick: 0.5, default: 3, full: 7 },
    repeats: { quick: 1, full: 1 },
    entries: { quick: 1000, full: 10_000 },
    killEveryMs: { quick: 100, full: 350 },
  },
  rows({ entries, killEveryMs }, report) {
    report.note(
      'On either link, a read of a complete entry uses shared memory and sends no message.',
    );
    return LINKS.flatMap((link) =>
      ['append', 'read'].flatMap((operation) =>
        Object.entries({ stays: 'none', dies: 'unit' }).flatMap(([unit, kill]): Row[] => {
          const knobs: Knobs = { kill, clients: 1, operation, link, entries, killEveryMs };
          const rowBase = { parameters: { link, unit }, workload: 'failover', knobs };
          return [
            { name: operation, unit: `${operation}s/s`, ...rowBase },
            { name: `${operation}, longest gap`, unit: 'ns', ...rowBase, histogram: 'gap' },
          ];
        }),
      ),
    );
  },
});
