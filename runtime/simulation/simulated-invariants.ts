/**
 * Invariants of a simulated log. I6, I7 and I10 are checked after every step, and acknowledged entries are
 * checked again whenever the projection changes. The code that runs the clients reports acknowledgements.
 */
import { NO_SEQUENCER, type Projection } from '../../actors/projection.ts';
import { assert } from '../../shared-memory/assert.ts';
import type { Position } from '../log/log-entry.ts';
import { contentAt } from './log-scan.ts';
import type { SimulatedLog } from './simulated-log.ts';

const decoder = new TextDecoder();

export class Invariants {
  readonly #log: SimulatedLog;
  readonly #acknowledged = new Map<Position, string>();
  readonly #sealed: number[];
  #highest: Position = -1;
  #trimMark: Position = 0;
  #epoch = 1;

  constructor(log: SimulatedLog) {
    this.#log = log;
    this.#sealed = Array.from({ length: log.memory.unitCount }, () => 0);
    log.world.onStep(() => this.check());
  }

  acknowledged(position: Position, value: string): void {
    this.#acknowledged.set(position, value);
    if (position > this.#highest) this.#highest = position;
    this.#checkHeld(position, value);
  }

  check(): void {
    const { memory } = this.#log;
    const { sequencer } = memory;
    for (let i = 0; i < this.#sealed.length; i++) {
      const sealed = memory.unit(i).slots.sealedEpoch();
      if (sealed < this.#sealed[i]) assert(false, `a sealed epoch never decreases: unit=${i}`);
      this.#sealed[i] = sealed;
    }
    const trimMark = sequencer.trimMark();
    assert(trimMark >= this.#trimMark, 'the trim mark never decreases');
    this.#trimMark = trimMark;
    const map = this.#log.map();
    if (map.epoch !== this.#epoch) this.#changed(map.projection);
    if (map.sequencer === NO_SEQUENCER) return;
    const isBuilt = sequencer.builtEpoch() >= sequencer.requiredBuildEpoch();
    if (isBuilt && sequencer.tail() <= this.#highest) {
      assert(false, `acknowledged positions are below the tail: position=${this.#highest}`);
    }
  }

  #changed({ epoch }: Projection): void {
    this.#epoch = epoch;
    for (const [position, value] of this.#acknowledged) this.#checkHeld(position, value);
  }

  /** Checks that every replica in the latest projection holds the value or has trimmed it. */
  #checkHeld(position: Position, value: string): void {
    const { memory } = this.#log;
    if (position < memory.sequencer.trimMark()) return;
    const map = this.#log.map();
    const address = map.addressOf(position);
    for (const unit of map.chainOf(position)) {
      const entry = contentAt(memory, unit, address, position);
      if (entry === 'trimmed') continue;
      const held = typeof entry === 'string' ? entry : decoder.decode(entry.payload);
      if (held !== value) {
        const where = `position=${position}, unit=${unit}, chain=${map.chainOf(position).join()}`;
        assert(false, `acknowledged entries are on every replica: ${where}, ${value} is ${held}`);
      }
    }
  }
}
