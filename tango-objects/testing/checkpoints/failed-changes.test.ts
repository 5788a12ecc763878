/** A change that has had no effect does not count against the data limit (protocol.md#limit). */
import * as assert from 'uvu/assert';
import { TangoError } from '../../../common/tango-error.ts';
import type { LinkKind } from '../../../runtime/log/client-options.ts';
import { DataQuota } from '../../../runtime/objects/limits/data-quota.ts';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import type { Tango } from '../../tango.ts';
import { expireSession, OpenedLogs, viewsOf } from '../support/opened-logs.ts';

const logs = new OpenedLogs({ logBytes: 2 ** 20, entryBytesMax: 4096 });
const failedChanges = logs.suite('failed changes');

const VALUE = 'x'.repeat(1000);
/** This many values fill 86 % of the data limit, so every further change is tracked. */
const NEAR_LIMIT = 400;
/** This many more values fit. */
const FITTING = 40;

async function nearlyFullLog(link: LinkKind = 'direct') {
  const tango = await logs.open({ link });
  const map = await tango.map<number, string>('map');
  for (let i = 0; i < NEAR_LIMIT; i++) await map.set(i, VALUE);
  await tango.checkpoint();
  const { client, checkpointer, run } = viewsOf(tango);
  const { usage } = client.memory;
  // Without this, the checkpoint's own bytes would cause a measurement before any rejection.
  await run(checkpointer.measure(() => false));
  const addFitting = async (): Promise<void> => {
    for (let i = 0; i < FITTING; i++) await map.set(NEAR_LIMIT + i, VALUE);
  };
  return { tango, map, usage, addFitting };
}

/** Runs `body` while every append of the client fails with `code`. */
async function withFailingAppends(
  tango: Tango,
  code: TangoError['code'],
  body: () => Promise<void>,
): Promise<void> {
  const { client } = viewsOf(tango);
  client.append = (_payload, _streams, _urgent, completion) =>
    completion.failed(new TangoError(code, 'injected'));
  await body().finally(() => Reflect.deleteProperty(client, 'append'));
}

// After ERR_DISK_FULL, the outbox repeats a large change.
for (const code of ['ERR_TIMEOUT', 'ERR_DISK_FULL'] as const) {
  failedChanges(`a change whose append fails with ${code} is not counted`, async () => {
    const { tango, map, usage, addFitting } = await nearlyFullLog();
    const before = usage.snapshot();
    await withFailingAppends(tango, code, async () => {
      const changes = [
        () => map.set(-1, VALUE),
        () => map.setSync(-1, VALUE.repeat(10)),
        () => tango.transact(() => map.setSync(-1, VALUE + map.get(0))),
        () => Promise.all([map.set(-1, VALUE), map.set(-2, VALUE)]),
        () => map.delete(0),
      ];
      for (const change of changes) {
        assert.is(await codeOf(change), code);
        assert.equal(usage.snapshot(), before);
      }
    });
    await addFitting();
    assert.ok(usage.snapshot().growth - before.growth >= FITTING * VALUE.length);
  });
}

failedChanges('a change whose session ends while it waits for space is not counted', async () => {
  const { tango, map, usage } = await nearlyFullLog();
  await (await tango.lock('lock')).acquire();
  const { rejectionsOf } = DataQuota.prototype;
  const before = usage.snapshot();
  DataQuota.prototype.rejectionsOf = function* (this: DataQuota, changes) {
    DataQuota.prototype.rejectionsOf = rejectionsOf;
    expireSession(tango);
    return yield* this.rejectionsOf(changes);
  };
  assert.is(await codeOf(() => map.set(-1, VALUE.repeat(3))), 'ERR_SESSION_EXPIRED');
  assert.ok(usage.snapshot().growth - before.growth < VALUE.length);
});

for (const link of ['direct', 'mailbox'] as const) {
  failedChanges(`an aborted commit is not counted on the ${link} link`, async () => {
    const { tango, map, usage } = await nearlyFullLog(link);
    const other = await (await logs.attach(tango)).map<number, string>('map');
    const before = usage.snapshot().growth;
    const add = (): void => map.setSync(-1, VALUE.repeat(FITTING) + map.get(0));
    const conflicting = (): void => {
      add();
      other.setSync(0, VALUE);
    };
    assert.is(await codeOf(() => tango.transact(conflicting, { retries: 0 })), 'ERR_CONFLICT');
    assert.is(usage.snapshot().growth, before);
    await tango.transact(add);
    assert.ok(usage.snapshot().growth - before > FITTING * VALUE.length);
  });
}

failedChanges(
  'the change of a thread that died before its append does not cause a rejection',
  async () => {
    const { usage, addFitting } = await nearlyFullLog();
    usage.track(NEAR_LIMIT * VALUE.length, NEAR_LIMIT * VALUE.length);
    await addFitting();
  },
);

failedChanges.run();
