/**
 * The objects of one simulated client: the components of a production `Views`, driven without promises.
 * They are instrumented to report digests and outcomes to `AgreementChecker` and to mark rare events.
 */

import { Counter } from '../../../actors/thread-counters.ts';
import type { Completion } from '../../../runtime/log/deferred.ts';
import type { LogClient } from '../../../runtime/log/log-client.ts';
import type { Position } from '../../../runtime/log/log-entry.ts';
import { type Procedure, pause } from '../../../runtime/log/procedure.ts';
import { CHECKPOINTS_ID, FIRST_OBJECT_ID } from '../../../runtime/objects/base/checkpoint-index.ts';
import type {
  PlaybackListener,
  RecordOutcome,
} from '../../../runtime/objects/base/playback-listener.ts';
import { Playback } from '../../../runtime/objects/playback/playback.ts';
import { isTrimmedError } from '../../../runtime/objects/records/entry-loader.ts';
import {
  isOfCheckpoint,
  type ObjectId,
  RecordKind,
} from '../../../runtime/objects/records/record.ts';
import type { Views } from '../../../runtime/objects/views.ts';
import { replace } from '../../../runtime/simulation/simulated-memory.ts';
import { decodeBatch } from '../../../runtime/testing/decode-batch.ts';
import { DECLINED } from '../../../shared-memory/lane.ts';
import type { ThreadIndex } from '../../../shared-memory/thread-table.ts';
import { MinimalHost } from '../support/minimal-host.ts';
import type { AgreementChecker } from './agreement-checker.ts';
import { GroupedCalls } from './grouped-calls.ts';
import { ListView, type ListWatcher } from './list-view.ts';

export const OBJECTS: readonly ObjectId[] = [0, 1, 2].map((i) => FIRST_OBJECT_ID + i);

export interface ObjectHostOptions {
  readonly client: LogClient;
  readonly thread: ThreadIndex;
  readonly findings: AgreementChecker;
  readonly hosted: readonly ObjectId[];
  /** The `compaction.trigger` option. 0 disables compaction. */
  readonly compactAt: number;
  /** Whether the client can create views of objects that it does not host. */
  readonly knowsAllClasses: boolean;
  /** If true, the client ignores the verdicts that other threads publish. */
  readonly ignoresVerdicts: boolean;
  readonly mark: (name: string) => void;
  /** Runs a task later, between the steps of the client. */
  readonly schedule: (task: () => void) => undefined;
  /** Called when an append is acknowledged. */
  readonly acknowledged: (position: Position, text: string) => void;
}

/** A pause during which other clients may write a checkpoint. */
const WAIT_MS = 2;

const decoder = new TextDecoder();

export class ObjectHost {
  readonly client: LogClient;
  readonly playback: Playback;
  readonly parts: Views;
  readonly grouped: GroupedCalls;
  readonly views = new Map<ObjectId, ListView>();
  /** True after the client has written a checkpoint's mark but not yet its record. */
  isBetweenMarkAndRecord = false;
  /** True if an append failed with an unknown outcome. */
  hasUnknownOutcome = false;
  readonly #options: ObjectHostOptions;

