/**
 * Measures how long it takes to seal all storage units, and then to install the next projection.
 *
 *   client ── seal ──▶ unit 0, 1, … n ── answers ──▶ client ── projection ──▶ layout store
 *          └──────────── seal ────────────────────┘└──────── next projection ────────┘
 *
 * On the mailbox link, the client sends all seals at once, as in CORFU. On the direct link, it seals the
 * units itself, in sequence. The log is otherwise idle.
 */
import { unitActor } from '../../../actors/actor-ids.ts';
import { MessageType } from '../../../actors/message.ts';
import type { LinkKind } from '../../../runtime/log/client-options.ts';
import { call } from '../../../runtime/log/procedure.ts';
import { reconfigure } from '../../../runtime/recovery/reconfigure.ts';
import { type BenchLog, MIB, openBenchLog } from '../../harness/bench-log.ts';
import { sumOfWork, type Work, watchLog } from '../../harness/evidence.ts';
import type { Experiment } from '../../harness/experiment.ts';
import { latencySpread } from '../../harness/measure.ts';

const LINKS: readonly LinkKind[] = ['mailbox', 'direct'];

const parameters = {
  units: { quick: [4, 8], full: [4, 8, 12, 16, 20, 24, 28, 32] },
  warmUp: { quick: 1, full: 50 },
  rounds: { quick: 5, full: 300 },
} as const;

export const experiment: Experiment<typeof parameters> = {
  name: 'seal',
  title: 'Sealing all storage units',
  description: 'Time to seal 4 to 32 units on both links, and to install the next projection.',
  parameters,
  async run({ units, warmUp, rounds }, report) {
    for (const link of LINKS) {
      for (const storageUnits of units) {
        await using bench = await openBenchLog({
          link,
          storageUnits,
          spareUnits: 0,
          logBytes: MIB,
        });
        const steps = {
          seal: () => sealAll(bench, storageUnits),
          'next projection': () => installNext(bench),
        };
        const measured = Object.entries(steps).map(([name, step]) => ({
          name,
          step,
          times: [] as number[],
          work: [] as Work[],
        }));
        for (let round = 0; round < warmUp + rounds; round++) {
          for (const { name, step, times, work } of measured) {
            const isSent = link === 'mailbox' && name === 'seal';
            const workOf = isSent ? watchLog(bench.tango, 2, link) : watchLog(bench.tango, 1);
            const startMs = performance.now();
            step();
            if (round >= warmUp) times.push(performance.now() - startMs);
            work.push(workOf(1));
          }
        }
        for (const { name, times, work } of measured)
          report.add(latencySpread(name, times, { link, units: storageUnits }), sumOfWork(work));
      }
    }
    report.note(
      'In the CORFU paper (figure 8), sealing takes 2.7 ms for 4 drives and 5.2 ms for 32. Writing the ' +
        'projection to a file share takes another 25 ms. Here, installing a projection sends no message.',
    );
  },
};

function sealAll({ client, host }: BenchLog, units: number): void {
  const { epoch } = client.map;
  let pending = units;
  const failed = (error: unknown): never => {
    throw error;
  };
  for (let unit = 0; unit < units; unit++) {
    const seal = call({ to: unitActor(unit), type: MessageType.UNIT_SEAL, epoch });
    client.run(seal, { done: () => pending--, failed });
  }
  host.drive(() => pending === 0);
}

/**
 * Installs the next projection. `reconfigure` first seals the units again, which costs almost nothing
 * because they are already sealed.
 */
function installNext({ client, host }: BenchLog): void {
  const { epoch } = client.map;
  host.runSync(reconfigure(client, () => (client.map.epoch === epoch ? {} : undefined)));
  if (client.map.epoch === epoch) throw new Error(`no projection was installed: epoch=${epoch}`);
}
