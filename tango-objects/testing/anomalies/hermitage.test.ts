/** Checks that none of the anomalies from the Hermitage suite and from Fekete's work can occur. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { IS_LONG, inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { withCaseFilter } from '../support/case-filter.ts';
import { exploreAll } from './explore.ts';
import type { Mode } from './mode.ts';
import type { Scenario } from './scenario.ts';
import {
  blind,
  bothResults,
  happened,
  last,
  oneOf,
  reader,
  resultOf,
  valuesOf,
} from './scenario-parts.ts';
import { type ScanCall, VoluntaryAbort } from './transaction-spec.ts';

const hermitage = withCaseFilter(suite('hermitage'));
const settle = (): Promise<void> => new Promise((done) => setImmediate(done));
const PARTS: Mode = { layout: 'two objects', fault: 'none', grain: 'parts' };

/**
 * Defines the test of a scenario. A short run includes only scenarios with two transactions.
 *
 * @param atLeast The minimum number of executions in a long run. Fewer means that the exploration is
 *   incomplete.
 */
function explores(atLeast: number, scenario: Scenario): void {
  const define = scenario.transactions.length > 2 ? inLongRun(hermitage) : hermitage;
  define(scenario.name, async () => {
    const executions = await exploreAll(scenario, settle);
    if (IS_LONG)
      assert.ok(executions >= atLeast, `${executions} executions of at least ${atLeast}`);
  });
}

explores(1_850, {
  name: 'G0 write cycle',
  isFine: true,
  transactions: [blind('T1', { x: 11, y: 21 }), blind('T2', { x: 12, y: 22 })],
  expect(e) {
    const end = last(e);
    if (e.mode.fault !== 'kill') assert.is(happened(e), 'T1 and T2', 'blind writes never conflict');
    return end;
  },
  outcomes: { none: ['11,21', '12,22'] },
});

explores(30, {
  name: 'G1a aborted read, by its own will',
  transactions: [
    {
      name: 'T1',
      keys: 'x',
      *body(s) {
        s.set('x', 101);
        // The read makes the view apply the change speculatively.
        s.get('x');
        yield;
        throw new VoluntaryAbort('T1 does not want to');
      },
    },
    reader('T2', 'xx'),
  ],
  expect(e) {
    oneOf(resultOf(e, 'T2'), ['10,10', 'nothing']);
    assert.is(e.last('x'), 10);
    return e.of('T1').outcome;
  },
  outcomes: { none: ['aborted'], kill: ['aborted', 'unfinished'] },
});

explores(800, {
  name: 'G1a aborted read, after a conflict',
  transactions: [
    {
      name: 'T1',
      *body(s) {
        s.get('y');
        yield;
        s.set('x', 101);
      },
    },
    blind('T2', { y: 21 }),
    reader('T3', 'xx'),
  ],
  expect(e) {
    oneOf(resultOf(e, 'T3'), ['10,10', '101,101', 'nothing']);
    if (resultOf(e, 'T3') === '101,101') assert.ok(e.happened(e.of('T1')));
    if (e.of('T1').outcome === 'conflict') assert.is(e.last('x'), 10);
    return e.of('T1').outcome;
  },
  outcomes: { none: ['committed', 'conflict'], kill: ['committed', 'conflict', 'unfinished'] },
});

explores(140, {
  name: 'G1b intermediate read',
  transactions: [
    {
      name: 'T1',
      keys: 'x',
      *body(s) {
        s.set('x', 101);
        yield;
        s.set('x', 11);
      },
    },
    reader('T2', 'xx'),
  ],
  expect(e) {
    oneOf(resultOf(e, 'T2'), ['10,10', '11,11', 'nothing']);
    return resultOf(e, 'T2');
  },
  outcomes: { none: ['10,10', '11,11'], kill: ['10,10', '11,11', 'nothing'] },
});

explores(1_150, {
  name: 'G1c circular information',
  transactions: [
    {
      name: 'T1',
      *body(s) {
        s.set('x', 11);
        yield;
        return s.get('y');
      },
    },
    {
      name: 'T2',
      *body(s) {
        s.set('y', 22);
        yield;
        return s.get('x');
      },
    },
  ],
  expect(e) {
    // If both commit, exactly one of them must have seen the other's write.
    oneOf(bothResults(e), ['20,11', '22,10', 'not both']);
    return happened(e);
  },
  outcomes: { none: ['T1', 'T2', 'T1 and T2'] },
});

