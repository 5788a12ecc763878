/** Compares CheckpointTable with a linear scan of the checkpoint records. */

import * as fc from 'fast-check';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { IS_LONG } from '../../../shared-memory/testing/amounts.ts';
import { Judge } from '../playback/judge.ts';
import type { EntryLoader } from '../records/entry-loader.ts';
import type { LogClient } from '../records/log.ts';
import { RecordKind } from '../records/record.ts';
import { CheckpointTable, type PositionedSummary } from './checkpoint-table.ts';

const table = suite('checkpoint-table');
const SPAN = 400;
// The default of 100 runs occasionally misses a mutant.
if (IS_LONG) fc.configureGlobal({ ...fc.readConfigureGlobal(), numRuns: 1500 });

interface Written {
  readonly mark: number;
  readonly late: number;
  readonly held: number;
  readonly aborted: readonly number[];
}

/** Builds realistic records. Each knows the limits below its mark, and may be written after a later one. */
function recordsOf(written: readonly Written[]): PositionedSummary[] {
  const records: PositionedSummary[] = [];
  const taken = new Set<number>();
  const free = (from: number): number => {
    let position = from;
    while (taken.has(position)) position++;
    taken.add(position);
    return position;
  };
  for (const { mark, late, held, aborted } of [...written].sort((a, b) => a.mark - b.mark)) {
    const covered = free(mark) + 1;
    const position = free(covered + late);
    const below = records.filter((one) => one.position < covered);
    const limitBefore = Math.max(0, ...below.map(({ limit }) => limit));
    const limit = Math.max(limitBefore, covered - held);
    const inside = aborted.filter((at) => at >= limit && at < covered).sort((a, b) => a - b);
    records.push({ position, covered, limit, limitBefore, aborted: inside.map((at) => [at, 0]) });
  }
  return records;
}

const anyWritten = fc.record({
  mark: fc.nat(SPAN),
  late: fc.oneof(fc.nat(3), fc.nat(80)),
  held: fc.oneof(fc.constant(0), fc.nat(60)),
  aborted: fc.array(fc.nat(SPAN), { maxLength: 5 }),
});

table('agrees with a linear scan, in whatever order the records were added', async () => {
  await fc.assert(
    fc.property(fc.array(anyWritten, { maxLength: 12 }), fc.func(fc.nat()), (written, order) => {
      const records = recordsOf(written);
      const learnt = new CheckpointTable();
      for (const one of [...records].sort((a, b) => order(a.position) - order(b.position))) {
        learnt.add(one);
        learnt.add({ ...one });
      }
      assert.is(learnt.size, records.length);
      const first = [...records].sort((a, b) => a.position - b.position)[0];
      for (let at = 0; at < SPAN + 100; at += 7) {
        const below = records.filter(({ position }) => position < at).map(({ limit }) => limit);
        assert.is(learnt.limitAt(at), Math.max(first?.limitBefore ?? 0, ...below));
        const covering = records.filter(({ covered }) => covered <= at);
        const furthest = Math.max(-1, ...covering.map(({ covered }) => covered));
        assert.is(learnt.furthest(at)?.covered ?? -1, furthest);
        const judges = records.filter(
          ({ limit, limitBefore, covered }) => at >= Math.max(limit, limitBefore) && at < covered,
        );
        const verdict = learnt.verdictOf(at, 0);
        assert.is(verdict === undefined, judges.length === 0);
        const says = ({ aborted }: PositionedSummary): boolean =>
          !aborted.some(([one]) => one === at);
        if (verdict !== undefined) assert.ok(judges.some((one) => says(one) === verdict));
      }
    }),
  );
});

table('drops trimmed records, but keeps the limits that apply to the remaining log', async () => {
  await fc.assert(
    fc.property(
      fc.array(anyWritten, { minLength: 1, maxLength: 12 }),
      fc.nat(),
      (written, pick) => {
        const learnt = new CheckpointTable();
        const records = recordsOf(written);
        for (const one of records) learnt.add(one);
        // A trim never goes beyond a checkpoint's limit.
        const trimmed = records[pick % records.length].limit;
        const rest = learnt.from(trimmed);
        for (let at = trimmed; at < SPAN + 100; at += 3) {
          assert.is(rest.limitAt(at), learnt.limitAt(at));
          const left = records.filter((one) => one.position >= trimmed && one.covered <= at);
          assert.is(
            rest.furthest(at)?.covered ?? -1,
            Math.max(-1, ...left.map((one) => one.covered)),
          );
        }
      },
    ),
  );
});

table('a thread that starts after a trim knows the limits that applied before it', async () => {
  await fc.assert(
    fc.property(
      fc.array(anyWritten, { minLength: 1, maxLength: 12 }),
      fc.nat(),
      (written, pick) => {
        const records = recordsOf(written);
        const [whole, rest] = [new CheckpointTable(), new CheckpointTable()];
        const trimmed = records[pick % records.length].limit;
        for (const one of records) {
          whole.add(one);
          if (one.position >= trimmed) rest.add(one);
        }
        // The thread starts from the latest checkpoint.
        const begin = rest.furthest(Number.POSITIVE_INFINITY)?.covered ?? 0;
        for (let at = begin; at < SPAN + 100; at++) assert.is(rest.limitAt(at), whole.limitAt(at));
      },
    ),
    // Few generated cases have a relevant limit.
    { numRuns: 2000 },
  );
});

table('inspects only a few of many records', () => {
  let reads = 0;
  const learnt = new CheckpointTable();
  const COUNT = 2000;
  for (let i = 1; i <= COUNT; i++) {
    const [covered, position] = [10 * i, 10 * i + 1];
    const one = { position, limit: covered, limitBefore: covered - 10, aborted: [] };
    const counted = {
      get covered() {
        reads++;
        return covered;
      },
    };
    learnt.add(Object.defineProperties(one, Object.getOwnPropertyDescriptors(counted)) as never);
  }
  reads = 0;
  assert.is(learnt.furthest(10 * COUNT - 5)?.position, 10 * (COUNT - 1) + 1);
  assert.is(learnt.verdictOf(COUNT, 0), undefined);
  assert.ok(reads > 0 && reads < 50, `read ${reads} of ${COUNT}`);
});

table('a judge that has passed several checkpoints knows the limits below each', () => {
  const judge = new Judge({} as LogClient, {} as EntryLoader);
  const passed = (covered: number, limitBefore: number): void => {
    judge.passCheckpoint(covered + 1, { covered, limit: covered, limitBefore, aborted: [] });
  };
  passed(100, 0);
  passed(200, 100);
  // Between the second mark and its record, the first checkpoint's limit still applies.
  assert.is(judge.limitAt(201), 100);
  assert.is(judge.limitAt(202), 200);
});

table(
  'a judge applies the limit of a checkpoint that was added to its table later and never read',
  () => {
    const judge = new Judge({} as LogClient, {} as EntryLoader);
    const checkpoints = new CheckpointTable();
    judge.learnAll(checkpoints);
    checkpoints.add({ position: 201, covered: 200, limit: 200, limitBefore: 0, aborted: [] });
    assert.ok(judge.hasCheckpointAt(201));
    const reads = [{ object: 1, key: 'a' }];
    const commit = { kind: RecordKind.COMMIT, snapshot: 199, reads, updates: [] };
    assert.equal(
      judge.tryDecide(202, [commit]),
      new Set([0]),
      'the data that the transaction read may be trimmed',
    );
  },
);

table.run();
