import { isUnitActor, unitIndexOf } from '../../../actors/actor-ids.ts';
import { type Message, MessageType } from '../../../actors/message.ts';
import { OneSided } from '../../../actors/one-sided.ts';
import { SEQUENCER_BUSY, SequencerHandler } from '../../../actors/sequencer.ts';
import { assert } from '../../../shared-memory/assert.ts';
import type { LinkKind } from '../../log/client-options.ts';
import type { LogClient } from '../../log/log-client.ts';
import type { ExploredLog } from './explored-log.ts';
import { SLOTS } from './log-view.ts';
import { PacedClient } from './paced-client.ts';
import { RecordedMemory, Recorder } from './recording.ts';

/** The result of an operation, which later states must be consistent with. */
export interface Result {
  /** 'refused' is an expected error that guarantees no append. 'failed' is an unexpected error. */
  readonly kind: 'appended' | 'read' | 'refused' | 'failed';
  readonly position: number;
  /** The entry's writer and sequence number, 'junk', or the error message. */
  readonly what: string;
}

export type Report = (result: Result) => void;

export interface ProcessSpec {
  /** The name in traces: a letter or two. */
  readonly name: string;
  /** How many times the process may time out while it waits for others. Defaults to 0. */
  readonly takeovers?: number;
  /** Whether the process may be killed. Defaults to true. */
  readonly mortal?: boolean;
  /** Whether the process may wait forever, because it waits for an event that need not happen. */
  readonly watches?: boolean;
  /** With 'mailbox', each request and each reply is a separate step. Defaults to 'direct'. */
  readonly link?: LinkKind;
  begin(client: LogClient, report: Report): void;
}

/** How far the clock advances when a process times out. Otherwise the clock does not move. */
const TIMEOUT_JUMP_MS = 1000;

export class Process {
  readonly spec: ProcessSpec;
  readonly thread: number;
  readonly incarnation: number;
  readonly recorder = new Recorder();
  readonly memory: RecordedMemory;
  readonly log: ExploredLog;

  constructor(spec: ProcessSpec, log: ExploredLog, thread: number) {
    this.spec = spec;
    this.log = log;
    this.thread = thread;
    this.memory = new RecordedMemory(log, this.recorder);
    this.incarnation = this.memory.raw.threads.incarnation(thread);
  }

  /** Starts a run of the process on the current contents of the buffers. */
  begin(): ProcessRun {
    return new ProcessRun(this);
  }
}

/** One execution of a process, suspended between steps. */
export class ProcessRun {
  readonly results: Result[] = [];
  /** A description of the last step: the request and its reply. */
  words = '';
  /** A description of the last request, without the reply. */
  request = '';
  #nowMs = 0;
  #steps = 0;
  readonly #process: Process;
  readonly #paced: PacedClient;

  constructor(process: Process) {
    const { log, memory, thread, spec } = process;
    this.#process = process;
    this.#paced = new PacedClient(log, thread, () => this.#nowMs, spec.link, memory);
    this.#serveInline();
    this.#inFlight(() => spec.begin(this.#paced.client, (result) => this.results.push(result)));
  }

  /** 'call' means that the next step accesses the memory, and 'pause' that the process waits for others. */
  get state(): 'call' | 'pause' | 'ended' {
    const [next] = this.#paced.pending;
    if (next === undefined) return 'ended';
    return next.kind === 'pause' ? 'pause' : 'call';
  }

  /** Whether the process is in a wait that can time out. */
  get isWaiting(): boolean {
    return this.state === 'pause' && this.#paced.pending[0].atMs > this.#nowMs;
  }

  /** Performs the next step. If `over` is true, first advances the clock so that the wait times out. */
  step(over: boolean): void {
    this.request = '';
    this.words = over ? 'has waited for too long' : 'polls again';
    if (over) this.#nowMs += TIMEOUT_JUMP_MS;
    if (this.#paced.pending[0].kind === 'reply') this.words = 'receives the answer';
    this.#inFlight(() => this.#paced.step());
  }

  /** Runs a step as a separate flight. */
  #inFlight(body: () => void): void {
    const { log, thread } = this.#process;
    log.setFlights(thread, ++this.#steps);
    try {
      body();
      assert(this.#paced.pending.length <= 1, 'a process waits for one thing');
    } catch (error) {
      // An assertion in the production code failed.
      this.#paced.pending.length = 0;
      this.results.push({ kind: 'failed', position: -1, what: String(error) });
    }
    log.setFlights(thread, 0);
  }

  /**
   * Serves unit and sequencer requests inline. Only the replies are recorded as observations, not the
   * memory reads that produce them.
   */
  #serveInline(): void {
    const { memory, recorder, log, incarnation } = this.#process;
    const capacity = { limit: () => SLOTS };
    const steps = new SequencerHandler(memory.raw.sequencer, capacity, incarnation);
    const inner = new OneSided(memory.raw, steps);
    const serve = inner.serve.bind(inner);
    inner.serve = (request: Message, reply: Message): void => {
      const isUnit = isUnitActor(request.to);
      recorder.touch(isUnit ? unitIndexOf(request.to) : log.sequencer);
      this.request = describeRequest(request);
      serve(request, reply);
      const { outcome, position, value, extra, extraCount } = reply;
      recorder.note([outcome, position, value, ...extra.subarray(0, extraCount)]);
      this.words = `${this.request}: ${describeReply(request, reply)}`;
    };
    Object.defineProperty(this.#paced.client, 'oneSided', { value: inner });
  }
}

const TYPE_NAMES = new Map<number, string>(
  Object.entries(MessageType).map(([name, type]) => [type, name]),
);
const OUTCOMES = ['OK', 'WRITTEN', 'JUNK', 'TRIMMED', 'UNWRITTEN', 'SEALED', 'FULL'];

function describeRequest(request: Message): string {
  const { type, to, epoch, position } = request;
  const unit = isUnitActor(to) ? ` unit ${unitIndexOf(to)}, address ${position}` : '';
  return `${TYPE_NAMES.get(type) ?? type}${unit}, epoch ${epoch}`;
}

function describeReply({ type }: Message, { outcome, position }: Message): string {
  if (type === MessageType.SEQUENCER_NEXT && outcome === 0) return `position ${position}`;
  return outcome === SEQUENCER_BUSY ? 'BUSY' : (OUTCOMES[outcome] ?? `${outcome}`);
}
