/** What an object and its host know about each other. */
import { TangoError } from '../../../common/tango-error.ts';
import type { Durability } from '../records/log.ts';
import type { LogReference } from '../records/log-reference.ts';
import type { ObjectId, Update } from '../records/record.ts';
import type { Sessions } from '../sessions/sessions.ts';
import type { FrozenBytes } from './object-state.ts';
import type { ObjectTime } from './object-time.ts';
import type { RecordOutcome } from './playback-listener.ts';
import type { Player } from './player.ts';
import type { Participant } from './trials.ts';

/** The view of an object, for playback and for transactions. */
export interface ObjectPlayer extends Player, Participant {
  freeze(): FrozenBytes;
  /** False: it has an effect on every view, so what other threads have changed does not matter. */
  mayLackEffect(operation: unknown): boolean;
  /** Why the view can no longer be trusted; undefined: it can. */
  failure(): TangoError | undefined;
  /** From now on every read throws `error`. */
  fail(error: TangoError): void;
  /** The object was dropped: calls on it throw `error`, and its state is released. */
  drop(error: TangoError): void;
}

/** What connects an object with the log. Made by `tango.object`. */
export interface ObjectBinding {
  readonly id: ObjectId;
  readonly name: string;
  /** The options with which `tango.object` was called; undefined: none. */
  readonly options: unknown;
  /** The object that keeps this one, if there is one. See ObjectType. */
  readonly keeper?: unknown;
  /** Sessions of threads; undefined where nothing can be changed: in history. */
  readonly sessions: Sessions | undefined;
  /** undefined in history, where nothing falls due. */
  readonly time: ObjectTime | undefined;
  /** Hands over the object's view: only the binding may change it. */
  bind(player: ObjectPlayer): void;
  /** Called before a read. `key`: what the read depends on; undefined: the whole object. */
  read(key: unknown): void;
  /** Whether the body of a transaction runs, be it of another log: it cannot wait, and failures end it. */
  isInBody(): boolean;
  /** Plays on if other threads have dropped objects: changes do so by themselves. */
  learnDrops(): void;
  /**
   * Resolves to undefined if the result is not asked for. `term`: of the thread's session, by default the
   * present one. `operation`: that of the update, if it is at hand.
   */
  change(
    update: Update,
    asksResult: boolean,
    term?: number,
    operation?: unknown,
  ): Promise<RecordOutcome | undefined>;
  changeSync(update: Update, asksResult: boolean, term?: number, operation?: unknown): unknown;
  transact<T>(body: () => T): Promise<T>;
  transactSync<T>(body: () => T): T;
  /** Resolves to what `read` finds after a change, as soon as it finds something. */
  until<T>(read: () => T | undefined, signal?: AbortSignal): Promise<T>;
  /**
   * Delays `result` until what it was read from is durable, if the object's durability asks for that.
   * undefined for a log in memory.
   */
  readonly told: (<T>(result: Promise<T>) => Promise<T>) | undefined;
  /** What `calls` begins has this durability instead of the object's, if there is one. */
  withDurability<T>(durability: Durability | undefined, calls: () => T): T;
  /** Identifies this thread's log client, and is never used twice; 0 where nothing can be changed. */
  readonly writer: number;
  /** The change at a place in the log; undefined: it is trimmed. */
  updateAt(at: LogReference): Update | undefined;
  /** Resolves after the event loop has had a turn. */
  turn(): Promise<void>;
  /** @internal Settles as `result` does, but yields to the event loop first if that is overdue. */
  inTurns<T>(result: Promise<T>): Promise<T>;
  /** @internal As Tango.sync. undefined outside a cluster, where every read is up to date. */
  readonly syncCluster: (() => Promise<unknown>) | undefined;
  /**
   * @internal Sends this thread's pending changes without waiting for the event loop. Outside a cluster it
   * blocks, as a read does, until other threads can see them. Does nothing in a transaction.
   */
  sendNow(): void;
}

export function inBody(what: string): TangoError {
  return new TangoError('ERR_UNSUPPORTED', `${what} before a transaction, not in its body`);
}