  constructor(options: ObjectHostOptions) {
    const { client, thread, knowsAllClasses } = options;
    this.client = client;
    this.#options = options;
    this.#watch();
    const host = new MinimalHost(client, thread);
    host.atTickEnd = options.schedule;
    const parts = host.views(options.compactAt);
    this.grouped = new GroupedCalls(parts, options.mark);
    this.parts = parts;
    this.playback = parts.playback;
    // Preload the object names, as if the client had played them from the log.
    for (const object of OBJECTS) {
      const named = { name: `${object}`, type: 'list', refers: object === OBJECTS[0] };
      Reflect.get(parts.directory, 'apply').call(parts.directory, named, { position: 0 });
    }
    if (knowsAllClasses)
      parts.hosted.detached = (object) => new ListView(object, this.#watcher(''));
    this.#watchPlayback(parts.listener);
    this.#watchCompaction();
    for (const object of options.hosted) {
      const view = new ListView(object, this.#watcher('checkpoint jumped over'));
      this.views.set(object, view);
      this.playback.host(object, view);
    }
  }

  /** Returns the view of an object or, if the client does not host it, an empty view for blind appends. */
  viewOf(object: ObjectId): ListView {
    return this.views.get(object) ?? new ListView(object, this.#watcher(''));
  }

  /** Plays the log until every view includes all previously acknowledged changes. */
  *catchUp(): Procedure<void> {
    const tail = this.client.tail();
    if (this.playback.isOccupied) this.#options.mark('read during a pass');
    if (!this.playback.tryPlayTo(tail)) yield* this.playback.playTo(tail);
  }

  /** Reports each view's digest, for comparison with other clients at the same position. */
  reportDigests(): void {
    const { position } = this.playback;
    for (const { object, digest } of this.views.values()) {
      this.#options.findings.recordDigest(object, position, digest);
    }
  }

  /**
   * Starts hosting an object. If `waits` is true, it first waits for a checkpoint.
   */
  *open(object: ObjectId, waits: boolean): Procedure<void> {
    while (!this.views.has(object)) {
      const { position } = this.playback;
      try {
        const view = new ListView(object, this.#watcher('view opened from a checkpoint'));
        const past = new Playback(this.client);
        past.host(object, view);
        yield* past.begin(position);
        if (waits) yield* this.#wait(past);
        while (past.position < this.playback.position) yield* past.playTo(this.playback.position);
        if (this.views.has(object)) return;
        this.views.set(object, view);
        this.playback.host(object, view);
      } catch (error) {
        if (!isTrimmedError(error)) throw error;
        yield* this.catchUp();
        if (this.playback.position === position) throw error;
      }
    }
  }

  *#wait(past: Playback): Procedure<void> {
    const { position } = past;
    yield* pause(WAIT_MS);
    yield* this.catchUp();
    yield* past.begin(this.playback.position, position);
    if (past.position > position) this.#options.mark('view opened from a checkpoint it waited for');
  }

  /**
   * Returns views of all objects at `position`. With `fromCheckpoint`, playback starts from a checkpoint if
   * one exists.
   */
  *at(position: Position, fromCheckpoint: boolean): Procedure<ListView[]> {
    const past = new Playback(this.client, {
      played: (_batch, outcomes) =>
        this.#options.findings.recordOutcomes(past.position - 1, outcomes),
      onMark: () => {},
      onCheckpoint: () => {},
      mayJump: () => true,
    });
    const views = OBJECTS.map((object) => new ListView(object, this.#watcher('history restored')));
    for (const view of views) past.host(view.object, view);
    const { sequencer, usage } = this.client.memory;
    const stateStart = usage.stateStart();
    if (fromCheckpoint) yield* past.begin(position);
    yield* past.playTo(position);
    if (fromCheckpoint && stateStart > sequencer.trimMark()) {
      this.#options.mark(`read ${position < stateStart ? 'below' : 'above'} the state start`);
    }
    for (const { object, digest } of views) {
      this.#options.findings.recordDigest(object, past.position, digest);
    }
    return views;
  }

  #watcher(restored: string): ListWatcher {
    const { findings, mark } = this.#options;
    return {
      applied: ({ object, digest }, at) => findings.recordChange(object, at, digest),
      restored: () => restored !== '' && mark(restored),
    };
  }

  #watch(): void {
    const { client, ignoresVerdicts, mark } = this.#options;
    const { views, verdicts } = client.memory;
    if (ignoresVerdicts) replace(verdicts, 'get', () => () => undefined);
    replace(views, 'tryLock', (tryLock) => (right, ...rest) => {
      const before = views.owner(right as 0 | 1);
      const isTaken = tryLock(right, ...rest);
      const wasHeldByOther = before !== 0 && before !== client.incarnation;
      if (isTaken && wasHeldByOther) {
        mark(`lock taken over from a ${client.membership.lives(before) ? 'live' : 'dead'} thread`);
      }
      return isTaken;
    });
    replace(views, 'offer', (offer) => (thread, at, position) => {
      if (Number(position) >= 0) mark('state given to another checkpointer');
      return offer(thread, at, position);
    });
    replace(client.lanes, 'tryAppend', (append) => (payload, ...rest) => {
      const position = append(payload, ...rest) as Position;
      if (position === DECLINED) return position;
      this.#options.acknowledged(position, decoder.decode(payload as Uint8Array));
      return position;
    });
    replace(client, 'append', (append) => (payload, streams, urgent, completion, kind) => {
      const bytes = Uint8Array.from(payload as Uint8Array);
      const watched = this.#watched(bytes, streams as number[], completion as Completion<number>);
      append(payload, streams, urgent, watched, kind);
    });
  }

  #watched(
    bytes: Uint8Array,
    streams: readonly number[],
    completion: Completion<number>,
  ): Completion<number> {
    return {
      done: (position) => {
        this.#options.acknowledged(position, decoder.decode(bytes));
        const [record] = decodeBatch(bytes, position).records;
        if (streams.includes(CHECKPOINTS_ID))
          this.isBetweenMarkAndRecord = record.kind === RecordKind.MARK && isOfCheckpoint(record);
        completion.done(position);
      },
      failed: (error) => {
        this.hasUnknownOutcome =
          error instanceof Error && 'position' in error && error.position !== undefined;
        completion.failed(error);
      },
    };
  }

  #watchCompaction(): void {
    const { counters, memory } = this.client;
    const { compaction } = this.parts;
    const { mark } = this.#options;
    const run = compaction.run.bind(compaction);
    compaction.run = function* () {
      const [checkpoints, trimMark] = [
        counters.get(Counter.CHECKPOINTS),
        memory.sequencer.trimMark(),
      ];
      yield* run();
      if (counters.get(Counter.CHECKPOINTS) > checkpoints) mark('checkpoint during compaction');
      if (memory.sequencer.trimMark() > trimMark) mark('trim during compaction');
    };
  }

  #watchPlayback(listener: PlaybackListener): void {
    const { judge } = this.playback;
    const { findings, mark } = this.#options;
    const { played, onCheckpoint } = listener;
    listener.played = (batch, outcomes) => {
      findings.recordOutcomes(this.playback.position - 1, outcomes);
      this.reportDigests();
      played(batch, outcomes);
    };
    listener.onCheckpoint = (index) => {
      findings.checkCheckpoint(index);
      onCheckpoint(index);
    };
    replace(this.playback, 'tryPlayOwn', (tryPlayOwn) => (batch, position) => {
      const outcomes = tryPlayOwn(batch, position) as readonly RecordOutcome[] | undefined;
      if (outcomes !== undefined) findings.recordOutcomes(Number(position), outcomes);
      return outcomes;
    });
    replace(judge, 'decide', (decide) => (...values) => {
      mark('decided in the slow path');
      return decide(...values);
    });
  }
}
