import { isUnitActor, unitIndexOf } from '../../../actors/actor-ids.ts';
import { type Message, MessageType } from '../../../actors/message.ts';
import { OneSided } from '../../../actors/one-sided.ts';
import { SEQUENCER_BUSY, SequencerSteps } from '../../../actors/sequencer.ts';
import { assert } from '../../../shared-memory/assert.ts';
import type { LinkKind } from '../../log/client-options.ts';
import type { LogClient } from '../../log/log-client.ts';
import type { ExploredLog } from './explored-log.ts';
import { SLOTS } from './log-view.ts';
import { PacedClient } from './paced-client.ts';
import { RecordedMemory, Recorder } from './recording.ts';

/** What a process has learnt that others may rely on. */
export interface Result {
  /** 'refused': definitely not appended, for a reason. 'failed': for none. */
  readonly kind: 'appended' | 'read' | 'refused' | 'failed';
  readonly position: number;
  /** The entry's writer and sequence, 'junk', or the words of the error. */
  readonly what: string;
}

export type Tell = (result: Result) => void;

export interface ProcessSpec {
  /** A letter or two: its name in traces. */
  readonly name: string;
  /** How often it loses its patience with others; 0 if left out. */
  readonly takeovers?: number;
  /** Whether it may be killed; true if left out. */
  readonly mortal?: boolean;
  /** May wait for ever: for something that need not happen. */
  readonly watches?: boolean;
  /** 'mailbox': a request, and its reply, are steps of their own. 'direct' if left out. */
  readonly link?: LinkKind;
  begin(client: LogClient, tell: Tell): void;
}

/** The clock stands still, but for the moments in which a process loses its patience. */
const OVER_MS = 1000;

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

  /** Begins it in the memory that the buffers hold. */
  begin(): ProcessRun {
    return new ProcessRun(this);
  }
}

/** One life of a process, as far as it has come. */
export class ProcessRun {
  readonly results: Result[] = [];
  /** The step taken last, in words: the request and its answer. */
  words = '';
  /** The last request, without the answer. */
  request = '';
  #nowMs = 0;
  #steps = 0;
  readonly #process: Process;
  readonly #paced: PacedClient;

  constructor(process: Process) {
    const { log, memory, thread, spec } = process;
    this.#process = process;
    this.#paced = new PacedClient(log, thread, () => this.#nowMs, spec.link, memory);
    this.#serveHere();
    this.#inFlight(() => spec.begin(this.#paced.client, (result) => this.results.push(result)));
  }

  /** 'call': about to touch the memory. 'pause': waits for others. */
  get state(): 'call' | 'pause' | 'ended' {
    const [next] = this.#paced.pending;
    if (next === undefined) return 'ended';
    return next.kind === 'pause' ? 'pause' : 'call';
  }

  /** Whether it waits for something that may take others too long. */
  get isWaiting(): boolean {
    return this.state === 'pause' && this.#paced.pending[0].atMs > this.#nowMs;
  }

  /** `over`: after a time that is too long for it. */
  step(over: boolean): void {
    this.request = '';
    this.words = over ? 'has waited for too long' : 'looks again';
    if (over) this.#nowMs += OVER_MS;
    if (this.#paced.pending[0].kind === 'reply') this.words = 'receives the answer';
    this.#inFlight(() => this.#paced.step());
  }

  /** Every step is a flight of its own. */
  #inFlight(body: () => void): void {
    const { log, thread } = this.#process;
    log.setFlights(thread, ++this.#steps);
    try {
      body();
      assert(this.#paced.pending.length <= 1, 'a process waits for one thing');
    } catch (error) {
      // An invariant of the production code that does not hold.
      this.#paced.pending.length = 0;
      this.results.push({ kind: 'failed', position: -1, what: String(error) });
    }
    log.setFlights(thread, 0);
  }

  /** The steps of units and sequencer: what they look at is no answer to the process. */
  #serveHere(): void {
    const { memory, recorder, log, incarnation } = this.#process;
    const capacity = { limit: () => SLOTS };
    const steps = new SequencerSteps(memory.raw.sequencer, capacity, incarnation);
    const inner = new OneSided(memory.raw, steps);
    const serve = inner.serve.bind(inner);
    inner.serve = (request: Message, reply: Message): void => {
      const isUnit = isUnitActor(request.to);
      recorder.touch(isUnit ? unitIndexOf(request.to) : log.sequencer);
      this.request = wordsOfRequest(request);
      serve(request, reply);
      const { outcome, position, value, extra, extraCount } = reply;
      recorder.note([outcome, position, value, ...extra.subarray(0, extraCount)]);
      this.words = `${this.request}: ${wordsOfReply(request, reply)}`;
    };
    Object.defineProperty(this.#paced.client, 'oneSided', { value: inner });
  }
}

const TYPE_NAMES = new Map<number, string>(
  Object.entries(MessageType).map(([name, type]) => [type, name]),
);
const OUTCOMES = ['OK', 'WRITTEN', 'JUNK', 'TRIMMED', 'UNWRITTEN', 'SEALED', 'FULL'];

function wordsOfRequest(request: Message): string {
  const { type, to, epoch, position } = request;
  const unit = isUnitActor(to) ? ` unit ${unitIndexOf(to)}, address ${position}` : '';
  return `${TYPE_NAMES.get(type) ?? type}${unit}, epoch ${epoch}`;
}

function wordsOfReply({ type }: Message, { outcome, position }: Message): string {
  if (type === MessageType.SEQUENCER_NEXT && outcome === 0) return `position ${position}`;
  return outcome === SEQUENCER_BUSY ? 'BUSY' : (OUTCOMES[outcome] ?? `${outcome}`);
}
