/**
 * Tests rare events between the snapshot and the commit of a transaction on the fast path. No thread judges a
 * commit that the sequencer has validated, so a mistake would lose an update. processes/validation.test.ts
 * tests the entries of other processes. `CASE=` selects tests by name.
 */
import * as assert from 'uvu/assert';
import { trimPosition } from '../../../runtime/log/chain.ts';
import type { Procedure } from '../../../runtime/log/procedure.ts';
import { trimPrefix } from '../../../runtime/log/trims.ts';
import { RecordAppender } from '../../../runtime/objects/checkpoints/record-appender.ts';
import { Relocation } from '../../../runtime/objects/checkpoints/relocation.ts';
import { CONFLICT_WINDOW } from '../../../runtime/objects/playback/judge.ts';
import type { Views } from '../../../runtime/objects/views.ts';
import {
  applyProjectionChange,
  type ProjectionChange,
} from '../../../runtime/recovery/projection-change.ts';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import type { Tango } from '../../tango.ts';
import { expireSession, OpenedLogs, viewsOf } from '../support/opened-logs.ts';
import { attachScripted } from '../support/scripted-tango.ts';
import { afterCatchingUp, watchValidation } from '../support/validated-commits.ts';

const PAYLOAD = new Uint8Array(1);

const logs = new OpenedLogs({
  logBytes: 2 ** 24,
  compaction: false,
  link: 'direct',
  spareUnits: 3,
});
const events = logs.suite('events between a snapshot and its commit');

async function clientOf<T extends Tango>(tango: T, values?: 'log') {
  const source = await tango.map<string, number>('source', { values });
  const target = await tango.map<string, number>('target');
  const views = viewsOf(tango);
  const run = (procedureOf: (views: Views) => Procedure<unknown>): unknown =>
    views.host.runSync(procedureOf(views));
  return { tango, source, target, run };
}

type Client = Awaited<ReturnType<typeof clientOf<Tango>>>;
const MOMENTS = ['before the function', 'after the function'] as const;

async function setUp(moment: (typeof MOMENTS)[number], values?: 'log') {
  const other = await clientOf(await logs.open(), values);
  const own = await clientOf(logs.add(await attachScripted(other.tango.handle)), values);
  other.source.setSync('x', 1);
  await own.tango.sync();
  const validated = watchValidation(own.tango);
  /** Copies `x` from the source to the target, while `meanwhile` runs between the snapshot and the commit. */
  const copy = (meanwhile: () => unknown): void => {
    if (moment === 'before the function') afterCatchingUp(own.tango, meanwhile);
    else own.tango.beforeFastAppend(meanwhile);
    own.tango.transactSync(() => own.target.setSync('x', own.source.get('x') ?? 0));
  };
  return { own, other, validated, copy };
}

function reconfigure({ run }: Client, change: ProjectionChange): void {
  run(({ client }) => applyProjectionChange(client, change));
}

function appendWithoutSequencer(client: Client): void {
  reconfigure(client, { sequencer: 'none' });
  client.tango.log.appendSync(PAYLOAD);
  reconfigure(client, { sequencer: 'replace' });
}

function trim({ run }: Client): void {
  const covered = run(({ compaction }) => compaction.checkpoint()) as number;
  run(({ compaction }) => compaction.history.forget(covered));
}

function* relocate({ client, playback }: Views): Procedure<void> {
  const relocation = new Relocation(client, playback.loader, new RecordAppender(client));
  assert.ok(yield* relocation.run(playback.players, client.tail(), () => playback.catchUp()));
}

/** Starts an async change, and blocks until it has taken effect. */
function complete({ target }: Client, change: Promise<unknown>): Promise<unknown> {
  target.has('x');
  return change;
}

/** Each event, and whether the sequencer still validates unchanged reads, for each of the MOMENTS. */
const EVENTS: Readonly<Record<string, [(other: Client) => unknown, ...boolean[]]>> = {
  'a new sequencer': [(other) => reconfigure(other, { sequencer: 'replace' }), false, false],
  'an append without a sequencer': [appendWithoutSequencer, false, false],
  'a removed storage unit': [(other) => reconfigure(other, { remove: 0 }), true, false],
  'added storage units': [(other) => reconfigure(other, { add: 2 }), true, false],
  'a checkpoint': [({ run }) => run(({ compaction }) => compaction.checkpoint()), false, false],
  'a trim': [trim, false, false],
  'a trim and a new sequencer': [
    (other) => [trim(other), reconfigure(other, { sequencer: 'replace' })],
    false,
    false,
  ],
  'a rename': [(other) => complete(other, other.tango.rename('source', 'renamed')), true, true],
  'a relocated value': [({ run }) => run(relocate), false, false],
  'a relocated value and a trim': [trim, false, false],
};

