/** Tests which thread may reclaim a storage unit when its actor moves between threads. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Flight } from '../shared-memory/flight.ts';
import { Quiescence } from '../shared-memory/quiescence.ts';
import type { Actor, ActorContext } from './actor.ts';
import { hostIndexOf, sequencerActor, unitActor } from './actor-ids.ts';
import { adoptedActor } from './adoption.ts';
import { allocateLog, type LogBuffers, LogMemory } from './log-memory.ts';
import { Message, MessageType } from './message.ts';
import { firstProjection } from './projection.ts';

const [ADA, BOB, OWNER] = [0, 1, 3];
const UNIT = 1;
const WRITTEN = 40;

const adoption = suite('adoption');

const SILENT: ActorContext = { send: () => {}, after: () => {} } as never;

/** A thread that serves the unit, with views of its own. */
class Serving {
  readonly memory: LogMemory;
  readonly #flight: Flight;
  readonly #actor: Actor;

  constructor(buffers: LogBuffers, thread: number) {
    this.memory = new LogMemory(buffers);
    this.memory.threads.claim(thread, thread + 1);
    this.#flight = new Flight(this.memory.threads, thread);
    this.#actor = adoptedActor(this.memory, unitActor(UNIT), thread);
  }

  nudge(): void {
    const message = new Message();
    message.type = MessageType.UNIT_RECLAIM;
    this.#fly(() => this.#actor.receive(message, SILENT));
  }

  /** Fires the timer that completes the reclaim. */
  finish(): void {
    this.#fly(() => this.#actor.onTimer?.(1, SILENT));
  }

  /** Runs `interleave` once, after the thread's next call of the method `what`. */
  after(what: 'watermark' | 'reclaim', interleave: () => void): void {
    const { slots, chunks } = this.memory.unit(UNIT);
    const target = (what === 'watermark' ? slots : chunks) as unknown as Record<
      string,
      (...given: unknown[]) => unknown
    >;
    const original = target[what].bind(target);
    target[what] = (...given) => {
      delete target[what];
      const seen = original(...given);
      interleave();
      return seen;
    };
  }

  #fly(body: () => void): void {
    this.#flight.enter();
    body();
    this.#flight.leave();
  }
}

function bench() {
  const sizes = { storageUnits: 2, spareUnits: 0, replicas: 2, logBytes: 64 * 1024 };
  const log = { entryBytesMax: 64, backpointers: 4, actorThreads: 3, attachMax: 4 };
  const buffers = allocateLog({ ...sizes, ...log });
  const memory = new LogMemory(buffers);
  const first = firstProjection(2, 2, sequencerActor(0));
  memory.layoutStore.propose(first);
  const move = (thread: number): void => memory.hosts.move(hostIndexOf(unitActor(UNIT)), thread);
  move(ADA);
  const { slots } = memory.unit(UNIT);
  for (let address = 0; address < WRITTEN; address++) slots.tryJunk(address);
  slots.raiseWatermark(WRITTEN);
  /** Installs a projection without the unit. */
  const eject = (): void => {
    const extents = [{ chain: [0], start: 0 }];
    memory.layoutStore.propose({ ...first, epoch: 2, ranges: [{ from: 0, extents }] });
  };
  return { buffers, memory, slots, move, eject };
}

adoption('a unit reclaims trimmed entries on its host thread', () => {
  const { buffers, slots } = bench();
  const ada = new Serving(buffers, ADA);
  ada.nudge();
  ada.finish();
  assert.is(slots.addressLimit(), slots.count + WRITTEN);
});

adoption('a unit that moved away and back restarts its wait for flights', () => {
  const { buffers, memory, slots, move } = bench();
  memory.threads.claim(OWNER, OWNER + 1);
  const owner = new Flight(memory.threads, OWNER);
  const [ada, bob] = [new Serving(buffers, ADA), new Serving(buffers, BOB)];
  owner.enter();
  ada.nudge();
  move(BOB);
  bob.nudge();
  owner.leave();
  const acknowledged: number[] = [];
  // Bob pauses in the middle of it, and the unit moves back to Ada.
  bob.after('watermark', () => {
    move(ADA);
    ada.finish();
    for (let address = WRITTEN; address < slots.addressLimit(); address++) {
      if (slots.tryWrite(address, 100 + address) === 0) acknowledged.push(address);
    }
  });
  bob.finish();
  const lost = acknowledged.filter((address) => slots.load(address) === 0);
  assert.equal(lost, [], 'written data is preserved');
  ada.nudge();
  ada.finish();
  assert.is(slots.addressLimit(), slots.count + WRITTEN, 'and is reclaimed in the end');
});

for (const what of ['watermark', 'reclaim'] as const) {
  adoption(`a thread that wipes the memory waits for a unit that reclaims it: ${what}`, () => {
    const { buffers, memory, eject } = bench();
    const ada = new Serving(buffers, ADA);
    ada.nudge();
    const wiper = new Quiescence(memory.threads);
    let waits = false;
    ada.after(what, () => {
      eject();
      wiper.begin();
      waits = !wiper.passed();
    });
    ada.finish();
    assert.ok(waits, 'the reclaiming flight is waited for');
    assert.ok(wiper.passed());
  });
}

adoption(
  'a unit that is in no projection reclaims nothing, because its memory may be wiped',
  () => {
    const { buffers, slots, eject } = bench();
    const ada = new Serving(buffers, ADA);
    ada.nudge();
    eject();
    ada.finish();
    ada.nudge();
    ada.finish();
    assert.is(slots.addressLimit(), slots.count);
  },
);

adoption.run();
