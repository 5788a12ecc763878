import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { open } from '../../index.ts';
import { inLongRun, someOf } from '../../shared-memory/testing/amounts.ts';
import { forLongEnough } from '../../shared-memory/testing/within.ts';
import { client as openFillClient } from './clients/fill-client.ts';
import { append, fill, playback } from './log-workloads.ts';
import { Resources } from './module-calls.ts';
import { runTiny } from './testing/tiny-trial.ts';

const workloads = suite('workloads of the log');

workloads('appends more than the log holds by trimming it', async () => {
  const knobs = { clients: 2, entryBytes: 16_384, logBytes: 2 ** 20, streams: 2 };
  const { notes } = await runTiny(append, knobs);
  assert.match(notes[0], /blocking/);
});

workloads('appends at a target rate with several calls in flight', async () => {
  const { notes, figures, seconds } = await runTiny(
    append,
    { window: 8, link: 'mailbox' },
    { rate: 200 },
  );
  assert.match(notes[0], /async/);
  assert.ok(figures.count <= 200 * seconds, 'no more than planned');
});

workloads('counts the entries of batches, and the messages of each link', async () => {
  for (const link of ['direct', 'mailbox']) {
    const { figures } = await runTiny(append, {
      batch: 8,
      link,
      window: link === 'direct' ? 1 : 2,
    });
    assert.equal([figures.succeeded, figures.failed], [8 * figures.count, 0]);
    assert.is(figures.busy_threads > 1, link === 'mailbox');
    if (link === 'mailbox') assert.ok(figures.messages_per_operation > 0);
  }
});

inLongRun(workloads)('appends to an on-disk log', async () => {
  await runTiny(append, { durability: 'disk', logBytes: 2 ** 22, window: 4 });
});

workloads('fills holes on both links, while another client trims', async () => {
  for (const link of someOf(['direct', 'mailbox'], 1)) await runTiny(fill, { clients: 2, link });
});

workloads('excludes the time spent creating holes', async () => {
  await using tango = await open({ holeFillMs: 3_600_000 });
  await using resources = new Resources();
  let leftOut = 0;
  const untimed = <T>(makeHoles: () => T): T => {
    const before = tango.log.tailSync();
    const holes = makeHoles();
    leftOut += tango.log.tailSync() - before;
    return holes;
  };
  const context = { knobs: {}, index: 0, data: { holesPerBatch: 10 }, use: resources.use };
  const { callSync } = await openFillClient({ ...context, tango, untimed });
  for (let i = 0; i <= 10; i++) callSync?.();
  assert.ok(leftOut >= 20, `tokens taken meanwhile: ${leftOut}`);
});

workloads('plays streams, and counts their entries', async () => {
  for (const by of someOf(['playSync', 'readnextSync', 'scan'], 1)) {
    const knobs = { entries: 1001, streams: 4, clients: 2, by };
    // Once a playback has completed in time, more entries than playbacks are counted.
    await forLongEnough(
      0.1,
      (seconds) => runTiny(playback, knobs, { seconds }),
      ({ figures, seconds }) => Math.round(figures.rate_per_s * seconds) > figures.count,
    );
  }
});

workloads.run();
