/** Tests the traces that a failed job leaves: its warning and its stored stack. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { within } from '../../../shared-memory/testing/within.ts';
import { changesOf } from '../../testing/support/map-kinds.ts';
import { OpenedLogs } from '../../testing/support/opened-logs.ts';
import { warningsOf } from '../../testing/support/warnings.ts';
import type { Job } from './job.ts';
import { reportFailure } from './job-reports.ts';

const CODE = 'TANGO_JOB_FAILED';
const TEXT = 'Error: not sent\ncaused by TypeError: no address';
const test = suite('job reports');
const logs = new OpenedLogs({ logBytes: 2 ** 23 });
test.after.each(() => logs.close());

const findAddress = (): Error => new TypeError('no address');
const sendError = (): Error => new Error('not sent', { cause: findAddress() });

const HANDLERS: Record<string, (job: Job) => unknown> = {
  throws: () => Promise.reject(sendError()),
  'calls fail()': (job) => job.fail(sendError()),
  'calls failSync()': (job) => job.failSync(sendError()),
  'throws after finish()': (job) => job.finish().then(() => Promise.reject(sendError())),
};

async function fail(handler: (job: Job) => unknown, entryBytesMax?: number) {
  const tango = await logs.open({ entryBytesMax });
  const jobs = await tango.jobs('mail');
  const warnings = await warningsOf(CODE, async () => {
    const stop = new AbortController();
    await jobs.add(0, { key: 'a', retries: 1, backoffMs: 0 });
    const work = jobs.work(handler, { signal: stop.signal });
    await within(
      20_000,
      'the failure',
      tango.until(() => jobs.list('failed')[0]),
    );
    stop.abort();
    await within(20_000, 'the end of the work', work);
  });
  return { tango, jobs, warnings };
}

for (const [name, handler] of Object.entries(HANDLERS)) {
  const error = name.includes('finish') ? `after the job had finished: ${TEXT}` : TEXT;

  test(`a job that ${name} warns once, and has its stack beside its error`, async () => {
    const { tango, jobs, warnings } = await fail(handler);
    const rejection = (await jobs.result('a').catch((cause) => cause)) as Error;
    const [listed, status] = [jobs.list('failed')[0], jobs.get('a')!];
    assert.equal([listed.error, status.error, rejection.message], [error, error, error]);
    assert.equal(
      (await changesOf(tango, 'mail')).findLast((change) => 'fail' in change),
      { fail: 'a', error },
    );
    assert.is(warnings.length, 1);
    assert.match(warnings[0], 'object=mail, key="a", attempt=1');
    for (const stack of [listed.stack, status.stack, rejection.stack, warnings[0]])
      assert.match(stack!, /not sent\n +at sendError.*no address\n +at findAddress/s);
  });

  test(`a job that ${name} omits a stack that does not fit in a change`, async () => {
    const [failed] = (await fail(handler, 80)).jobs.list('failed');
    assert.equal([failed.error, 'stack' in failed], [error, false]);
  });
}

test('warns about ten errors per minute, and only if the channel has no subscriber', async () => {
  const queue = { ms: 0, name: () => 'mail', now: () => queue.ms };
  const countWarnings = async (): Promise<number> => {
    const warnings = await warningsOf(CODE, () => {
      for (let i = 0; i < 20; i++) reportFailure(queue, { key: 'a', attempt: 1 }, 0, i);
    });
    return warnings.length;
  };
  const listener = (): void => {};
  subscribe('tangolog:job-failed', listener);
  assert.is(await countWarnings(), 0);
  unsubscribe('tangolog:job-failed', listener);
  assert.equal([await countWarnings(), await countWarnings()], [10, 0]);
  queue.ms = 60_000;
  assert.is(await countWarnings(), 10);
});

test.run();
