/**
 * The configurations that the explorer checks exhaustively. The long test run explores all of
 * CONFIGURATIONS, and EXPLORE=long adds LONG_CONFIGURATIONS. In the names, A, B, F, R and G count appenders,
 * appenders of a batch, fillers, readers and reconfigurers.
 */

import { hostIndexOf, sequencerActor, unitActor } from '../../../actors/actor-ids.ts';
import type { LogMemory } from '../../../actors/log-memory.ts';
import { ExploredLog } from './explored-log.ts';
import { SLOTS } from './log-view.ts';
import type { ProcessSpec } from './process.ts';
import {
  appender,
  batchAppender,
  filler,
  placedAt,
  placer,
  reader,
  repairer,
  replacer,
  restorer,
  sequencerReplacer,
} from './processes.ts';

export interface Configuration {
  readonly name: string;
  readonly replicas: number;
  readonly spares?: number;
  readonly processes: readonly ProcessSpec[];
  /** How many processes may be killed between two steps. */
  readonly kills?: number;
  /** How many processes may be killed inside the sequencer's critical section. */
  readonly sequencerCrashes?: number;
  /** The storage units whose thread may exit. At most one exits in an execution. */
  readonly unitCrashes?: readonly number[];
  /** Modifies the log before any process starts. */
  readonly prepare?: (memory: LogMemory) => void;
  /** Returns the only entry allowed at a position. If omitted, the first writer decides. */
  readonly placedAt?: (position: number) => string;
  /** Whether a process may wait forever for a process that was killed. */
  readonly mayStall?: boolean;
}

/**
 * Creates a log with one chain, where each unit and the sequencer has its own thread. Requests and
 * operations never time out.
 */
export function logOf({ replicas, spares = 0, processes, prepare }: Configuration): ExploredLog {
  const log = new ExploredLog({
    storageUnits: replicas,
    spareUnits: spares,
    replicas,
    actorThreads: replicas + spares + 1,
    // The extra thread is the supervisor's.
    attachMax: processes.length + 1,
    slots: SLOTS,
    chunks: processes.length + 4,
    chunkBytes: 512,
    epochsMax: 12,
    streamsMax: 2,
    times: { requestMs: 1e12, operationMs: 1e12, takeoverMs: 100, sessionTimeoutMs: 1000 },
  });
  const { hosts, unitCount } = log.memory;
  for (let unit = 0; unit < unitCount; unit++) hosts.move(hostIndexOf(unitActor(unit)), unit);
  hosts.move(hostIndexOf(sequencerActor(0)), unitCount);
  prepare?.(log.memory);
  return log;
}

const mailbox = { link: 'mailbox' } as const;
const impatient = { takeovers: 1 } as const;
const stream = { streams: [1] };

/** Leaves junk in the spare, as if from an earlier use. Readers must never see that junk. */
function usedSpare(memory: LogMemory): void {
  const { slots } = memory.unit(2);
  for (let address = 0; address < 4; address++) slots.tryJunk(address);
}

