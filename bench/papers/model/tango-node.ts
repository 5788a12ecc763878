/**
 * Models a Tango client, called a node, as the paper describes it, on top of the production log client.
 * Several commit records share an entry, which is appended to the streams of all objects that they write.
 * Streams are played in log order, and a commit takes effect if the versions that it read are still
 * current.
 *
 *   stream tails ─▶ fetch new entries ─▶ apply in order ─▶ append decision records for own commits
 *
 * A node cannot decide a commit that read an object of which it has no view. It waits for a decision
 * record, in which the committing node publishes the outcome.
 *
 * Records are not serialized, because the model charges the same for every entry. An entry contains only an
 * index into an array of batches that all nodes share.
 */
import type { Position } from '../../../runtime/log/log-entry.ts';
import { StreamReader } from '../../../runtime/log/stream-reader.ts';
import type { ModelClient, ModelLog } from './model-log.ts';
import { type Commit, PlayedViews } from './played-views.ts';

/** The contents of one entry. */
export interface Batch {
  readonly commits: readonly Commit[];
  /** Decision records: the outcomes of commits that the writer has decided. */
  readonly decisions: ReadonlyMap<Commit, boolean>;
  readonly writer: TangoNode;
  /** Called with the outcome of each commit, in the order of `commits`. */
  readonly done: (outcomes: readonly boolean[]) => void;
}

interface KnownEntry {
  readonly position: Position;
  /** Undefined while the entry is being fetched. */
  batch: Batch | undefined;
}

interface Read {
  /**
   * The read waits until all entries below this position are applied. It is Infinity until the next sync
   * starts and sets it to the tail.
   */
  limit: Position;
  readonly done: () => void;
}

const NOTHING_DECIDED: ReadonlyMap<Commit, boolean> = new Map();

export class TangoNode {
  readonly client: ModelClient;
  /** The table of batches, shared by all nodes. */
  readonly #batches: Batch[];
  readonly views: PlayedViews;
  readonly #streams: readonly StreamReader[];
  /** The entries that this node appended and has to play. It does not need to fetch them. */
  readonly #own = new Map<Position, Batch>();
  /** The positions that were already fetched for their backpointers. */
  readonly #fetched = new Set<Position>();
  /** The known entries that are not yet applied, in log order. */
  readonly #unapplied: KnownEntry[] = [];
  #reads: Read[] = [];
  /** The streams are synced up to this position. */
  #syncedTo: Position = 0;
  /**
   * The position up to which the streams must be synced: one past the last entry of this node that needs
   * playback to be decided.
   */
  #syncTarget: Position = 0;
  #isSyncing = false;
  /** Results of the current `#work` call: decisions that other nodes wait for, and callbacks to run. */
  #decided = new Map<Commit, boolean>();
  #callbacks: (() => void)[] = [];

  constructor(client: ModelClient, hosted: readonly number[], batches: Batch[]) {
    this.client = client;
    this.#batches = batches;
    this.views = new PlayedViews(hosted);
    this.#streams = hosted.map((object) => new StreamReader(client.log, object, 0));
  }

  /** Appends the commits in one entry. If none of them has reads, `done` does not wait for playback. */
  commit(commits: readonly Commit[], done: (outcomes: readonly boolean[]) => void): void {
    this.#append({ commits, decisions: NOTHING_DECIDED, writer: this, done }, commits);
  }

