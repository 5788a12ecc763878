/**
 * Measures how many positions (tokens) per second the sequencer grants to one client.
 *
 *   main thread: client ── SEQUENCER_NEXT + stream ids ──▶ [ mailbox ] ──▶ actor thread: sequencer
 *        ▲                                                        │
 *        └────────── SEQUENCER_GRANTED + stream headers ◀─────────┘
 *
 * A window of requests is in flight, and nothing is written. On the direct link, the client runs the
 * sequencer's step itself for one token at a time, as a direct append does, and sends no messages. The
 * limit for both links is the rate of records of the same sizes through two bare mailboxes. The log is
 * finite, so the granted positions are trimmed at the end of each round, within the measured time.
 */
import { Message, MessageType } from '../../../actors/message.ts';
import { MESSAGE_HEADER_WORDS } from '../../../actors/message-codec.ts';
import { SEQUENCER_BUSY } from '../../../actors/sequencer.ts';
import type { LogClient } from '../../../runtime/log/log-client.ts';
import type { RequestHandler } from '../../../runtime/log/request-table.ts';
import { streamHeaderWords } from '../../../shared-memory/entry-layout.ts';
import { SlotOutcome } from '../../../shared-memory/slots-layout.ts';
import { type BenchLog, MIB, openBenchLog, trimEverything } from '../../harness/bench-log.ts';
import { watchLog } from '../../harness/evidence.ts';
import type { Experiment } from '../../harness/experiment.ts';
import { measureRate, rateResult } from '../../harness/measure.ts';
import { ringRate } from './bare-ring.ts';

/** A `holeFillMs` so long that the housekeeper does not fill the unwritten positions. */
const NO_FILLING_MS = 3_600_000;

const parameters = {
  logMib: { quick: 256, full: 256 },
  streams: { quick: [0, 1, 4], full: [0, 1, 4] },
  window: { quick: 256, full: 256 },
  tokens: { quick: 5_000, default: 300_000, full: 1_000_000 },
  warmUp: { quick: 1, default: 1, full: 3 },
  rounds: { quick: 1, default: 3, full: 5 },
} as const;

export const experiment: Experiment<typeof parameters> = {
  name: 'token-throughput',
  title: 'Positions granted by the sequencer',
  description:
    'Grants for entries in 0, 1 and 4 streams on both links, compared with bare mailboxes.',
  parameters,
  async run(values, report) {
    const { logMib, window, tokens } = values;
    await using bench = await openBenchLog({
      link: 'mailbox',
      logBytes: logMib * MIB,
      holeFillMs: NO_FILLING_MS,
    });
    const { backpointers } = bench.client.memory.sizes;
    for (const streams of values.streams) {
      const ids = Array.from({ length: streams }, (_, stream) => stream + 1);
      const records = {
        requestWords: MESSAGE_HEADER_WORDS + streams,
        answerWords: MESSAGE_HEADER_WORDS + streams * streamHeaderWords(backpointers),
      };
      const limit = await ringRate(records, { window, perRound: tokens }, values);
      for (const link of ['mailbox', 'direct'] as const) {
        const isDirect = link === 'direct';
        const workOf = watchLog(bench.tango, isDirect ? 1 : 2, link);
        let retried = 0;
        const rate = await measureRate(() => {
          retried += isDirect
            ? requestTokensDirectly(bench, tokens, ids)
            : requestTokens(bench, tokens, window, ids);
          trimEverything(bench);
          return tokens;
        }, values);
        const result = rateResult('tokens', 'tokens/s', rate, {
          streams,
          ...(isDirect ? {} : { window }),
          link,
        });
        report.add({ ...result, limit }, { ...workOf(rate.operations), retried });
      }
    }
    report.note(
      'The limit is the round-trip rate of bare mailboxes with records of the same sizes.',
    );
  },
};

/** Returns the number of retries. */
function requestTokens(bench: BenchLog, count: number, window: number, streams: number[]): number {
  const tokens = new TokenWindow(bench.client, count, streams);
  tokens.begin(window);
  bench.host.drive(() => tokens.isFinished);
  if (tokens.rejection !== SlotOutcome.OK) {
    throw new Error(`the sequencer rejected a token request: outcome=${tokens.rejection}`);
  }
  return tokens.retried;
}

/**
 * Requests each token in a separate flight (`enter()` to `exit()`), so that a client that seals the
 * sequencer waits for at most one request. Returns the number of retries.
 */
function requestTokensDirectly(bench: BenchLog, count: number, streams: readonly number[]): number {
  const { client } = bench;
  const { sequencer } = client.oneSided;
  const request = new Message();
  const reply = new Message();
  let retried = 0;
  for (let attempt = 0; attempt < count + retried; attempt++) {
    client.enter();
    sequencer.serve(fillRequest(request, client, streams), reply);
    // Retry if the housekeeper is reading the stream state, which it does occasionally.
    if (reply.outcome === SEQUENCER_BUSY) retried++;
    else if (reply.outcome !== SlotOutcome.OK) {
      throw new Error(`the sequencer rejected a token request: outcome=${reply.outcome}`);
    }
    client.exit();
  }
  return retried;
}

function fillRequest(request: Message, { map }: LogClient, streams: readonly number[]): Message {
  request.to = map.sequencer;
  request.type = MessageType.SEQUENCER_NEXT;
  request.epoch = map.epoch;
  request.position = request.outcome = request.value = 0;
  request.extraCount = streams.length;
  for (let i = 0; i < streams.length; i++) request.extra[i] = streams[i];
  return request;
}

/** Maintains a window of token requests: each grant triggers the next request. */
class TokenWindow implements RequestHandler {
  /** The outcome of a rejected request, or `OK` if no request was rejected. */
  rejection: number = SlotOutcome.OK;
  retried = 0;
  readonly #client: LogClient;
  readonly #count: number;
  readonly #streams: readonly number[];
  readonly #request = new Message();
  #requested = 0;
  #answered = 0;

  constructor(client: LogClient, count: number, streams: readonly number[]) {
    this.#client = client;
    this.#count = count;
    this.#streams = streams;
  }

  get isFinished(): boolean {
    return this.#answered === this.#requested;
  }

  begin(window: number): void {
    while (this.#requested < Math.min(window, this.#count)) this.#requestToken();
  }

  onReply(message: Message): void {
    if (message.outcome === SEQUENCER_BUSY) {
      this.retried++;
      this.#requested--;
      return this.#requestToken();
    }
    this.#answered++;
    if (message.outcome !== SlotOutcome.OK) this.rejection = message.outcome;
    else if (this.#requested < this.#count && this.rejection === SlotOutcome.OK)
      this.#requestToken();
  }

  #requestToken(): void {
    this.#requested++;
    this.#client.request(fillRequest(this.#request, this.#client, this.#streams), this);
  }
}