export const CONFIGURATIONS: readonly Configuration[] = [
  {
    name: '2A 1F',
    replicas: 2,
    processes: [appender('a'), appender('b'), filler('f', [0, 1])],
  },
  {
    name: '2A 1F, 1 kill',
    replicas: 2,
    kills: 1,
    processes: [appender('a'), appender('b'), filler('f', [0, 1])],
  },
  {
    name: '2A 1F, 3 replicas, 1 kill',
    replicas: 3,
    kills: 1,
    processes: [appender('a'), appender('b'), filler('f', [0, 1])],
  },
  {
    name: '2A 1R',
    replicas: 2,
    processes: [appender('a'), appender('b'), reader('r', [0, 1, 0], { takeovers: 2 })],
  },
  {
    name: '1A 1F 1G',
    replicas: 2,
    spares: 1,
    prepare: usedSpare,
    processes: [appender('a'), filler('f', [0, 1]), replacer('g', 0)],
  },
  {
    name: '1A 1R 1G',
    replicas: 2,
    spares: 1,
    prepare: usedSpare,
    processes: [appender('a'), reader('r', [0, 0], impatient), replacer('g', 0)],
  },
  {
    name: '2A 1F 1G',
    replicas: 2,
    spares: 1,
    processes: [appender('a'), appender('b'), filler('f', [0]), replacer('g', 0)],
  },
  {
    name: '2A 1F 1G, 1 kill, sequencer crash',
    replicas: 2,
    kills: 1,
    sequencerCrashes: 1,
    mayStall: true,
    processes: [appender('a'), appender('b'), filler('f', [0]), repairer('g')],
  },
  {
    name: '2A 1G that survives, 1 kill, sequencer crash: no process waits forever',
    replicas: 2,
    spares: 1,
    kills: 1,
    sequencerCrashes: 1,
    processes: [appender('a'), appender('b'), repairer('g', { mortal: false })],
  },
  {
    name: '2A 1F 1G, unit crash, spare',
    replicas: 2,
    spares: 1,
    unitCrashes: [0, 1],
    prepare: usedSpare,
    processes: [appender('a'), appender('b'), filler('f', [0]), repairer('g')],
  },
  {
    name: '1A 1G, 1 kill, sequencer crash, unit crash, spare',
    replicas: 2,
    spares: 1,
    kills: 1,
    sequencerCrashes: 1,
    unitCrashes: [0, 1],
    mayStall: true,
    processes: [appender('a', impatient), repairer('g')],
  },
  {
    name: '1A 1F 1G, 1 kill, sequencer crash, unit crash, spare',
    replicas: 2,
    spares: 1,
    kills: 1,
    sequencerCrashes: 1,
    unitCrashes: [0, 1],
    mayStall: true,
    processes: [appender('a', impatient), filler('f', [0]), repairer('g')],
  },
  {
    name: '2G 1A, different units',
    replicas: 2,
    spares: 1,
    prepare: usedSpare,
    kills: 1,
    mayStall: true,
    processes: [appender('a'), replacer('g', 0), replacer('h', 1)],
  },
  {
    name: '2G 1A, different units, takeover',
    replicas: 2,
    spares: 1,
    prepare: usedSpare,
    kills: 1,
    mayStall: true,
    processes: [appender('a', impatient), replacer('g', 0), replacer('h', 1)],
  },
  {
    name: '2G 1A, the same unit',
    replicas: 2,
    spares: 2,
    kills: 1,
    mayStall: true,
    processes: [appender('a'), replacer('g', 0), replacer('h', 0)],
  },
  {
    name: '2G 1A, a unit and the sequencer',
    replicas: 2,
    spares: 2,
    processes: [appender('a'), replacer('g', 0), sequencerReplacer('h')],
  },
  {
    name: '2G 1A 1F, different units',
    replicas: 2,
    spares: 2,
    processes: [appender('a'), filler('f', [0]), replacer('g', 0), replacer('h', 1)],
  },
  {
    name: '1A 1R 1G, rebuild',
    replicas: 2,
    spares: 1,
    prepare: usedSpare,
    processes: [appender('a'), reader('r', [0], impatient), restorer('g', 0)],
  },
  {
    name: '2A of a stream, 1G of the sequencer',
    replicas: 2,
    kills: 1,
    mayStall: true,
    processes: [appender('a', stream), appender('b', stream), sequencerReplacer('g')],
  },
  {
    name: '1A of two entries of a stream, 1F, 1G of the sequencer',
    replicas: 2,
    processes: [
      appender('a', { ...stream, times: 2 }),
      filler('f', [0, 1]),
      sequencerReplacer('g'),
    ],
  },
  {
    name: '2A 1F by mailbox, 1 kill',
    replicas: 2,
    kills: 1,
    processes: [appender('a', mailbox), appender('b', mailbox), filler('f', [0, 1], mailbox)],
  },
  {
    name: '1A 1G of the sequencer by mailbox, 1 kill',
    replicas: 2,
    kills: 1,
    mayStall: true,
    processes: [appender('a', mailbox), sequencerReplacer('g', mailbox)],
  },
  {
    name: '1A 1F 1G by mailbox',
    replicas: 2,
    spares: 1,
    processes: [appender('a', mailbox), filler('f', [0, 1], mailbox), replacer('g', 0, mailbox)],
  },
  {
    name: '1B 2F, 1 kill',
    replicas: 2,
    kills: 1,
    processes: [batchAppender('b'), filler('f', [0]), filler('g', [1])],
  },
  {
    name: '1B 1F 1G',
    replicas: 2,
    spares: 1,
    processes: [batchAppender('b'), filler('f', [0]), replacer('g', 0)],
  },
  {
    name: '1B of a stream, 1G of the sequencer',
    replicas: 2,
    processes: [batchAppender('b', [1]), sequencerReplacer('g')],
  },
  {
    name: 'gateway, 1F 1G, 1 kill',
    replicas: 2,
    spares: 1,
    kills: 1,
    mayStall: true,
    placedAt,
    processes: [
      placer('p', 2),
      placer('q', 2, { after: 1, mortal: false }),
      filler('f', [0, 1]),
      replacer('g', 0),
    ],
  },
  {
    name: 'gateway, 1 kill, sequencer crash, unit crash, spare',
    replicas: 2,
    spares: 1,
    kills: 1,
    sequencerCrashes: 1,
    unitCrashes: [0, 1],
    mayStall: true,
    placedAt,
    processes: [placer('p', 2), placer('q', 2, { after: 1, mortal: false }), repairer('g')],
  },
];

