/** Explores all executions of a scenario in one mode. */

import type { Contents, ExploredLog } from '../../../runtime/testing/exploration/explored-log.ts';
import { once } from '../../../runtime/testing/papers/scripted-log.ts';
import { IS_LONG } from '../../../shared-memory/testing/amounts.ts';
import type { Transaction } from '../checkers/list-transaction.ts';
import { checkStrictSerializability } from '../checkers/strict-serializability.ts';
import type { Attempt } from './attempt.ts';
import { Choices } from './choices.ts';
import { Execution } from './execution.ts';
import { Host, objectOf } from './host.ts';
import type { Grain, Layout, Mode } from './mode.ts';
import type { ValueAtPosition } from './recorded-map.ts';
import type { Scenario } from './scenario.ts';
import { type Clock, logFor, SteppedClient } from './stepped-client.ts';
import type { TransactionSpec } from './transaction-spec.ts';

const KEYS = 'xy';
const INITIAL = { x: 10, y: 20 };
/**
 * The clients besides the transactions' own: an operator that sets up the log and replaces sequencers, and
 * observers.
 */
const OPERATOR = 0;
const OBSERVERS = 3;

export interface Explored {
  readonly executions: number;
  /** The number of executions for each outcome label. */
  readonly ends: ReadonlyMap<string, number>;
}

/** @param settle Resolves after all pending promise callbacks have run. */
export async function explore(
  scenario: Scenario,
  mode: Mode,
  settle: () => Promise<void>,
): Promise<Explored> {
  const stage = new ScenarioRunner(scenario, mode.layout);
  await stage.prepare();
  const choices = new Choices();
  const outcomes = new Map<string, number>();
  let executions = 0;
  do {
    const end = await stage.perform(mode, choices, settle);
    outcomes.set(end, (outcomes.get(end) ?? 0) + 1);
    executions++;
  } while (choices.next());
  return { executions, ends: outcomes };
}

class ScenarioRunner {
  readonly #scenario: Scenario;
  readonly #layout: Layout;
  readonly #keys: string;
  readonly #log: ExploredLog;
  readonly #clock: Clock = { nowMs: 0 };
  #prepared: Contents = [];

  constructor(scenario: Scenario, layout: Layout) {
    this.#scenario = scenario;
    this.#layout = layout;
    this.#keys = KEYS + (scenario.keys ?? '');
    this.#log = logFor(scenario.transactions.length + OBSERVERS + 1, layout === 'two objects');
  }