  /** A linearizable read. Calls `done` once all entries that were in the log at the call are applied. */
  read(done: () => void): void {
    this.#reads.push({ limit: Number.POSITIVE_INFINITY, done });
    // Defer the sync, so that all reads of this instant share it.
    this.client.model.time.after(0, () => this.#syncStreams());
  }

  /** Appends the batch to the streams of all objects that `commits` write. */
  #append(batch: Batch, commits: Iterable<Commit>): void {
    const streams = new Set<number>();
    for (const { writes } of commits) for (const { object } of writes) streams.add(object);
    const payload = new Uint8Array(Uint32Array.of(this.#batches.push(batch) - 1).buffer);
    this.client.append(payload, [...streams], (position) => {
      if (!needsPlayback(batch)) return batch.done(batch.commits.map(() => true));
      // A sync has already found the entry, so playback will call `done`.
      if (position < this.#syncedTo) return;
      this.#own.set(position, batch);
      this.#syncTarget = Math.max(this.#syncTarget, position + 1);
      this.#syncStreams();
    });
  }

  /** Syncs the streams if necessary. A read that arrives during a sync is served by the next sync. */
  #syncStreams(): void {
    // If a commit is undecided, continue syncing until its decision record arrives.
    const isStuck = this.views.firstUndecided !== Number.POSITIVE_INFINITY;
    const isNeeded = isStuck || this.#syncTarget > this.#syncedTo || this.#reads.some(awaitsSync);
    if (this.#isSyncing || !isNeeded) return;
    this.#isSyncing = true;
    const newReads = this.#reads.filter(awaitsSync);
    // Read the tail BEFORE syncing, so that every stream then knows all its entries below that tail.
    const limit = this.client.log.tail();
    for (const read of newReads) read.limit = limit;
    let left = this.#streams.length;
    for (const stream of this.#streams) {
      this.client.sync(stream, (fetched) => {
        for (const position of fetched) this.#fetched.add(position);
        if (--left > 0) return;
        this.#isSyncing = false;
        this.#fetch(limit);
        this.#apply();
        this.#syncStreams();
      });
    }
  }

  /** Fetches the streams' new entries below `limit`, and applies them as they arrive. */
  #fetch(limit: Position): void {
    this.#syncedTo = limit;
    const positions = new Set(this.#streams.flatMap((stream) => stream.takeKnown(limit)));
    for (const position of [...positions].sort((a, b) => a - b)) {
      const known: KnownEntry = { position, batch: this.#own.get(position) };
      this.#unapplied.push(known);
      if (this.#own.delete(position)) continue;
      const read = (payload: Uint8Array | undefined): void => {
        known.batch = this.#batchOf(payload);
        this.#apply(known.batch.decisions);
        this.#syncStreams();
      };
      if (this.#fetched.has(position)) this.client.readFetched(position, read);
      else this.client.read(position, read);
    }
  }

  #batchOf(payload: Uint8Array | undefined): Batch {
    if (payload === undefined) throw new Error('the model read a position without an entry');
    return this.#batches[new Uint32Array(payload.slice().buffer)[0]];
  }

  /**
   * Applies the fetched entries in log order, and completes the reads that waited for them. `decisions` are
   * applied first, ahead of their position in the log, because earlier commits wait for them.
   */
  #apply(decisions = NOTHING_DECIDED): void {
    const { views } = this;
    if (decisions.size > 0) this.#work(() => views.learn(decisions));
    while (this.#unapplied[0]?.batch !== undefined) {
      const { position, batch } = this.#unapplied[0];
      this.#unapplied.shift();
      this.#work(() => this.#playEntry(position, batch));
    }
    const applied = Math.min(this.#unapplied[0]?.position ?? this.#syncedTo, views.firstUndecided);
    const reads = this.#reads.filter(({ limit }) => limit <= applied);
    if (reads.length === 0) return;
    this.#reads = this.#reads.filter(({ limit }) => limit > applied);
    this.#work(() => this.#callbacks.push(...reads.map(({ done }) => done)), reads.length);
  }

  /**
   * Runs `play`, and charges the processor for the writes that it applied and for `reads` reads. Then appends
   * the decisions and runs the callbacks that `play` produced.
   */
  #work(play: () => void, reads = 0): void {
    const { changes } = this.views;
    const decided = new Map<Commit, boolean>();
    const callbacks: (() => void)[] = [];
    this.#decided = decided;
    this.#callbacks = callbacks;
    play();
    const operations = this.views.changes - changes + reads;
    if (callbacks.length === 0 && operations === 0 && decided.size === 0) return;
    this.client.work(operations * this.client.model.parameters.operationUs, () => {
      if (decided.size > 0) this.#appendDecisions(decided);
      for (const done of callbacks) done();
    });
  }

  #playEntry(position: Position, batch: Batch): void {
    const { commits, writer, done } = batch;
    const isOwn = writer === this;
    const outcomes: boolean[] = [];
    let left = commits.length;
    for (const [i, commit] of commits.entries()) {
      this.views.play(position, commit, (takesEffect) => {
        outcomes[i] = takesEffect;
        if (isOwn && commit.needsDecision) this.#decided.set(commit, takesEffect);
        if (--left === 0 && isOwn && needsPlayback(batch))
          this.#callbacks.push(() => done(outcomes));
      });
    }
  }

  #appendDecisions(decisions: ReadonlyMap<Commit, boolean>): void {
    this.#append({ commits: [], decisions, writer: this, done: () => {} }, decisions.keys());
  }
}

/** Creates one node per client of the log. */
export function nodesOf(
  log: ModelLog,
  hostedObjects: (node: number) => readonly number[],
): TangoNode[] {
  const batches: Batch[] = [];
  return log.clients.map((client) => new TangoNode(client, hostedObjects(client.index), batches));
}

function awaitsSync({ limit }: Read): boolean {
  return limit === Number.POSITIVE_INFINITY;
}

/** Returns true if any commit has reads. A commit without reads always takes effect. */
function needsPlayback({ commits }: Batch): boolean {
  return commits.some(({ reads }) => reads.length > 0);
}
