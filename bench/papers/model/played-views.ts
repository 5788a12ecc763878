/**
 * The views of a modelled client, and the logic that decides whether a commit takes effect. Commits arrive
 * in log order. If a commit read an object of which this node has no view, it stays undecided until its
 * decision record arrives (see tango-node.ts). Meanwhile it blocks only commits that touch the same keys:
 * each key has its own version, so the other commits can be decided independently.
 */
import type { Position } from '../../../runtime/log/log-entry.ts';

export interface KeyLocation {
  readonly object: number;
  readonly key: number;
}

export interface Commit {
  readonly reads: readonly (KeyLocation & { readonly version: number })[];
  readonly writes: readonly KeyLocation[];
  /** True if some node must apply the commit but cannot decide it, and therefore needs a decision record. */
  readonly needsDecision: boolean;
}

/**
 * Called once, when this node decides the commit. `takesEffect` is also false, whatever the outcome on other
 * nodes, if this node has no view of any object that the commit writes.
 */
export type Decided = (takesEffect: boolean) => void;

interface PlayedCommit {
  readonly position: Position;
  readonly commit: Commit;
  /** All keys that the commit reads or writes, each encoded as `object * KEYS_MAX + key`. */
  readonly locations: readonly number[];
  readonly decided: Decided;
}

const KEYS_MAX = 2 ** 32;

export class PlayedViews {
  readonly #views: ReadonlyMap<number, Map<number, Position>>;
  readonly #decisions = new Map<Commit, boolean>();
  /** The undecided commits, in log order. */
  #undecided: PlayedCommit[] = [];
  /** The keys that undecided commits touch. */
  readonly #blockedKeys = new Set<number>();
  /** The number of writes applied to the views so far. */
  changes = 0;

  /** `hosted` lists the objects of which this node has a view. */
  constructor(hosted: readonly number[]) {
    this.#views = new Map(hosted.map((object) => [object, new Map()]));
  }

  /** Returns the current version of a key, or -1 if it was never written. */
  versionOf({ object, key }: KeyLocation): Position {
    return this.#views.get(object)?.get(key) ?? -1;
  }

  /**
   * The position of the first undecided commit, or Infinity if all played commits are decided and applied.
   */
  get firstUndecided(): Position {
    return this.#undecided[0]?.position ?? Number.POSITIVE_INFINITY;
  }

  /** Plays the next commit of the log. */
  play(position: Position, commit: Commit, decided: Decided): void {
    this.#tryDecide({ position, commit, locations: locationsOf(commit), decided });
  }

  /**
   * Stores the outcomes from a decision record, and tries again to decide the undecided commits. It may be
   * called before playback has reached the record.
   */
  learn(decisions: ReadonlyMap<Commit, boolean>): void {
    for (const [commit, takesEffect] of decisions) this.#decisions.set(commit, takesEffect);
    if (decisions.size === 0 || this.#undecided.length === 0) return;
    const undecided = this.#undecided;
    this.#undecided = [];
    this.#blockedKeys.clear();
    for (const played of undecided) this.#tryDecide(played);
  }

  #tryDecide(played: PlayedCommit): void {
    const { position, commit, locations, decided } = played;
    const takesEffect = this.#outcomeOf(played);
    if (takesEffect === undefined) {
      this.#undecided.push(played);
      for (const location of locations) this.#blockedKeys.add(location);
      return;
    }
    if (takesEffect) this.#change(position, commit);
    decided(takesEffect);
  }

  /** Returns whether the commit takes effect on this node, or undefined if that cannot be decided yet. */
  #outcomeOf({ commit, locations }: PlayedCommit): boolean | undefined {
    // If this node has no view of any object that the commit writes, there is nothing to apply or wait for.
    if (!commit.writes.some(({ object }) => this.#views.has(object))) return false;
    if (this.#blockedKeys.size > 0 && locations.some((location) => this.#blockedKeys.has(location)))
      return undefined;
    if (commit.reads.every(({ object }) => this.#views.has(object))) {
      return commit.reads.every((read) => this.versionOf(read) === read.version);
    }
    return this.#decisions.get(commit);
  }

  #change(position: Position, { writes }: Commit): void {
    for (const { object, key } of writes) {
      const view = this.#views.get(object);
      if (view === undefined) continue;
      view.set(key, position);
      this.changes++;
    }
  }
}

function locationsOf({ reads, writes }: Commit): number[] {
  return [...reads, ...writes].map(({ object, key }) => object * KEYS_MAX + key);
}
