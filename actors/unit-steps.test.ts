import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { SlotOutcome } from '../shared-memory/slots-layout.ts';
import { allocateUnit, UnitMemory } from '../shared-memory/unit-memory.ts';
import { clientActor, unitActor } from './actor-ids.ts';
import { Message, MessageType } from './message.ts';
import { leavesGarbage, serveUnit } from './unit-steps.ts';

const { OK, WRITTEN, SEALED } = SlotOutcome;
const { UNIT_WRITE, UNIT_FILL, UNIT_TRIM, UNIT_TRIM_PREFIX, UNIT_FORGET, UNIT_SEAL } = MessageType;
const SLOTS = 64;
const REFERENCE = 4096;

const unitSteps = suite('unit steps');

function freshUnit(): UnitMemory {
  const sizes = { streamHeaderWords: 3, slotCount: SLOTS, chunkBytes: 1024, chunkCount: 4 };
  return new UnitMemory(allocateUnit({ ...sizes }));
}

const reply = new Message();

/** Executes a request directly, with a reply object that still contains an earlier reply. */
function serve(unit: UnitMemory, type: number, position = 0, epoch = 1): Message {
  const request = new Message();
  Object.assign(request, { type, position, epoch, operation: 77, tenant: 5, value: REFERENCE });
  request.from = clientActor(9);
  request.to = unitActor(0);
  Object.assign(reply, { value: 13, outcome: 14, extraCount: 15, position: 16 });
  serveUnit(unit, request, reply);
  return reply;
}

for (const type of [UNIT_WRITE, UNIT_FILL, UNIT_TRIM, UNIT_TRIM_PREFIX, UNIT_FORGET, UNIT_SEAL]) {
  unitSteps(`answers its requester, number and tenant: type ${type}`, () => {
    const unit = freshUnit();
    unit.slots.tryJunk(3);
    const { from, to, operation, tenant, extraCount, epoch } = serve(unit, type, 3, 4);
    assert.is(reply.type, type + 1);
    assert.equal([from, to], [unitActor(0), clientActor(9)]);
    assert.equal([operation, tenant, extraCount, epoch], [77, 5, 0, 4]);
  });
}

unitSteps('is the same for every thread: the state is in the memory alone', () => {
  const buffer = allocateUnit({
    streamHeaderWords: 3,
    slotCount: SLOTS,
    chunkBytes: 1024,
    chunkCount: 4,
  });
  const [one, other] = [new UnitMemory(buffer), new UnitMemory(buffer)];
  assert.is(serve(one, UNIT_WRITE, 5).outcome, OK);
  assert.is(serve(other, UNIT_WRITE, 5).outcome, WRITTEN);
  serve(other, UNIT_SEAL, 0, 1);
  assert.equal([serve(one, UNIT_FILL, 6).outcome, reply.value], [SEALED, 1]);
});

unitSteps('moves the watermark over what is trimmed and forgotten without a gap', () => {
  const unit = freshUnit();
  for (const address of [0, 1, 2]) serve(unit, UNIT_WRITE, address);
  serve(unit, UNIT_TRIM, 1);
  assert.is(unit.slots.watermark(), 0);
  assert.is(serve(unit, UNIT_FORGET, 3).outcome, OK);
  serve(unit, UNIT_TRIM, 0);
  assert.is(unit.slots.watermark(), 2);
  serve(unit, UNIT_TRIM, 2);
  assert.is(unit.slots.watermark(), 4, 'a forgotten address is a trimmed one');
});

unitSteps('knows which requests leave something to reclaim', () => {
  const leaving = Object.values(MessageType).filter(leavesGarbage);
  assert.equal(leaving, [UNIT_TRIM, UNIT_TRIM_PREFIX]);
});

unitSteps.run();
