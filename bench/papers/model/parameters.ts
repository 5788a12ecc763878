/**
 * The model's assumptions: the service times of the machines in the papers. Most values come from a paper's
 * setup or are calibrated from a published result. The model's agreement with such a result does not count
 * as a prediction. ORIGINS gives the source of each value. All experiments of a paper use the same
 * parameters, except that C1 also runs without the flash latencies.
 *
 * C1, T1 and similar labels name the experiments in docs/internals/papers.md.
 */

/** Times are in microseconds. A value of 0 means that the cost does not exist or is never the bottleneck. */
export interface ModelParameters {
  /** The bandwidth of each machine, in each direction. */
  readonly linkMbps: number;
  readonly entryBytes: number;
  /** The bytes that every message has in addition to its contents. */
  readonly headerBytes: number;
  /** The latency between two machines, excluding transmission time. */
  readonly delayUs: number;
  /** Client CPU time per message sent or received. */
  readonly messageUs: number;
  /** Client CPU time per key that is read, locked or changed, or per command of CORFU-SMR. */
  readonly operationUs: number;
  /** Sequencer CPU time per request. */
  readonly sequencerUs: number;
  /** Storage unit CPU time per entry read or written. A unit handles one entry at a time. */
  readonly unitUs: number;
  /** The latency of reading or writing an entry in flash. Flash serves many requests concurrently. */
  readonly flashReadUs: number;
  readonly flashWriteUs: number;
  /** CPU time of CORFU-Store's map service per multi-put. */
  readonly mapUs: number;
  /** The number of storage units that share a server's link. */
  readonly unitsPerServer: number;
  /** The number of client processes that share a machine's link. */
  readonly clientsPerMachine: number;
  /** The number of storage units in a chain. */
  readonly replicas: number;
  /** The number of commit records per entry. */
  readonly recordsPerEntry: number;
}

export const CORFU: ModelParameters = {
  linkMbps: 1000,
  entryBytes: 4096,
  headerBytes: 80,
  delayUs: 218,
  messageUs: 18,
  operationUs: 7.5,
  sequencerUs: 5,
  unitUs: 0,
  flashReadUs: 130,
  flashWriteUs: 170,
  mapUs: 20,
  unitsPerServer: 2,
  clientsPerMachine: 2,
  replicas: 2,
  recordsPerEntry: 1,
};

export const TANGO: ModelParameters = {
  linkMbps: 1000,
  entryBytes: 4096,
  headerBytes: 80,
  delayUs: 155,
  messageUs: 18,
  operationUs: 4.6,
  sequencerUs: 1.75,
  unitUs: 45,
  flashReadUs: 0,
  flashWriteUs: 0,
  mapUs: 0,
  unitsPerServer: 1,
  clientsPerMachine: 1,
  replicas: 2,
  recordsPerEntry: 4,
};

type Origins = Readonly<Partial<Record<keyof ModelParameters, string>>>;

const SHARED_ORIGINS: Origins = {
  linkMbps: 'setup',
  entryBytes: 'setup',
  headerBytes: 'a small message in an Ethernet frame',
  messageUs: 'T1, one client: 28K tokens/s, two messages each',
  unitsPerServer: 'setup',
  clientsPerMachine: 'setup',
  replicas: 'setup',
  recordsPerEntry: 'setup',
};

/**
 * The source of each parameter, as printed below the model's results. `setup` means that the paper
 * states the value.
 */
export const ORIGINS: ReadonlyMap<ModelParameters, Origins> = new Map([
  [
    CORFU,
    {
      ...SHARED_ORIGINS,
      delayUs: 'C1, read from RAM by TCP',
      operationUs: 'C9: one replica executes 70K commands/s, excluding the time for messages',
      sequencerUs: 'C10: 200K tokens/s',
      flashReadUs: 'C1, read from flash minus read from RAM',
      flashWriteUs: 'C1, append to flash minus append to RAM, for each of two replicas',
      mapUs: 'C8: the map service limits multi-puts to 50K/s',
    },
  ],
  [
    TANGO,
    {
      ...SHARED_ORIGINS,
      delayUs: 'T2, reads with 8 in flight',
      operationUs: 'T2, reads with 256 in flight: 167K/s',
      sequencerUs: 'T1: 570K tokens/s',
      unitUs: 'T10: 200K entries/s on nine pairs of servers',
    },
  ],
]);

/** The calibration points: for each experiment and series, the x values from which a parameter is derived. */
const GIVEN: Readonly<Record<string, readonly number[]>> = {
  'C1 read': [1, 2],
  'C1 append': [1, 2],
  'C8 multi-put': [1],
  'C9 commands, at the limit of playback': [11, 14],
  'C10 tokens, 2012': [1],
  'T1 tokens': [1, 28, 38],
  'T2 rate, no writes': [8, 256],
  'T10 ledger writes, more than': [18],
};

/** Returns true for a calibration point: a published value that was given to the model as an input. */
export function isGiven(experiment: string, series: string, x: number): boolean {
  return GIVEN[`${experiment} ${series}`]?.includes(x) ?? false;
}
