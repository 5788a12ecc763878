import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { open } from '../../index.ts';
import { inLongRun, someOf } from '../../shared-memory/testing/amounts.ts';
import { forLongEnough } from '../../shared-memory/testing/within.ts';
import { HOLES_PER_BATCH, openFillClient } from './clients/fill-client.ts';
import { append, fill, playback, read } from './log-workloads.ts';
import { measureLoad } from './measure-load.ts';
import { rejectionOf, runTiny } from './testing/tiny-trial.ts';
import { pointOf } from './workload.ts';

const workloads = suite('workloads of the log');

workloads('appends more than the log holds by trimming it', async () => {
  const knobs = { clients: 2, entryBytes: 16_384, logBytes: 2 ** 20, streams: 2 };
  const { notes } = await runTiny(append, knobs);
  assert.match(notes[0], /appendSync/);
});

workloads('appends at a target rate with several calls in flight', async () => {
  const { notes, figures, seconds } = await runTiny(
    append,
    { window: 8, link: 'mailbox' },
    { rate: 200 },
  );
  assert.match(notes[0], /Measured: append\./);
  assert.ok(figures.count <= 200 * seconds, 'no more than planned');
});

inLongRun(workloads)('appends with callbacks, and with promises at a window of 1', async () => {
  const called = await runTiny(append, { window: 8, call: 'callback', actorThreads: 2 });
  assert.match(called.notes[0], /appends with callbacks/);
  const awaited = await runTiny(append, { call: 'promise' });
  assert.is(awaited.notes[0], 'Measured: append.');
});

inLongRun(workloads)('appends to an on-disk log', async () => {
  await runTiny(append, { durability: 'disk', logBytes: 2 ** 22, window: 4 });
});

workloads('reads the entries that were appended first', async () => {
  await runTiny(read, { entries: 1000, replicas: 1 });
});

workloads('fills holes on both links, while another client trims', async () => {
  for (const link of someOf(['direct', 'mailbox'], 1)) await runTiny(fill, { clients: 2, link });
});

workloads('excludes the time spent creating holes', async () => {
  await using tango = await open({ holeFillMs: 3_600_000 });
  const { handle, log } = tango;
  let leftOut = 0;
  const time = {
    runUntimed<T>(makeHoles: () => T): T {
      const before = log.tailSync();
      const holes = makeHoles();
      leftOut += log.tailSync() - before;
      return holes;
    },
  };
  await using client = await openFillClient({ kind: 'fill', handle, link: 'direct' }, time);
  for (let i = 0; i <= HOLES_PER_BATCH; i++) client.callSync?.();
  assert.ok(leftOut >= 2 * HOLES_PER_BATCH, `tokens taken meanwhile: ${leftOut}`);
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

workloads('rejects with the error of a failed client, and stops the other clients', async () => {
  await using tango = await open({ logBytes: 2 ** 20 });
  const { handle } = tango;
  const task = {
    kind: 'playback',
    handle,
    link: 'direct',
    stream: 1,
    entries: 1,
    by: 'playSync',
  } as const;
  const usual = { entryBytes: 1, streams: 0, call: 'usual', window: 1 } as const;
  const good = { kind: 'append', handle, link: 'direct', ...usual } as const;
  const trial = { point: pointOf(playback), repeat: 1, seconds: 60 };
  try {
    await measureLoad({ trial, tasks: [good, task], window: 1, warmUpMs: 60_000 });
    assert.unreachable('the stream has no entry');
  } catch (error) {
    assert.match(
      (error as Error).message,
      /^the stream was not played completely: entries=1, played=0/,
    );
  }
});

workloads('rejects invalid log options with a one-line message', () => {
  const refused = /^units must be a multiple of replicas: units=3, replicas=2$/;
  for (const workload of [append, read, fill, playback]) {
    assert.match(rejectionOf(workload, { units: 3 }), refused);
  }
  assert.match(rejectionOf(append, { clients: 0 }), /^clients must be an integer from 1 to 64/);
  assert.match(
    rejectionOf(append, { link: 'wire' }),
    /^link must be direct or mailbox: link=wire$/,
  );
  assert.match(rejectionOf(append, { keys: 1 }), /^append has no knob keys$/);
  assert.match(
    rejectionOf(append, { entryBytes: 2 ** 20, logBytes: 2 ** 20 }),
    /^append has invalid log options/,
  );
  assert.match(
    rejectionOf(read, { entries: 1e7, entryBytes: 4096 }),
    /^the entries need more than 2 GiB/,
  );
  assert.match(rejectionOf(playback, { entries: 3 }), /^entries must be at least streams/);
});

workloads.run();
