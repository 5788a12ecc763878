/**
 * The executions of all processes, stored as a tree. A node stands for everything that a process has
 * observed so far, so equal nodes behave identically. A run is recreated by replaying the memory states on
 * the path to its node. A step is executed only once per node and per content of the memory parts that it
 * touches.
 */
import { assert } from '../../../shared-memory/assert.ts';
import type { Contents, ExploredLog } from './explored-log.ts';
import { Process, type ProcessRun, type ProcessSpec, type Result } from './process.ts';

export type NodeId = number;

/** 'dead' means that the process was killed, and 'gone' that its exit has also been announced. */
export type NodeState = 'call' | 'pause' | 'ended' | 'dead' | 'gone';

export interface Step {
  readonly next: NodeId;
  /** Alternating part numbers and content numbers. */
  readonly writes: readonly number[];
  /** The writes as of just after the sequencer's lock was acquired, and just before it was released. */
  readonly inLock: readonly (readonly number[])[];
}

interface TreeNode {
  readonly process: number;
  readonly state: NodeState;
  readonly results: readonly Result[];
  readonly parent: NodeId;
  /** The memory state in which the step to this node first ran, and whether the step was a timeout. */
  readonly contents: Contents;
  readonly over: boolean;
  readonly takeovers: number;
  readonly isWaiting: boolean;
  /** The previous pause node, and the observations made since then. */
  readonly pause: NodeId;
  readonly cycle: string;
  /** The next request, once it is known. */
  request: string | undefined;
  readonly memos: Memo[];
}

/** Caches the steps of one node, keyed by the contents of the parts that they touch. */
class Memo {
  readonly #masks: number[] = [];
  readonly #steps = new Map<string, Step>();

  find(contents: Contents): Step | undefined {
    for (const mask of this.#masks) {
      const step = this.#steps.get(keyOf(mask, contents));
      if (step !== undefined) return step;
    }
    return undefined;
  }

  add(mask: number, contents: Contents, step: Step): void {
    if (!this.#masks.includes(mask)) this.#masks.push(mask);
    this.#steps.set(keyOf(mask, contents), step);
  }
}

function keyOf(mask: number, contents: Contents): string {
  let key = `${mask}`;
  for (let part = 0; part < contents.length; part++) {
    if ((mask >> part) & 1) key += `,${contents[part]}`;
  }
  return key;
}

const NONE: NodeId = -1;
/** The maximum number of suspended runs that are cached to avoid replays. */
const RUNS_MAX = 4000;

export class ProcessTree {
  readonly processes: readonly Process[];
  readonly roots: readonly NodeId[];
  readonly #log: ExploredLog;
  readonly #nodes: TreeNode[] = [];
  readonly #ids = new Map<string, NodeId>();
  readonly #runs = new Map<NodeId, ProcessRun>();
  /** The cached results of without(), by node. */
  readonly #without = { dead: [] as NodeId[], gone: [] as NodeId[] };

