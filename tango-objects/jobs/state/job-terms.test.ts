import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { classOfLine } from '../../export/classes.ts';
import { OpenedLogs } from '../../testing/support/opened-logs.ts';
import { SUBMIT, submitOperation } from './job-operation.ts';
import { checkJob, FIELD_NAMES, type FieldName, type JobOptions } from './job-options.ts';
import { applyOperation } from './job-rules.ts';
import { encodeJob } from './job-state.ts';
import { JobTable } from './job-table.ts';

const terms = suite('job terms');
const logs = new OpenedLogs({ link: 'direct' });

terms.after.each(() => logs.close());

/** For each field, the options of two jobs that differ only in that field. */
const SAMPLES: Readonly<Record<FieldName, readonly [JobOptions, JobOptions]>> = {
  priority: [{ priority: 1 }, { priority: 2 }],
  retries: [{ retries: 1 }, { retries: 2 }],
  backoffMs: [{ backoffMs: 1 }, { backoffMs: 2 }],
  everyMs: [
    { everyMs: 1, delayMs: 5 },
    { everyMs: 2, delayMs: 5 },
  ],
  delayMs: [
    { everyMs: 5, delayMs: 1 },
    { everyMs: 5, delayMs: 2 },
  ],
  group: [{ group: 'a' }, { group: 'b' }],
  keepMs: [{ keepMs: 1 }, { keepMs: 2 }],
  timeoutMs: [{ timeoutMs: 1 }, { timeoutMs: 2 }],
  backoffMsMax: [{ backoffMsMax: 1 }, { backoffMsMax: 2 }],
  jitter: [{ jitter: 0.5 }, { jitter: 1 }],
  cron: [{ cron: '@daily' }, { cron: '@hourly' }],
  timeZone: [
    { cron: '@daily', timeZone: 'Asia/Tokyo' },
    { cron: '@daily', timeZone: 'Europe/Berlin' },
  ],
  at: [
    { everyMs: 5, at: new Date(1) },
    { everyMs: 5, at: new Date(2) },
  ],
};
const NOW = 100;

/** Returns a table with one job for each set of options. The keys are '0', '1' and so on. */
function tableWith(...all: JobOptions[]): JobTable<string> {
  const table = new JobTable<string>();
  for (const [index, options] of all.entries()) {
    const key = `${index}`;
    applyOperation(table, submitOperation(key, 'data', NOW, checkJob({ key, ...options })));
  }
  return table;
}

function storedValues(table: JobTable<string>, name: FieldName): unknown[] {
  return Array.from(table.list('waiting'), (job) => job.terms[name]).sort();
}

for (const name of FIELD_NAMES) {
  const samples = SAMPLES[name];
  const values = samples.map((options) => options[name]?.valueOf()).sort();

  terms(`jobs that differ only in ${name} retain their own values, also after a checkpoint`, () => {
    const table = tableWith(...samples);
    const restored = new JobTable<string>();
    for (const state of table.states()) restored.restore(state);
    assert.equal(storedValues(table, name), values);
    assert.equal(storedValues(restored, name), values);
  });

  terms(`${name} survives an import and an export`, async () => {
    const tango = await logs.open();
    const target = await classOfLine('jobs', {}).beginImport(tango, 'jobs');
    const line = { key: 'a', data: 0, dueAt: NOW, ...samples[0] };
    target.importLine(line, NOW);
    await tango.checkpoint();
    const exported: unknown[] = [];
    for await (const text of tango.export()) exported.push(JSON.parse(text));
    assert.equal(exported.slice(1, -1), [
      {
        object: 'jobs',
        class: 'jobs',
        ...line,
        ...(name === 'at' && { at: { $Date: new Date(1).toJSON() } }),
      },
    ]);
  });

  terms(`rejects an invalid ${name}`, () => {
    assert.throws(() => checkJob({ key: 'a', [name]: null }), new RegExp(`${name} must`));
  });
}

terms('jobs with equal options share one terms object', () => {
  const table = tableWith({ priority: 1 }, { priority: 2 }, { priority: 1 }, {});
  assert.is(table.get('0')?.terms, table.get('2')?.terms);
});

terms('a job without options has no further properties or stored elements', () => {
  assert.equal(submitOperation('a', 'data', NOW, checkJob({})), [
    SUBMIT,
    'a',
    'data',
    NOW,
    undefined,
    0,
    10,
    1000,
  ]);
  const job = tableWith({}).get('0')!;
  assert.is(Object.keys(job.terms).length, 6);
  assert.equal(encodeJob(job)[6], ['data', NOW, 0, 10, 1000, undefined, NOW, 0]);
});

terms('the fields have their released positions in operations and checkpoints', () => {
  const options = { key: '0', delayMs: 1, priority: 2, retries: 3, backoffMs: 4, everyMs: 5 };
  const operation = submitOperation('0', 'data', NOW, checkJob(options));
  assert.equal(operation, [SUBMIT, '0', 'data', NOW, 1, 2, 3, 4, 5]);
  assert.equal(encodeJob(tableWith(options).get('0')!)[6], [
    'data',
    NOW + 1,
    2,
    3,
    4,
    5,
    NOW + 1,
    1,
  ]);
});

terms.run();
