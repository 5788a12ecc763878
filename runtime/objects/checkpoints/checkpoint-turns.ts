/**
 * Whose turn it is to write a checkpoint, where several processes share the log. Two at once would do the
 * same work twice, and take twice the space. The thread whose mark
 * comes first in the log goes on. The others give way as long as it lives and says now and then that it still
 * writes. Within a process a right in shared memory does the same.
 */
import { TangoError } from '../../../common/tango-error.ts';
import { isSameProcess } from '../../../shared-memory/process-table.ts';
import { CHECKPOINTS_ID } from '../base/checkpoint-index.ts';
import { type LogClient, type Position, type Procedure, pause } from '../records/log.ts';
import { OtherMark, RecordKind } from '../records/record.ts';
import type { RecordAppender } from './record-appender.ts';

/** How often the writer says so within a session timeout. After a whole one in silence its turn is over. */
const SAID_PER_SESSION = 10;
/** How soon the end of a checkpoint is noticed. */
const LOOK_MS = 40;

export class CheckpointTurns {
  readonly #client: LogClient;
  readonly #appender: RecordAppender;
  /** What `writer` will cover. The turn ends at `endMs`, or with its checkpoint. */
  #turn: { writer: number; covered: Position; endMs: number } | undefined;

  constructor(client: LogClient, appender: RecordAppender) {
    this.#client = client;
    this.#appender = appender;
  }

  /** Whether a thread of another process writes a checkpoint, as far as this one has played. */
  get isElsewhere(): boolean {
    return this.#isOfOther(this.#client.incarnation);
  }

  /** The mark of a checkpoint was played. */
  marked(writer: number, position: Position): void {
    if (this.#isOfOther(writer)) return;
    this.#turn = { writer, covered: position + 1, endMs: 0 };
    this.stillWriting(writer);
  }

  /** `writer` has said that it still writes. */
  stillWriting(writer: number): void {
    const { context, times } = this.#client;
    if (this.#turn?.writer === writer) this.#turn.endMs = context.now() + times.sessionTimeoutMs;
  }

  /** A checkpoint was played. */
  checkpointed(covered: Position): void {
    if (this.#turn?.covered === covered) this.#turn = undefined;
  }

  /** Runs beside a checkpoint of this thread, and tells the other processes that it goes on. */
  *say(isOver: () => boolean): Procedure<void> {
    const { context, memory, times } = this.#client;
    if (memory.processes === undefined) return;
    // If it ends, its process says so, and its turn is over.
    memory.views.raiseUsers(this.#client.incarnation);
    for (let saidMs = context.now(); !isOver(); yield* pause(LOOK_MS)) {
      if (context.now() - saidMs < times.sessionTimeoutMs / SAID_PER_SESSION) continue;
      const mark = { kind: RecordKind.MARK, number: OtherMark.STILL_WRITING };
      yield* this.#appender.append([mark], [CHECKPOINTS_ID]);
      saidMs = context.now();
    }
  }

  /** Whether it is the turn of another process than that of `incarnation`. */
  #isOfOther(incarnation: number): boolean {
    const { context, memory } = this.#client;
    if (memory.processes === undefined || this.#turn === undefined) return false;
    const { writer, endMs } = this.#turn;
    if (context.now() >= endMs || isSameProcess(writer, incarnation)) return false;
    return memory.processes.lifeOf(writer, 0) !== 'dead';
  }
}

/** ERR_TRIMMED, as if the other checkpoint had been there before: the writer gives way, or tries again. */
export function overtakenError(mark: Position): TangoError {
  const text = `another thread is writing a checkpoint: position=${mark}`;
  return new TangoError('ERR_TRIMMED', text, { position: mark });
}