  /** Starts all processes in order, with thread indexes from `firstThread` up. */
  constructor(specs: readonly ProcessSpec[], log: ExploredLog, firstThread: number) {
    this.#log = log;
    this.processes = specs.map((spec, i) => new Process(spec, log, firstThread + i));
    this.roots = this.processes.map((process, i) => {
      const contents = log.snapshot();
      const run = process.begin();
      const root = this.#add(`begin ${i}`, {
        process: i,
        state: run.state,
        results: [...run.results],
        parent: NONE,
        contents,
        over: false,
        takeovers: process.spec.takeovers ?? 0,
        isWaiting: run.isWaiting,
        pause: NONE,
        cycle: '',
        request: undefined,
        memos: [new Memo(), new Memo()],
      });
      this.#runs.set(root, run);
      return root;
    });
  }

  state(node: NodeId): NodeState {
    return this.#nodes[node].state;
  }

  results(node: NodeId): readonly Result[] {
    return this.#nodes[node].results;
  }

  /** Returns true if the process may time out at this node and take over from another process. */
  mayTakeOver(node: NodeId): boolean {
    const { isWaiting, takeovers } = this.#nodes[node];
    return isWaiting && takeovers > 0;
  }

  /** Returns the node of a process that is dead or gone. Only its results still matter. */
  without(node: NodeId, state: 'dead' | 'gone'): NodeId {
    const { process, results } = this.#nodes[node];
    return (this.#without[state][node] ??= this.#final(process, state, results));
  }

  /** Returns the step of `node` in the given memory state. */
  step(node: NodeId, contents: Contents, over: boolean): Step {
    const memo = this.#nodes[node].memos[Number(over)];
    const known = memo.find(contents);
    if (known !== undefined) return known;
    const { touched, step } = this.#execute(node, contents, over);
    memo.add(touched, contents, step);
    return step;
  }

  /** Executes the step again and returns its description. */
  words(node: NodeId, contents: Contents, over: boolean): string {
    const { words } = this.#execute(node, contents, over);
    return words;
  }

  #execute(node: NodeId, contents: Contents, over: boolean) {
    const log = this.#log;
    const one = this.#nodes[node];
    const { recorder, memory } = this.processes[one.process];
    const run = this.#runs.get(node) ?? this.#replay(node);
    this.#runs.delete(node);
    log.load(contents);
    const inLock: (readonly number[])[] = [];
    memory.onLock = () => {
      inLock.push(this.#writes(contents, recorder.touched | (1 << log.sequencer)));
    };
    recorder.begin();
    run.step(over);
    memory.onLock = () => {};
    const { touched } = recorder;
    const writes = this.#writes(contents, touched);
    one.request ??= run.request;
    assert(one.request === run.request, `equal nodes act alike: ${one.request}, ${run.request}`);
    const next = this.#next(node, contents, over, run, recorder.text);
    return { touched, words: run.words, step: { next, writes, inLock } };
  }

  #writes(contents: Contents, touched: number): number[] {
    const after = this.#log.storeAll(contents, touched);
    return after.flatMap((content, part) => (content === contents[part] ? [] : [part, content]));
  }

  #next(node: NodeId, contents: Contents, over: boolean, run: ProcessRun, seen: string): NodeId {
    const one = this.#nodes[node];
    const { state, results } = run;
    if (state === 'ended') return this.#final(one.process, state, results);
    const text = `${over ? 'over ' : ''}${run.request} ${seen}`;
    const isNew = results.length > one.results.length;
    const cycle = isNew ? '' : `${one.state === 'pause' ? '' : `${one.cycle}; `}${text}`;
    const pause = one.state === 'pause' ? node : one.pause;
    // The process observed the same as between the previous two pauses, so it is in a loop.
    if (state === 'pause' && pause !== NONE && !over && !isNew) {
      if (this.#nodes[pause].cycle === cycle) return pause;
    }
    const next = this.#add(`${node} ${text} ${state} ${JSON.stringify(results)}`, {
      process: one.process,
      state,
      results: [...results],
      parent: node,
      contents,
      over,
      takeovers: one.takeovers - Number(over),
      isWaiting: run.isWaiting,
      pause,
      cycle,
      request: undefined,
      memos: [new Memo(), new Memo()],
    });
    this.#cacheRun(next, run);
    return next;
  }

  #cacheRun(node: NodeId, run: ProcessRun): void {
    if (this.#runs.size >= RUNS_MAX) {
      for (const [oldest] of this.#runs) {
        this.#runs.delete(oldest);
        break;
      }
    }
    this.#runs.set(node, run);
  }

  #final(process: number, state: NodeState, results: readonly Result[]): NodeId {
    return this.#add(`${process} ${state} ${JSON.stringify(results)}`, {
      process,
      state,
      results: [...results],
      parent: NONE,
      contents: [],
      over: false,
      takeovers: 0,
      isWaiting: false,
      pause: NONE,
      cycle: '',
      request: undefined,
      memos: [],
    });
  }

  #add(key: string, node: TreeNode): NodeId {
    const known = this.#ids.get(key);
    if (known !== undefined) return known;
    this.#ids.set(key, this.#nodes.length);
    return this.#nodes.push(node) - 1;
  }

  /** Recreates a run at `node` by replaying the memory states on the path to it. */
  #replay(node: NodeId): ProcessRun {
    const path: TreeNode[] = [];
    for (let at = node; at !== NONE; at = this.#nodes[at].parent) path.unshift(this.#nodes[at]);
    const [root, ...steps] = path;
    const process = this.processes[root.process];
    const { recorder } = process;
    recorder.muted++;
    this.#log.load(root.contents);
    const run = process.begin();
    this.#log.changed(this.#log.allParts);
    for (const { contents, over } of steps) {
      this.#log.load(contents);
      recorder.begin();
      run.step(over);
      this.#log.changed(recorder.touched);
    }
    recorder.muted--;
    return run;
  }
}
