import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { bool, bytes, decode, encode, int, message, messages, text } from './protobuf.ts';

const POINT = { x: int(1), y: int(2) };
const SHAPE = {
  name: text(1),
  isOpen: bool(3),
  data: bytes(15),
  center: message(16, POINT),
  corners: messages(300, POINT),
};
const protobuf = suite('protobuf');

protobuf('decodes what it has encoded', () => {
  const given = {
    name: 'größe',
    isOpen: true,
    data: Buffer.from([0, 255]),
    center: { x: 2 ** 53 - 1, y: 127 },
    corners: [{ x: 128, y: 0 }, {}, { x: 1, y: 2 ** 31 }],
  };
  const { data, ...rest } = decode(SHAPE, encode(SHAPE, given));
  assert.equal([...data], [0, 255]);
  assert.equal(rest, {
    name: 'größe',
    isOpen: true,
    center: given.center,
    corners: [
      { x: 128, y: 0 },
      { x: 0, y: 0 },
      { x: 1, y: 2 ** 31 },
    ],
  });
});

protobuf('produces the standard wire format', () => {
  const encoded = encode(SHAPE, { name: 'ab', center: { x: 300, y: 0 } });
  // Field 1, wire type 2, length, text; field 16, wire type 2 (two bytes), length, x=300 (two bytes), y=0.
  assert.is(encoded.toString('hex'), '0a026162' + '820105' + '08ac02' + '1000');
});

protobuf('defaults absent fields and skips unknown fields', () => {
  const more = { ...POINT, z: int(9), t: text(10) };
  assert.equal(decode(POINT, encode(more, { x: 1, z: 5, t: 'later' })), { x: 1, y: 0 });
  const { data, ...rest } = decode(SHAPE, Buffer.alloc(0));
  assert.is(data.length, 0);
  assert.equal(rest, { name: '', isOpen: false, center: undefined, corners: [] });
  // A 64-bit and a 32-bit fixed-width field, followed by x.
  const fixed = Buffer.from(`41${'00'.repeat(8)}4d${'00'.repeat(4)}0807`, 'hex');
  assert.equal(decode(POINT, fixed), { x: 7, y: 0 });
});

protobuf('rejects a message that is truncated within any field', () => {
  const whole = encode(SHAPE, { name: 'name', center: { x: 300 } });
  const ends = [6, 9];
  for (let length = 1; length < whole.length; length++) {
    // A cut between two fields leaves a valid message.
    if (length === ends[0]) continue;
    assert.throws(() => decode(SHAPE, whole.subarray(0, length)), /a message ends within/);
  }
});

protobuf.run();