export const LONG_CONFIGURATIONS: readonly Configuration[] = [
  {
    name: '2A 1F of two positions 1G',
    replicas: 2,
    spares: 1,
    processes: [appender('a'), appender('b'), filler('f', [0, 1]), replacer('g', 0)],
  },
  {
    name: '2A 1F of two positions 1G, 1 kill, sequencer crash',
    replicas: 2,
    kills: 1,
    sequencerCrashes: 1,
    mayStall: true,
    processes: [appender('a'), appender('b'), filler('f', [0, 1]), repairer('g')],
  },
  {
    name: '2A 1G of the sequencer by mailbox, 1 kill',
    replicas: 2,
    kills: 1,
    mayStall: true,
    processes: [appender('a', mailbox), appender('b', mailbox), sequencerReplacer('g', mailbox)],
  },
  {
    name: '2A 1G, 1 kill, takeover',
    replicas: 2,
    spares: 1,
    kills: 1,
    mayStall: true,
    processes: [appender('a', impatient), appender('b'), replacer('g', 0)],
  },
  {
    name: '2A 1F of two positions 1G, unit crash, spare',
    replicas: 2,
    spares: 1,
    unitCrashes: [0, 1],
    prepare: usedSpare,
    processes: [appender('a'), appender('b'), filler('f', [0, 1]), repairer('g')],
  },
  {
    name: '2G 1A 1F, a unit and the sequencer',
    replicas: 2,
    spares: 1,
    processes: [appender('a'), filler('f', [0]), replacer('g', 0), sequencerReplacer('h')],
  },
  {
    name: '2A 1F 1G by mailbox',
    replicas: 2,
    spares: 1,
    processes: [
      appender('a', mailbox),
      appender('b', mailbox),
      filler('f', [0], mailbox),
      replacer('g', 0, mailbox),
    ],
  },
  {
    name: '2A 1F 1G, 1 kill, unit crash, spare',
    replicas: 2,
    spares: 1,
    kills: 1,
    unitCrashes: [0],
    mayStall: true,
    processes: [appender('a'), appender('b'), filler('f', [0]), repairer('g')],
  },
  {
    name: 'everything: 2A 1F 1G, 1 kill, sequencer crash, unit crash, spare',
    replicas: 2,
    spares: 1,
    kills: 1,
    sequencerCrashes: 1,
    unitCrashes: [0, 1],
    prepare: usedSpare,
    mayStall: true,
    processes: [appender('a'), appender('b'), filler('f', [0, 1]), repairer('g')],
  },
];

export function configurationOf(name: string): Configuration | undefined {
  return [...CONFIGURATIONS, ...LONG_CONFIGURATIONS].find((one) => one.name === name);
}