explores(1_050, {
  name: 'OTV observed transaction vanishes',
  transactions: [
    {
      name: 'T1',
      body(s) {
        s.set('x', 11);
        s.set('y', 19);
      },
    },
    {
      name: 'T2',
      body(s) {
        s.set('x', 12);
        s.set('y', 18);
      },
    },
    reader('T3', 'xyyx'),
  ],
  expect(e) {
    oneOf(resultOf(e, 'T3'), ['10,20,20,10', '11,19,19,11', '12,18,18,12', 'nothing']);
    return resultOf(e, 'T3');
  },
  outcomes: {
    none: ['10,20,20,10', '11,19,19,11', '12,18,18,12'],
    kill: ['10,20,20,10', '11,19,19,11', '12,18,18,12', 'nothing'],
  },
});

explores(120, {
  name: 'PMP predicate-many-preceders',
  keys: 'z',
  transactions: [
    {
      name: 'T1',
      isReadOnly: true,
      *body(s) {
        const first = valuesOf(s, (value) => value === 30).length;
        yield;
        return [first, valuesOf(s, (value) => value === 30).length];
      },
    },
    blind('T2', { z: 30 }),
  ],
  expect(e) {
    oneOf(resultOf(e, 'T1'), ['0,0', '1,1', 'nothing']);
    return resultOf(e, 'T1');
  },
  outcomes: { none: ['0,0', '1,1'], kill: ['0,0', '1,1', 'nothing'] },
});

explores(1_000, {
  name: 'PMP, by a predicate that is written to',
  transactions: [
    {
      name: 'T1',
      body(s) {
        for (const [key, value] of s.scan()) s.set(key, value + 10);
      },
    },
    {
      name: 'T2',
      *body(s) {
        const found = [...s.scan()].filter(([, value]) => value === 20);
        yield;
        for (const [key] of found) s.set(key, 0);
      },
    },
  ],
  expect(e) {
    const end = last(e);
    const ways: Record<string, string> = {
      'T1 and T2': e.positionOf(e.of('T1')) < e.positionOf(e.of('T2')) ? '0,30' : '20,10',
      T1: '20,30',
      T2: '10,0',
    };
    assert.is(end, ways[happened(e)]);
    return end;
  },
  outcomes: { none: ['0,30', '20,10', '20,30', '10,0'] },
});

explores(3_150, {
  name: 'P4 lost update',
  isFine: true,
  transactions: ['T1', 'T2'].map((name) => ({
    name,
    keys: 'x',
    *body(s) {
      const x = s.get('x');
      yield;
      s.set('x', 11);
      return x;
    },
  })),
  expect(e) {
    oneOf(bothResults(e), ['10,11', '11,10', 'not both']);
    return happened(e);
  },
  outcomes: { none: ['T1', 'T2', 'T1 and T2'] },
});

explores(140, {
  name: 'G-single read skew',
  transactions: [reader('T1', 'xy'), blind('T2', { x: 12, y: 18 })],
  expect(e) {
    oneOf(resultOf(e, 'T1'), ['10,20', '12,18', 'nothing']);
    return resultOf(e, 'T1');
  },
  outcomes: { none: ['10,20', '12,18'], kill: ['10,20', '12,18', 'nothing'] },
});

explores(140, {
  name: 'G-single, by a predicate',
  transactions: [
    {
      name: 'T1',
      isReadOnly: true,
      *body(s) {
        const fives = valuesOf(s, (value) => value % 5 === 0);
        yield;
        return [...fives, ...valuesOf(s, (value) => value % 3 === 0)];
      },
    },
    blind('T2', { x: 12, y: 18 }),
  ],
  expect(e) {
    oneOf(resultOf(e, 'T1'), ['10,20', '12,18', 'nothing']);
    return resultOf(e, 'T1');
  },
  outcomes: { none: ['10,20', '12,18'], kill: ['10,20', '12,18', 'nothing'] },
});

explores(1_000, {
  name: 'G-single, by a predicate that is written to',
  transactions: [
    {
      name: 'T1',
      *body(s) {
        const x = s.get('x');
        yield;
        for (const [key, value] of s.scan()) if (value === 20) s.set(key, 0);
        return x;
      },
    },
    blind('T2', { x: 12, y: 18 }),
  ],
  expect(e) {
    const t1 = e.of('T1');
    // A transaction that saw x = 12 cannot also find the value 20.
    if (t1.result === 12) assert.equal(t1.writes, []);
    return t1.outcome === 'conflict' ? 'conflict' : last(e);
  },
  // If T2 is killed before it commits, T1 may find 20 and overwrite it.
  outcomes: { none: ['conflict', '12,18'], kill: ['conflict', '12,18', '10,0'] },
});

