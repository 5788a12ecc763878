/**
 * The roster, the process files and the clocks on which each simulated process runs its ProcessWatch. It also
 * checks what the processes conclude about each other.
 *
 * The leases have their own time, which passes only while the running processes send heartbeats. By the
 * machine's time, which jumps, most leases would expire, and few guarantees would be left to check.
 */
import type { LogMemory } from '../../../../../actors/log-memory.ts';
import type { Random } from '../../../../../actors/simulation/random.ts';
import { assert } from '../../../../../shared-memory/assert.ts';
import { firstIncarnation } from '../../../../../shared-memory/process-table.ts';
import { DEFAULT_TIMES } from '../../../../log/client-options.ts';
import { replace } from '../../../../simulation/simulated-memory.ts';
import type { LivenessSources, ProcessRecord } from '../../../locks/process-files.ts';
import { currentSessionState, SILENT_MS_MAX } from '../../process-liveness.ts';
import { ProcessWatch, recordOf } from '../../process-watch.ts';

const TIMES = { ...DEFAULT_TIMES, sessionTimeoutMs: 1000 };
/** The time between two rounds of a running process. */
const ROUND_MS = 500;
/** After this many rounds, every running process must have noticed that a frozen process has expired. */
const EXPIRY_ROUNDS = 4;
const WALL_START_MS = Date.UTC(2030, 0, 1);
const JUMP_MS = 60_000;

/** Each fault spoils one copy of a lease. The protocol tolerates only one kind at a time. */
export const LEASE_FAULTS = ['unwritable file', 'failed renewal', 'clock jump'] as const;
type LeaseFault = (typeof LEASE_FAULTS)[number];

/** What the leases need from a SimulatedProcess. */
interface Process {
  readonly number: number;
  readonly memory: LogMemory;
  readonly isFrozen: boolean;
  mayHaveExpired: boolean;
}

interface Member {
  /** The contents of the process's file, and the end of its lease in the roster. */
  record: ProcessRecord;
  untilMs?: number | undefined;
  /** The end of the lease, according to the process itself. */
  safeUntilMs: number;
  watch?: ProcessWatch;
  isInRound?: boolean;
  /** The number of the process's last session that another process has found dead. */
  deadSession?: number;
}

export class SimulatedLeases {
  fault: LeaseFault | undefined;
  /** The probability that a thread is paused before it accesses a clock, a file or the roster. */
  pauseChance = 0;
  readonly sources: LivenessSources;
  readonly #random: Random;
  readonly #mark: (name: string) => void;
  readonly #members = new Map<Process, Member>();
  readonly #numbers = new Set<number>();
  #nowMs = 0;
  #wallOffsetMs = WALL_START_MS;
  #isPassing = false;

  constructor(random: Random, mark: (name: string) => void) {
    this.#random = random;
    this.#mark = mark;
    this.sources = {
      monotonicMs: () => this.#afterPause(() => this.#nowMs),
      wallMs: () => this.#afterPause(() => this.#nowMs + this.#wallOffsetMs),
      roster: this.#roster(),
      openFile: (number) => ({
        read: () => this.#afterPause(() => this.#memberWith(number)?.record),
        isDisplaced: () => false,
        close: () => {},
      }),
    };
  }

  /** Writes the first record of a process, and enters it in the roster. */
  enter(process: Process, trimMark: number): void {
    const record = recordOf(this.sources, locationOf(process), TIMES.sessionTimeoutMs, trimMark);
    this.#members.set(process, { record, safeUntilMs: 0 });
    this.#numbers.add(process.number);
  }

  leave(process: Process): void {
    this.#members.delete(process);
  }