for (const [m, moment] of MOMENTS.entries()) {
  for (const [title, [event, ...isValidated]] of Object.entries(EVENTS)) {
    for (const key of ['x', 'y']) {
      events(`a change of ${key} and ${title} ${moment} lose no update`, async () => {
        const values = title.includes('relocated') ? 'log' : undefined;
        const { own, other, validated, copy } = await setUp(moment, values);
        let ended: unknown;
        copy(() => {
          other.source.setSync(key, 2);
          ended = event(other);
        });
        await ended;
        const late = await (await logs.attach(other.tango)).map('target');
        for (const target of [own.target, other.target, late])
          assert.is(target.get('x'), key === 'x' ? 2 : 1);
        assert.is(validated.length > 0, key === 'y' && isValidated[m], 'whether it was validated');
      });
    }
  }

  events(`a deletion and a vacuum ${moment} leave no copy of the value`, async () => {
    const { own, other, copy } = await setUp(moment);
    let vacuumed: unknown;
    copy(() => {
      other.source.deleteSync('x');
      // Once the function has begun, a vacuum waits for the transaction.
      vacuumed =
        m === 0 ? other.run(({ compaction }) => compaction.vacuum()) : other.tango.vacuum();
    });
    await vacuumed;
    assert.equal([own.target.get('x'), other.target.get('x')], [0, 0]);
  });

  events(`a drop of the object that was read ${moment} fails the transaction`, async () => {
    const { other, copy } = await setUp(moment);
    const drop = () => complete(other, other.tango.drop('source'));
    assert.is(await codeOf(() => copy(drop)), 'ERR_DROPPED');
    assert.not(other.target.has('x'));
  });

  events(`a drop of the changed object ${moment} leaves its successor empty`, async () => {
    const { other, copy } = await setUp(moment);
    const drop = () => [other.tango.drop('target'), other.source.size];
    assert.is(await codeOf(() => copy(drop)), m === 0 ? 'ERR_DROPPED' : 'none');
    assert.is((await other.tango.map('target')).size, 0);
  });

  events(`a session that ends ${moment} fails the transaction`, async () => {
    const { own, other, copy } = await setUp(moment);
    await (await own.tango.lock('lock')).acquire();
    const expire = () => [other.source.setSync('y', 2), expireSession(own.tango)];
    assert.is(await codeOf(() => copy(expire)), 'ERR_SESSION_EXPIRED');
    assert.not(other.target.has('x'));
  });
}

events('a drop conflicts even if no thread has posted a notice for it yet', async () => {
  const { other, copy } = await setUp('after the function');
  viewsOf(other.tango).client.memory.views.raiseDrops = () => {};
  const drop = () => complete(other, other.tango.drop('source'));
  assert.is(await codeOf(() => copy(drop)), 'ERR_DROPPED');
  assert.not(other.target.has('x'));
});

for (const [title, trimChange] of Object.entries({
  'the position': ({ client }: Views) => trimPosition(client, client.tail() - 1),
  'a prefix': ({ client }: Views) => trimPrefix(client, client.tail()),
})) {
  events(`a new sequencer does not rule out a change that a trim of ${title} hides`, async () => {
    const { other, validated, copy } = await setUp('before the function');
    const hide = (): void => {
      other.source.setSync('x', 2);
      other.run(trimChange);
      reconfigure(other, { sequencer: 'replace' });
    };
    await codeOf(() => copy(hide));
    assert.is(validated.length, 0);
  });
}

events('a commit is not validated after only an append without a sequencer', async () => {
  const { other, validated, copy } = await setUp('before the function');
  copy(() => appendWithoutSequencer(other));
  assert.equal([validated.length, other.target.get('x')], [0, 1]);
});

events('a snapshot outside the conflict window is not validated', async () => {
  const { own, other, validated, copy } = await setUp('after the function');
  copy(() => {
    for (let i = 0; i < CONFLICT_WINDOW; i++) other.tango.log.appendSync(PAYLOAD);
  });
  assert.equal([validated.length, own.target.get('x')], [0, 1]);
});

events('a change learns of a drop from the compaction that it starts', async () => {
  const { own, other } = await setUp('before the function');
  const { compaction, playback } = viewsOf(own.tango);
  complete(other, other.tango.drop('source'));
  compaction.isDue = () => !playback.isCurrent;
  compaction.run = () => playback.catchUp();
  assert.is(await codeOf(() => own.source.setSync('x', 2)), 'ERR_DROPPED');
});

events(
  'a function does not run while the compaction that it has started plays the log',
  async () => {
    const { own, other } = await setUp('before the function');
    const { compaction, fastPath, playback } = viewsOf(own.tango);
    compaction.isDue = () => !playback.isCurrent && !playback.isOccupied;
    compaction.run = () => playback.catchUp();
    afterCatchingUp(own.tango, () => {
      for (let i = 0; i < 100; i++) other.source.setSync('x', i);
      fastPath.invalidate();
    });
    assert.equal(
      own.tango.transactSync(() => [playback.isOccupied, own.source.get('x')]),
      [false, 99],
    );
  },
);

events.run();