explores(1_150, {
  name: 'G2-item write skew',
  transactions: ['xy', 'yx'].map((keys, i) => ({
    name: `T${i + 1}`,
    *body(s) {
      const sum = (s.get('x') ?? 0) + (s.get('y') ?? 0);
      yield;
      s.set(keys[0], sum);
      return sum;
    },
  })),
  expect(e) {
    oneOf(bothResults(e), ['30,50', '40,30', 'not both']);
    return happened(e);
  },
  outcomes: { none: ['T1', 'T2', 'T1 and T2'] },
});

explores(400, {
  name: 'G2 predicate anti-dependency, by size',
  keys: 'zw',
  transactions: ['z', 'w'].map((key, i) => ({
    name: `T${i + 1}`,
    *body(s) {
      const size = s.size();
      yield;
      s.set(key, size);
      return size;
    },
  })),
  expect(e) {
    oneOf(bothResults(e), ['2,3', '3,2', 'not both']);
    return happened(e);
  },
  outcomes: { none: ['T1', 'T2', 'T1 and T2'] },
  modes: [PARTS],
});

for (const by of ['entries', 'keys', 'values', 'forEach'] satisfies ScanCall[]) {
  explores(400, {
    name: `G2 predicate anti-dependency, by ${by}`,
    keys: 'zw',
    transactions: ['z', 'w'].map((key, i) => ({
      name: `T${i + 1}`,
      *body(s) {
        const found = [...s.scan(by).values()].filter((value) => value % 3 === 0).length;
        yield;
        s.set(key, 30);
        return found;
      },
    })),
    expect(e) {
      oneOf(bothResults(e), ['0,1', '1,0', 'not both']);
      return happened(e);
    },
    outcomes: { none: ['T1', 'T2', 'T1 and T2'] },
    ...(by !== 'entries' && { modes: [PARTS] }),
  });
}

explores(850, {
  name: 'G2 with two edges, seen by a reader',
  transactions: [
    {
      name: 'T1',
      *body(s) {
        const sum = (s.get('x') ?? 0) + (s.get('y') ?? 0);
        yield;
        s.set('x', -10);
        return sum;
      },
    },
    {
      name: 'T2',
      keys: 'y',
      body(s) {
        s.set('y', (s.get('y') ?? 0) + 5);
      },
    },
    reader('T3', 'xy'),
  ],
  expect(e) {
    oneOf(resultOf(e, 'T3'), ['10,20', '10,25', '-10,20', '-10,25', 'nothing']);
    const t1 = e.of('T1');
    if (resultOf(e, 'T3') === '10,25' && t1.result === 30) assert.not.ok(e.happened(t1));
    return resultOf(e, 'T3');
  },
  outcomes: {
    none: ['10,20', '10,25', '-10,20', '-10,25'],
    kill: ['10,20', '10,25', '-10,20', '-10,25', 'nothing'],
  },
});

explores(4_400, {
  name: 'long fork',
  transactions: [
    blind('T1', { x: 11 }),
    { ...blind('T2', { y: 21 }), isKillable: false },
    { ...reader('T3', 'xy'), isKillable: false },
    { ...reader('T4', 'yx'), isKillable: false },
  ],
  expect(e) {
    const seen = `${resultOf(e, 'T3')} ${resultOf(e, 'T4')}`;
    assert.not.ok(['11,20 21,10', '10,21 20,11'].includes(seen), 'a fork');
    return resultOf(e, 'T3');
  },
  outcomes: {
    none: ['10,20', '11,20', '10,21', '11,21'],
  },
  modes: [
    { layout: 'one object', fault: 'none', grain: 'whole' },
    { layout: 'two objects', fault: 'none', grain: 'whole' },
    { layout: 'partial hosts', fault: 'none', grain: 'whole' },
    { layout: 'partial hosts', fault: 'kill', grain: 'whole' },
    { layout: 'partial hosts', fault: 'failover', grain: 'whole' },
  ],
});

explores(6, {
  name: 'no false conflict: a change to another key aborts nothing',
  keys: 'z',
  modes: [{ layout: 'partial hosts', fault: 'none', grain: 'parts' }],
  transactions: [{ name: 'T1', body: (s) => s.set('y', s.get('x') ?? 0) }, blind('T2', { z: 1 })],
  // `checkExecution` already rejects any conflict that has no cause.
  expect: () => 'ended',
  outcomes: { none: ['ended'] },
});

hermitage.run();
