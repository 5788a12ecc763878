/**
 * Finds the data races of one execution with vector clocks, even between accesses that are far apart.
 *
 * A race is two unordered accesses to the same byte, of which at least one is non-atomic and at least one
 * is a write. Accesses are ordered by program order, by an atomic load that reads an atomic store, by
 * notifications and by awaited exits.
 */
import { type Access, isPlain, mayWrite, nameOf } from './watched-memory.ts';

type Clock = number[];

/** The last accesses of each thread to one byte, each on that thread's own clock. */
interface ByteRecord {
  readonly plainReads: Clock;
  readonly plainWrites: Clock;
  readonly atomicReads: Clock;
  readonly atomicWrites: Clock;
}

export class RaceDetector {
  readonly #clocks: Clock[];
  readonly #bytes = new Map<number, ByteRecord>();
  /** The clock of the store that an atomic load would see. */
  readonly #released = new Map<number, Clock>();

  constructor(threads: number) {
    const zero = Array.from({ length: threads }, () => 0);
    this.#clocks = zero.map((_, thread) => zero.map((_time, other) => (other === thread ? 1 : 0)));
  }

  /** Orders `thread` after `other`, because it waited for the exit of `other` or was notified by it. */
  join(thread: number, other: number): void {
    merge(this.#clocks[thread], this.#clocks[other]);
  }

  /**
   * Records an access. Returns a description if it races with an earlier access.
   *
   * @param wrote Whether the access stored a value, even an unchanged one.
   * @param mayRace Whether it is a read that is allowed to race, because it is validated later.
   */
  take(thread: number, access: Access, wrote: boolean, mayRace: boolean): string | undefined {
    const clock = this.#clocks[thread];
    const plain = isPlain(access);
    if (access.kind === 'settle' || access.kind === 'notify') return undefined;
    if (!plain) merge(clock, this.#released.get(access.at) ?? []);
    let race: string | undefined;
    for (let at = access.at; at < access.at + access.bytes; at++) {
      const record = this.#recordOf(at);
      const against = [record.plainWrites];
      if (plain) against.push(record.atomicWrites);
      if (wrote && !mayRace) against.push(record.plainReads);
      if (wrote && plain && !mayRace) against.push(record.atomicReads);
      if (!mayRace && against.some((times) => isAhead(times, clock, thread))) {
        race = `data race: ${access.kind} at ${nameOf(access.at)}, not ordered with one before`;
      }
      // Do not record a read that may race, because the next write may race with it too.
      if (mayRace) continue;
      if (wrote) (plain ? record.plainWrites : record.atomicWrites)[thread] = clock[thread];
      else (plain ? record.plainReads : record.atomicReads)[thread] = clock[thread];
    }
    if (wrote && !plain && mayWrite(access)) this.#released.set(access.at, [...clock]);
    clock[thread]++;
    return race;
  }

  #recordOf(at: number): ByteRecord {
    let record = this.#bytes.get(at);
    if (record === undefined) {
      record = { plainReads: [], plainWrites: [], atomicReads: [], atomicWrites: [] };
      this.#bytes.set(at, record);
    }
    return record;
  }
}

/** Returns true if another thread has an access that `clock` is not ordered after. */
function isAhead(times: Clock, clock: Clock, thread: number): boolean {
  return times.some((time, other) => other !== thread && time > clock[other]);
}

function merge(into: Clock, from: Clock): void {
  from.forEach((time, thread) => {
    if (time > into[thread]) into[thread] = time;
  });
}
