/**
 * Records what a process observes in shared memory. The process's memory views are wrapped so that every
 * value read is recorded: two runs of deterministic code that read the same values are in the same state.
 * The touched parts of the memory are recorded too, because no other part can have affected the step.
 */
import { type UnitId, unitId, unitIndex } from '../../../actors/actor-ids.ts';
import { LogMemory } from '../../../actors/log-memory.ts';
import type { SequencerMemory } from '../../../shared-memory/sequencer-memory.ts';
import type { UnitMemory } from '../../../shared-memory/unit-memory.ts';
import { WORD_BYTES } from '../../../shared-memory/words.ts';
import type { ExploredLog } from './explored-log.ts';

export class Recorder {
  /** A bit mask of the touched parts. */
  touched = 0;
  /** While this is above 0, values are not recorded. */
  muted = 0;
  #notes: string[] = [];

  begin(): void {
    this.touched = 0;
    this.#notes = [];
  }

  touch(part: number): void {
    this.touched |= 1 << part;
  }

  note(value: unknown): void {
    if (this.muted > 0) return;
    this.#notes.push(typeof value === 'object' ? JSON.stringify(value) : String(value));
  }

  /** Everything recorded since begin(). */
  get text(): string {
    return this.#notes.join(' ');
  }
}

/** By method name, a function that maps the method's result to the value to record. */
type Notes = Record<string, (result: unknown) => unknown>;

/**
 * Wraps `target` so that method results and primitive properties are recorded. `parts` overrides
 * properties.
 */
function watched<T extends object>(
  target: T,
  part: number,
  recorder: Recorder,
  parts: Partial<Record<keyof T, unknown>> = {},
  notes: Notes = {},
): T {
  const methods = new Map<string | symbol, unknown>();
  const wrap = (key: string | symbol, method: (...args: unknown[]) => unknown): unknown => {
    const noted = notes[String(key)];
    return (...args: unknown[]) => {
      recorder.touch(part);
      const result = method.apply(target, args);
      recorder.note(noted === undefined ? result : noted(result));
      return result;
    };
  };
  return new Proxy(target, {
    get: (_, key) => {
      const known = methods.get(key) ?? parts[key as keyof T];
      if (known !== undefined) return known;
      recorder.touch(part);
      // Use the target as the receiver, because the proxy does not have its private fields.
      const value: unknown = Reflect.get(target, key, target);
      if (typeof value === 'function') {
        // Wrap the method on first use, because a view's method may have been replaced since construction.
        const method = wrap(key, value as (...args: unknown[]) => unknown);
        methods.set(key, method);
        return method;
      }
      if (typeof value !== 'object') recorder.note(value);
      return value;
    },
  });
}

function watchedUnit(unit: UnitMemory, part: number, recorder: Recorder): UnitMemory {
  const { reader, slots, chunks } = unit;
  // Record the entry's bytes too, because the process may read them later.
  const located = (outcome: unknown): unknown => {
    if (reader.entryOffset === 0) return outcome;
    const end = reader.payloadOffset + reader.payloadBytes;
    const words = unit.words.subarray(reader.entryOffset / WORD_BYTES, Math.ceil(end / WORD_BYTES));
    return `${outcome}:${words.join(',')}`;
  };
  return watched(unit, part, recorder, {
    slots: watched(slots, part, recorder),
    chunks: watched(chunks, part, recorder),
    reader: watched(reader, part, recorder, {}, { locate: located }),
  });
}

/** One process's recorded views of the log's memory. */
export class RecordedMemory extends LogMemory {
  /** The same memory, without recording. */
  readonly raw: LogMemory;
  /** Called just after the sequencer's lock is acquired, and just before it is released. */
  onLock: (leaving: boolean) => void = () => {};
  readonly #watched: readonly UnitMemory[];

  constructor(log: ExploredLog, recorder: Recorder) {
    super(log.buffers);
    this.raw = new LogMemory(log.buffers);
    this.#watched = log.buffers.units.map((_, index) =>
      watchedUnit(super.unit(index), index, recorder),
    );
    const replace = (name: keyof LogMemory, value: unknown): void => {
      Object.defineProperty(this, name, { value });
    };
    const { sequencer, layoutStore, threads, hosts } = this;
    for (const one of [sequencer, this.raw.sequencer]) this.#watchLock(one);
    replace('sequencer', watched(sequencer, log.sequencer, recorder));
    replace('layoutStore', watched(layoutStore, log.layoutStore, recorder));
    // The explorer sets the flight counters, so record only whether a thread is in flight.
    const isOn = (count: unknown): unknown => (count as number) & 1;
    replace('threads', watched(threads, log.threads, recorder, {}, { flight: isOn }));
    replace('hosts', watched(hosts, log.homes, recorder));
  }

  #watchLock(sequencer: SequencerMemory): void {
    const tryLock = sequencer.tryLock.bind(sequencer);
    const unlock = sequencer.unlock.bind(sequencer);
    sequencer.tryLock = (incarnation) => {
      const entered = tryLock(incarnation);
      if (entered) this.onLock(false);
      return entered;
    };
    sequencer.unlock = () => {
      this.onLock(true);
      unlock();
    };
  }

  override unit(unit: UnitId): UnitMemory {
    return this.#watched[unitIndex(unit)];
  }

  override unitAt(index: number): UnitId {
    return unitId(index, this.unit(index).tenancy());
  }
}
