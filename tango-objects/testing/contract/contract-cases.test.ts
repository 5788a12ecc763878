/**
 * Tests the contract cases themselves: each case must fail for an object with the defect that it checks
 * for.
 */
import * as fc from 'fast-check';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { MessageType } from '../../../actors/message.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { call as request } from '../../../runtime/log/procedure.ts';
import type { ApplyContext } from '../../../runtime/objects/base/player.ts';
import { TangoObject } from '../../../runtime/objects/base/tango-object.ts';
import { checkpointStreams } from '../../../runtime/recovery/stream-checkpointer.ts';
import { freezeOrCopy } from '../../base/stored-value.ts';
import { viewsOf } from '../support/opened-logs.ts';
import { CONTRACT_CASES } from './contract-cases.ts';
import { ContractFixture } from './contract-fixture.ts';
import { call, type ObjectContract } from './object-contract.ts';

type Entries = Map<unknown, unknown>;
type Operation = readonly [key: unknown, value: unknown];

/** A correct key-value object. It guards the values that it returns against accidental mutation. */
class Correct extends TangoObject<Operation> {
  static readonly typeName: string = 'right';
  protected held: Entries = new Map();

  get(key: unknown): unknown {
    return this.query(() => freezeOrCopy(this.held.get(key)), key);
  }

  entries(): unknown[] {
    return this.query(() => Array.from(this.held, ([key, value]) => [freezeOrCopy(key), value]));
  }

  /** Resolves to the previous value. */
  set(key: unknown, value: unknown): Promise<unknown> {
    return this.update([key, value], [key]);
  }

  setSync(key: unknown, value: unknown): unknown {
    return this.updateSync([key, value], [key]);
  }

  protected override hasEffect([key, value]: Operation): boolean {
    return !this.held.has(key) || this.held.get(key) !== value;
  }

  protected apply([key, value]: Operation, _at: ApplyContext): unknown {
    const before = this.held.get(key);
    this.held.set(key, value);
    return before;
  }

  protected checkpoint(): unknown {
    return this.held;
  }

  protected restore(state: unknown): void {
    this.held = state as Entries;
  }
}

class CorrectModel {
  readonly held: Entries = new Map();

  get(key: unknown): unknown {
    return this.held.get(key);
  }

  entries(): unknown[] {
    return [...this.held];
  }

  set(key: unknown, value: unknown): unknown {
    const before = this.held.get(key);
    this.held.set(key, value);
    return before;
  }
}

const key = fc.constantFrom('a', 'b');
const correctContract: ObjectContract<Correct, CorrectModel> = {
  name: 'right',
  type: Correct,
  model: CorrectModel,
  observe: (one) => [...one.entries()],
  calls: fc.oneof(call('set', key, fc.nat({ max: 9 })), call('get', key)),
  conflicts: [
    {
      given: [['set', 'a', 1]],
      meanwhile: [
        ['set', 'a', 2],
        ['set', 'b', 2],
      ],
      inBody: [
        [['get', 'a'], 'x.'],
        [['entries'], 'xx'],
        [['set', 'b', 3], '.x'],
      ],
    },
  ],
  holders: [
    { name: 'value', put: (one) => ['set', 'key', one], found: (object) => object.get('key') },
    {
      name: 'key',
      put: (one) => ['set', one, 1],
      found: (object) => (object.entries()[0] as [unknown, unknown])[0],
      isKey: true,
    },
  ],
};

class ReturnsNewValue extends Correct {
  protected override apply(operation: Operation, at: ApplyContext): unknown {
    super.apply(operation, at);
    return operation[1];
  }
}

class ReadsWithoutPlayback extends Correct {
  override get(wanted: unknown): unknown {
    return this.held.get(wanted);
  }
}

class ReadsAnotherKey extends Correct {
  override get(wanted: unknown): unknown {
    return this.query(() => this.held.get(wanted), 'another');
  }
}

class ChangesWholeObject extends Correct {
  override set(wanted: unknown, value: unknown): Promise<unknown> {
    return this.update([wanted, value]);
  }

  override setSync(wanted: unknown, value: unknown): unknown {
    return this.updateSync([wanted, value]);
  }
}

class ForgetsInCheckpoints extends Correct {
  protected override checkpoint(): unknown {
    return new Map([...this.held].slice(1));
  }

  protected override tryOut(): () => void {
    const held = new Map(this.held);
    return () => {
      this.held = held;
    };
  }
}

class NeverRollsBack extends Correct {
  protected override tryOut(): () => void {
    return () => {};
  }
}

/** State that all views in this thread wrongly share. */
const shared: Entries = new Map();
class SharesItsState extends Correct {
  protected override held = shared;
}

class DependsOnTheView extends Correct {
  readonly #number = views++;

  protected override apply([wanted, value]: Operation, at: ApplyContext): unknown {
    return super.apply([wanted, `${value} ${this.#number}`], at);
  }
}
let views = 0;

class AppendsAnyway extends Correct {
  protected override hasEffect(): boolean {
    return true;
  }
}

class LosesChanges extends Correct {
  protected override hasEffect([wanted]: Operation): boolean {
    return !this.held.has(wanted);
  }
}

class StoresJson extends Correct {
  override setSync(wanted: unknown, value: unknown): unknown {
    return super.setSync(wanted, JSON.parse(JSON.stringify([value]))[0]);
  }
}