  /** Creates the objects with their initial values. */
  async prepare(): Promise<void> {
    const host = this.#host(OPERATOR);
    await host.open(this.#keys);
    for (const [key, value] of Object.entries(INITIAL)) {
      host.mapOf(key).setSync(key, `${value} ${INITIALLY}`);
    }
    this.#prepared = this.#log.snapshot();
  }

  /** Runs one execution and resolves to its outcome label. An error includes the trace of steps. */
  async perform(mode: Mode, choices: Choices, settle: () => Promise<void>): Promise<string> {
    const { transactions, expect, trims = false } = this.#scenario;
    this.#log.changed(this.#log.allParts);
    this.#log.load(this.#prepared);
    this.#clock.nowMs = 0;
    const hosts: Host[] = [];
    for (const [i, spec] of transactions.entries()) hosts.push(await this.#hostOf(spec, i));
    const early = await this.#observers(transactions.length + 1);
    const execution = new Execution(mode, hosts, transactions, choices, {
      settle,
      replaceSequencer: () => {
        const { host } = this.#host(OPERATOR).client;
        host.runSync(once({ sequencer: 'replace' })(host.client));
      },
    });
    try {
      await execution.run();
      const late = this.#host(transactions.length + OBSERVERS);
      await late.open(this.#keys);
      const living = [...hosts.filter(({ client }) => client.isAlive), ...early, late];
      for (const { client } of living) {
        client.isDriven = true;
        await client.views.sync();
      }
      execution.lists = new Map([...this.#keys].map((key) => [key, listOf(late, key)]));
      checkExecution(execution, living, trims);
      return expect(execution);
    } catch (error) {
      const where = [this.#scenario.name, ...Object.values(mode)].join(', ');
      throw new Error(`${where}: ${error}\n  ${execution.trace.join('\n  ')}`, { cause: error });
    }
  }

  #host(number: number): Host {
    return new Host(new SteppedClient(this.#log, number, this.#clock), this.#layout, this.#keys);
  }

  async #hostOf({ keys = this.#keys }: TransactionSpec, number: number): Promise<Host> {
    const host = this.#host(number + 1);
    await host.open(this.#layout === 'partial hosts' ? keys : this.#keys);
    return host;
  }

  /** Creates one observer per object for partial hosting, and otherwise one observer of all objects. */
  async #observers(first: number): Promise<Host[]> {
    if (this.#layout !== 'partial hosts') {
      const host = this.#host(first);
      await host.open(this.#keys);
      return [host];
    }
    const names = [...new Set([...this.#keys].map((key) => objectOf(this.#layout, key)))];
    const hosts: Host[] = [];
    for (const [i, name] of names.entries()) {
      const host = this.#host(first + i);
      await host.open([...this.#keys].find((key) => objectOf(this.#layout, key) === name) ?? '');
      hosts.push(host);
    }
    return hosts;
  }
}

function listOf(host: Host, key: string): readonly ValueAtPosition[] {
  return host.mapOf(key).listOf(key);
}

/**
 * Explores the scenario in all its modes, or in one brief mode in a short run. Resolves to the number of
 * executions. Throws if an expected outcome is missing or an unexpected outcome occurs.
 */
export async function exploreAll(scenario: Scenario, settle: () => Promise<void>): Promise<number> {
  const { name, outcomes, modes = defaultModes(scenario) } = scenario;
  let executions = 0;
  for (const mode of IS_LONG ? modes : [briefMode(scenario)]) {
    const explored = await explore(scenario, mode, settle);
    executions += explored.executions;
    const found = [...explored.ends.keys()];
    const expected = outcomes[mode.fault] ?? outcomes.none;
    const missing = expected.filter((end) => !found.includes(end));
    const wrong = found.filter((end) => !expected.includes(end));
    if (missing.length + wrong.length === 0) continue;
    const where = Object.values(mode).join(', ');
    const what = `missing=${missing.join(' | ')}, wrong=${wrong.join(' | ')}`;
    throw new Error(`${name}, ${where}: the ends are not as expected: ${what}`);
  }
  return executions;
}

/**
 * Returns every layout with coarse steps. Fine steps and faults multiply the executions, so they are used
 * only with partial hosting, where clients have the most to decide.
 */
export function modesOf(small: Grain, large: Grain): Mode[] {
  return [
    { layout: 'one object', fault: 'none', grain: large },
    { layout: 'two objects', fault: 'none', grain: large },
    { layout: 'partial hosts', fault: 'none', grain: small },
    { layout: 'partial hosts', fault: 'kill', grain: large },
    { layout: 'partial hosts', fault: 'failover', grain: large },
  ];
}

/** Returns a mode with few executions that still reaches all of the scenario's outcomes. */
function briefMode({ transactions, about = 'none' }: Scenario): Mode {
  const grain = transactions.length > 2 ? 'whole' : 'coarse';
  return { layout: 'partial hosts', fault: about, grain };
}

function defaultModes({ transactions, isFine = false }: Scenario): Mode[] {
  if (transactions.length > 2) return modesOf('brief', 'whole');
  return modesOf(isFine ? 'fine' : 'parts', 'coarse');
}

/** The checks that every execution of every scenario must pass. */

const INITIALLY = 'T0';

/** Throws on any violation. `hosts` are the live hosts, all played to the end of the log. */
function checkExecution(execution: Execution, hosts: readonly Host[], trims: boolean): void {
  checkViews(hosts);
  for (const attempt of execution.attempts) checkOutcome(execution, attempt, trims);
  const { explanation, verdict } = checkStrictSerializability(historyOf(execution));
  if (verdict !== 'ok') throw new Error(explanation);
}

/** Checks that all views of an object are equal at the same position. */
function checkViews(hosts: readonly Host[]): void {
  const first = new Map<string, string>();
  for (const host of hosts) {
    for (const [name, digest] of host.digests()) {
      const other = first.get(name);
      if (other === undefined) first.set(name, digest);
      else if (other !== digest) throw new Error(`views of ${name} differ: ${other}, ${digest}`);
    }
  }
}

/**
 * Checks that the outcome reported to the client matches the log, and that the log follows the commit rule:
 * an attempt takes effect exactly if nothing that it read changed between its snapshot and its position.
 */
function checkOutcome(execution: Execution, attempt: Attempt, trims: boolean): void {
  const { name, outcome, code } = attempt;
  const happened = execution.happened(attempt);
  if (outcome === 'failed') throw new Error(`${name} has failed: ${code}`);
  if (outcome === 'committed' && !happened) throw new Error(`${name} is lost`);
  if ((outcome === 'conflict' || outcome === 'aborted') && happened) {
    throw new Error(`${name} took effect, but its client received: ${outcome}`);
  }
  const changes = changesSince(execution, attempt);
  const position = execution.positionOf(attempt);
  const stale = changes.find((one) => one.position < position);
  if (stale !== undefined)
    throw new Error(`${name} read what ${stale.value} has changed before it`);
  if (outcome === 'conflict' && changes.length === 0 && !trims) {
    throw new Error(`${name} is in conflict with no other`);
  }
}

/** Returns other transactions' changes to the attempt's read set since its snapshot. */
function changesSince(execution: Execution, { name, reads, snapshot }: Attempt): ValueAtPosition[] {
  const keys = reads.has(undefined) ? [...execution.lists.keys()] : [...reads];
  return keys
    .flatMap((key) => execution.lists.get(key ?? '') ?? [])
    .filter(({ value, position }) => position >= snapshot && !value.endsWith(` ${name}`));
}

function historyOf(execution: Execution): Transaction[] {
  const { attempts, lists } = execution;
  const times = attempts.flatMap((one) => [one.call, one.begun, one.return]);
  const end = 1 + Math.max(...times.filter(Number.isFinite));
  const keys = [...lists.keys()];
  const initial = keys.flatMap((key) =>
    (lists.get(key) ?? [])
      .filter(({ value }) => value.endsWith(` ${INITIALLY}`))
      .map(({ value }) => ({ type: 'append' as const, key, value })),
  );
  const finally_ = keys.map((key) => ({
    type: 'read' as const,
    key,
    values: (lists.get(key) ?? []).map(({ value }) => value),
  }));
  return [
    { operations: initial, outcome: 'ok', call: -2, return: -1, name: INITIALLY },
    ...attempts.flatMap(transactionsOf),
    { operations: finally_, outcome: 'ok', call: end, return: end + 1, name: 'the end' },
  ];
}

/**
 * Returns the attempt, plus a read-only transaction with its reads. Whatever the outcome, the reads must
 * come from one snapshot, taken when the attempt began (opacity).
 */
function transactionsOf(attempt: Attempt): Transaction[] {
  const { name, call, begun, operations, outcome, found } = attempt;
  const reads = [...found].map(([key, values]) => ({ type: 'read' as const, key, values }));
  const snapshot: Transaction[] =
    reads.length === 0 || begun === Number.POSITIVE_INFINITY
      ? []
      : [{ operations: reads, outcome: 'ok', call, return: begun, name: `the reads of ${name}` }];
  const reported = outcome === 'committed' ? 'ok' : outcome === 'unfinished' ? 'unknown' : 'fail';
  return [...snapshot, { operations, outcome: reported, call, return: attempt.return, name }];
}