  /** Runs one round of the process's watch. */
  round(process: Process): void {
    const member = this.#members.get(process);
    assert(member !== undefined, 'the process is in the roster');
    member.isInRound = true;
    (member.watch ??= this.#newWatch(process, member)).round();
    member.isInRound = false;
    this.#checkSessionsEnded(process, member);
  }

  /** Lets time pass. By default, the leases of the frozen processes expire. */
  passTime(rounds = EXPIRY_ROUNDS): void {
    const all = [...this.#members];
    const running = all.filter(
      ([one, { watch, isInRound }]) => watch && !isInRound && !one.isFrozen,
    );
    this.#isPassing = true;
    for (let round = 0; round < rounds; round++) {
      this.#nowMs += ROUND_MS;
      if (this.#hasFault('clock jump')) this.#wallOffsetMs += this.#random.pick([-1, 1]) * JUMP_MS;
      for (const [process, { record, safeUntilMs }] of all) {
        const endMs = safeUntilMs || record.heartbeatMs + record.leaseMs;
        process.mayHaveExpired ||=
          this.#nowMs >= Math.min(endMs, record.heartbeatMs + SILENT_MS_MAX);
      }
      for (const [process] of running) this.round(process);
    }
    // A clock that is set back can make an expired lease valid again for a while.
    if (rounds >= EXPIRY_ROUNDS && this.fault !== 'clock jump') {
      for (const [observer] of running) {
        for (const [{ number }] of all.filter(([one]) => one.isFrozen))
          assert(this.#isDead(observer, number), 'the lease of a frozen process expires');
      }
    }
    this.#isPassing = false;
  }

  /** Checks what a thread of `observer` concludes about each process that has ever entered. */
  checkStates(observer: Process): void {
    for (const number of this.#numbers) {
      if (this.#memberWith(number) === undefined)
        assert(this.#isDead(observer, number), 'a process that has exited is dead at once');
    }
    for (const [process, member] of this.#members) {
      const session = process.memory.views.session(0);
      if (process === observer || !this.#isDead(observer, process.number)) continue;
      this.#mark('lease expired');
      member.deadSession = session;
      this.#checkSessionsEnded(process, member);
    }
  }

  #checkSessionsEnded({ memory, number }: Process, { deadSession, safeUntilMs }: Member): void {
    const hasEnded = this.#nowMs >= safeUntilMs || memory.views.session(0) !== deadSession;
    assert(hasEnded, `no process relies on a session that counts as dead: process=${number}`);
  }

  #isDead({ memory: { processes } }: Process, number: number): boolean {
    assert(processes !== undefined, 'the store is shared');
    return currentSessionState(this.sources, processes, firstIncarnation(number) + 1, 0) === 'dead';
  }

  #newWatch(process: Process, member: Member): ProcessWatch {
    const { memory } = process;
    assert(memory.processes !== undefined, 'the store is shared');
    // The table reads the real clock.
    replace(memory.processes, 'setSafeUntil', () => (ms) => (member.safeUntilMs = Number(ms)));
    replace(memory.processes, 'isCutOff', () => () => this.#nowMs >= member.safeUntilMs);
    const tryWrite = (record: ProcessRecord): boolean => {
      if (this.#afterPause(() => this.#hasFault('unwritable file'))) return false;
      member.record = record;
      return true;
    };
    const access = { ...this.sources, tryWrite, close: () => {} };
    return new ProcessWatch({ memory, times: TIMES }, locationOf(process), access);
  }

  #roster(): LivenessSources['roster'] {
    const find = (number: number) => this.#afterPause(() => this.#memberWith(number));
    return {
      isAlive: (number) => find(number) !== undefined,
      list: () => this.#afterPause(() => [...this.#members.keys()].map(({ number }) => number)),
      tryRenew: (number, untilMs) => {
        const member = find(number);
        assert(member !== undefined, 'the process is in the roster');
        member.untilMs = this.#hasFault('failed renewal') ? undefined : untilMs;
        return member.untilMs !== undefined;
      },
      leaseOf: (number, fromMs, toMs) => {
        const untilMs = find(number)?.untilMs;
        if (untilMs === undefined) return 'unknown';
        return untilMs >= fromMs && untilMs <= toMs ? 'valid' : 'expired';
      },
    };
  }

  #memberWith(number: number): Member | undefined {
    for (const [process, member] of this.#members) if (process.number === number) return member;
    return undefined;
  }

  #hasFault(fault: LeaseFault): boolean {
    if (this.fault !== fault || !this.#random.chance(0.8)) return false;
    this.#mark(fault);
    return true;
  }

  #afterPause<T>(access: () => T): T {
    if (!this.#isPassing && this.#random.chance(this.pauseChance))
      this.passTime(1 + this.#random.below(EXPIRY_ROUNDS));
    return access();
  }
}

function locationOf({ number }: Process) {
  return { process: number, openedAt: WALL_START_MS };
}