class AppendsFirst extends Correct {
  override setSync(wanted: unknown, value: unknown): unknown {
    super.setSync('under way', true);
    return super.setSync(wanted, value);
  }
}

class ThrowsWrongCode extends Correct {
  override setSync(wanted: unknown, value: unknown): unknown {
    try {
      return super.setSync(wanted, value);
    } catch {
      throw new TangoError('ERR_CORRUPT', 'another code');
    }
  }
}

class KeysOfAnySize extends Correct {
  override setSync(wanted: unknown, value: unknown): unknown {
    return this.updateSync([wanted, value], []);
  }

  override set(wanted: unknown, value: unknown): Promise<unknown> {
    return this.update([wanted, value], []);
  }
}

class DescribesNondeterministically extends Correct {
  static calls = 0;
  static readonly describe = (): number => DescribesNondeterministically.calls++;
}

/** An export treats this object as a map, so its checkpoint and its changes are exported differently. */
class PosesAsMap extends Correct {
  static override readonly typeName = 'map';
}

const [
  MODEL,
  REPLAY,
  CONVERGES,
  HISTORY,
  FEED,
  LISTED,
  RENAME,
  CONFLICTS,
  ROLLBACK,
  NOTHING,
  VALUES,
  UNENCODABLE,
  LARGE,
] = Object.keys(CONTRACT_CASES);
const WRONG: readonly (readonly [caseName: string, type: typeof Correct, message: RegExp])[] = [
  [MODEL, ReturnsNewValue, /what set\(.*\) gives/],
  [MODEL, NeverRollsBack, /the object|gives|the transaction/],
  [REPLAY, ForgetsInCheckpoints, /a view that begins from a checkpoint/],
  [CONVERGES, ReadsWithoutPlayback, /gives/],
  [CONVERGES, DependsOnTheView, /client \d|gives|the transaction/],
  [HISTORY, SharesItsState, /position/],
  [FEED, DescribesNondeterministically, /the feed of the other client/],
  [LISTED, PosesAsMap, /its lines|apply|restore/],
  [RENAME, DependsOnTheView, /a view that|gives|the transaction/],
  [CONFLICTS, ReadsAnotherKey, /get\('a'\) with set\('a', 2\) meanwhile: attempts=1, expected=2/],
  [
    CONFLICTS,
    ChangesWholeObject,
    /get\('a'\) with set\('b', 2\) meanwhile: attempts=2, expected=1/,
  ],
  [ROLLBACK, NeverRollsBack, /the object, after a transaction has thrown|the transaction/],
  [NOTHING, AppendsAnyway, /the entries that set\(.*\) appends/],
  [NOTHING, LosesChanges, /the entries that set\(.*\) appends|gives/],
  [VALUES, StoresJson, /the value/],
  [UNENCODABLE, AppendsFirst, /the appends of rejected calls/],
  [UNENCODABLE, ThrowsWrongCode, /the codes of a/],
  [LARGE, KeysOfAnySize, /the codes of a key/],
];

const contract = suite('contract');
const DRAW = { seed: Number(process.env.SEED ?? 1), runs: 20, shrinks: false };
let fixture: ContractFixture;

contract.before(async () => {
  fixture = await ContractFixture.open();
});
contract.after(() => fixture.close());

async function expectCaught(
  name: string,
  wrong: Partial<ObjectContract<Correct, CorrectModel>>,
  message: RegExp,
): Promise<void> {
  await CONTRACT_CASES[name]({ ...correctContract, ...wrong }, fixture, DRAW).then(
    () => assert.unreachable('the case has passed'),
    (error: Error) => assert.match(error.message, message),
  );
}

for (const [name, type, message] of WRONG) {
  contract(`${type.name} is caught by: ${name}`, () => expectCaught(name, { type }, message));
}

for (const [name, check] of Object.entries(CONTRACT_CASES)) {
  contract(`a correct object passes: ${name}`, () => check(correctContract, fixture, DRAW));
}

contract('rejects a conflict table without exactly one valid mark per pair', async () => {
  for (const marks of ['x', 'xy', 'x.x']) {
    const conflicts = [
      { ...correctContract.conflicts[0], inBody: [[['get', 'a'], marks]] as const },
    ];
    await expectCaught(CONFLICTS, { conflicts }, /x or \. for each call/);
  }
});

contract('does not count a lost position or an entry of the log as an append', async () => {
  const own = await ContractFixture.open();
  try {
    const { tango, commitCounter } = own;
    const { client, host } = viewsOf(tango);
    const { sequencer: to, epoch } = client.map;
    const from = tango.log.tailSync();
    host.runSync(request({ to, epoch, type: MessageType.SEQUENCER_NEXT }));
    assert.is(own.appendsSince(from), 1, 'a position that no entry follows');
    // A checkpoint of the streams is due only after several positions for each stream.
    for (let appends = 1; appends <= 20; appends++) {
      commitCounter.addSync(1);
      assert.is(own.appendsSince(from), appends);
    }
    host.runSync(checkpointStreams(client, 1));
    assert.ok(tango.log.tailSync() >= from + 22);
    assert.is(own.appendsSince(from), 20);
  } finally {
    await own.close();
  }
});

contract.run();
