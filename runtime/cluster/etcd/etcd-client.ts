/**
 * A client for an etcd cluster that retries a call on one endpoint after another. A call may therefore take
 * effect twice, or take effect after it has been reported as failed.
 */
import { Conditions } from '../../../actors/conditions.ts';
import { monotonicMs } from '../../../shared-memory/real-time.ts';
import { EtcdFailure } from './etcd-failure.ts';
import { AUTHENTICATE, type Method, TXN } from './etcd-messages.ts';
import type { CheckedEtcdOptions, Endpoint } from './etcd-options.ts';
import { GrpcConnection, type GrpcStream, type StreamListener } from './grpc-connection.ts';
import { LogKeys } from './log-keys.ts';
import { decode, encode, type Fields, type Message, type MessageGiven } from './protobuf.ts';

export interface RequestOptions {
  readonly timeoutMs?: number;
  /** Whether the pending call keeps the process alive. Defaults to true. */
  readonly keepsAlive?: boolean;
}

export type Transaction = MessageGiven<typeof TXN.request>;

/**
 * The first attempt gets this share of the call's timeout, but at least FIRST_ATTEMPT_MS_MIN. After an
 * attempt times out, the next attempt goes to another member, and gets ATTEMPT_GROWTH times as long. The
 * attempts are short because etcd elects a new leader in a second or two, whereas a request that the old
 * leader had accepted takes seven seconds to fail.
 */
const FIRST_ATTEMPT_SHARE = 0.05;
const FIRST_ATTEMPT_MS_MIN = 500;
const ATTEMPT_GROWTH = 1.5;
const TLS_REMEDY =
  '; a password is sent only with TLS, so if etcd has no TLS, write the endpoint as http://host:port';
/** The first pause between attempts. It doubles after each round through the endpoints. */
const PAUSE_MS = 10;
const PAUSE_MS_MAX = 500;

export class EtcdClient {
  readonly keys: LogKeys;
  readonly timeoutMs: number;
  /**
   * Whether this version of etcd may serve a plain read from stale state. See readLinearizable() and
   * checkVersion().
   */
  mayReadStale = false;
  readonly #options: CheckedEtcdOptions;
  readonly #connections = new Map<Endpoint, GrpcConnection>();
  readonly #failedAtMs = new Map<Endpoint, number>();
  readonly #pauses = new Conditions();
  #endpoint: Endpoint;
  #token: Promise<string | undefined> | undefined;
  #isClosed = false;
  /**
   * The latency of the last response. The timeout of a call's first attempt is longer than this, because
   * retries would add load to a slow etcd.
   */
  #latencyMs = 0;

  constructor(options: CheckedEtcdOptions) {
    this.#options = options;
    this.keys = new LogKeys(options.prefix);
    this.timeoutMs = options.timeoutMs;
    this.#endpoint = options.endpoints[0];
  }

  /** Calls `method`, with retries. Rejects with an EtcdFailure whose outcome covers all attempts. */
  async call<Request extends Fields, Response extends Fields>(
    method: Method<Request, Response>,
    request: MessageGiven<Request>,
    { timeoutMs = this.timeoutMs, keepsAlive = true }: RequestOptions = {},
  ): Promise<Message<Response>> {
    const bytes = encode(method.request, request);
    const endMs = monotonicMs() + timeoutMs;
    const unusable = new Set<Endpoint>();
    let isUnknown = false;
    let attemptMs = Math.max(
      FIRST_ATTEMPT_MS_MIN,
      timeoutMs * FIRST_ATTEMPT_SHARE,
      this.#latencyMs * ATTEMPT_GROWTH,
    );
    for (let attempt = 1; ; attempt++) {
      const leftMs = endMs - monotonicMs();
      const options = { keepsAlive, timeoutMs: Math.max(1, Math.min(leftMs, attemptMs)) };
      const sinceMs = monotonicMs();
      const connection = this.#connection();
      try {
        const token = method === (AUTHENTICATE as unknown) ? undefined : await this.#login();
        const response = await connection.call(method.path, bytes, { ...options, token });
        this.#latencyMs = monotonicMs() - sinceMs;
        return decode(method.response, response);
      } catch (error) {
        const failure = asFailure(error);
        if (monotonicMs() - sinceMs >= attemptMs) attemptMs *= ATTEMPT_GROWTH;
        isUnknown ||= failure.outcome === 'unknown';
        if (failure.isEndpointUnusable) unusable.add(connection.endpoint);
        const isFinal = failure.isEndpointUnusable
          ? unusable.size === this.#options.endpoints.length
          : !failure.isRetryable(this.#options.login !== undefined);
        this.#recordFailure(failure, connection);
        const pauseMs = this.#pauseMs(attempt);
        if (isFinal || this.#isClosed || monotonicMs() + pauseMs >= endMs) {
          throw this.#finalFailure(failure, isUnknown, connection);
        }
        await this.pause(pauseMs, keepsAlive);
      }
    }
  }

  /**
   * Runs a transaction. `found` has one element per operation of the branch that ran: the first key that
   * the operation read, if any.
   */
  async transact(request: Transaction, requestOptions?: RequestOptions) {
    const { succeeded, header, responses } = await this.call(TXN, request, requestOptions);
    const found = responses.map(({ range }) => range?.kvs[0]);
    return { succeeded, revision: header?.revision ?? 0, found };
  }

  /**
   * Starts a server-streaming call on the current endpoint, without retries. If the call could not be sent,
   * passes the failure to `listener.ended` and returns undefined.
   */
  async open<Request extends Fields>(
    method: Method<Request, Fields>,
    request: MessageGiven<Request>,
    listener: StreamListener,
  ): Promise<GrpcStream | undefined> {
    const connection = this.#connection();
    const ended = (failure: EtcdFailure | undefined): void => {
      if (failure !== undefined) this.#recordFailure(failure, connection);
      listener.ended(failure);
    };
    try {
      const token = await this.#login();
      const bytes = encode(method.request, request);
      return await connection.open(method.path, bytes, token, { ...listener, ended });
    } catch (error) {
      ended(asFailure(error));
      return undefined;
    }
  }

  /** Records a failure of the endpoint, and switches to another endpoint if there is one. */
  avoid(endpoint: Endpoint): void {
    const { endpoints } = this.#options;
    this.#failedAtMs.set(endpoint, monotonicMs());
    // Choose an endpoint that has never failed, or else the one whose last failure is the oldest.
    const failedAtMs = (member: Endpoint): number => this.#failedAtMs.get(member) ?? 0;
    this.#endpoint = endpoints.reduce((best, member) =>
      failedAtMs(member) < failedAtMs(best) ? member : best,
    );
  }

  forgetToken(): void {
    this.#token = undefined;
  }

  /** Waits for `ms` milliseconds, or until the client is closed. */
  pause(ms: number, keepsAlive: boolean): Promise<unknown> {
    return this.#pauses.once(() => this.#isClosed, ms, keepsAlive);
  }

  close(): void {
    this.#isClosed = true;
    for (const connection of this.#connections.values()) connection.close();
    this.#pauses.check();
  }

  /** Returns the backoff after an attempt. Each endpoint is tried once before the first pause. */
  #pauseMs(attempt: number): number {
    const rounds = Math.floor(attempt / this.#options.endpoints.length);
    return rounds === 0 ? 0 : Math.min(PAUSE_MS * 2 ** (rounds - 1), PAUSE_MS_MAX);
  }

  #connection(): GrpcConnection {
    const known = this.#connections.get(this.#endpoint);
    if (known !== undefined && !known.isClosed) return known;
    const created = new GrpcConnection(this.#endpoint);
    this.#connections.set(this.#endpoint, created);
    if (this.#isClosed) created.close();
    return created;
  }

  #recordFailure(failure: EtcdFailure, { endpoint }: GrpcConnection): void {
    if (failure.needsToken) this.forgetToken();
    else if (failure.isMemberFault) this.avoid(endpoint);
  }

  /** Returns the authentication token, which all calls share until etcd rejects it. */
  #login(): Promise<string | undefined> | undefined {
    const { login } = this.#options;
    if (login === undefined) return undefined;
    if (this.#token !== undefined) return this.#token;
    const token = this.call(AUTHENTICATE, login, { timeoutMs: this.timeoutMs / 2 }).then(
      (response) => response.token,
      (failure: EtcdFailure) => {
        // A cluster without authentication serves every client. etcd's own clients also continue without a
        // token.
        if (failure.message.includes('authentication is not enabled')) return undefined;
        if (this.#token === token) this.#token = undefined;
        throw failure.outcome === 'refused'
          ? failure
          : new EtcdFailure('unsent', failure.message, failure.cause, failure.status);
      },
    );
    this.#token = token;
    return token;
  }

  #finalFailure(
    failure: EtcdFailure,
    isUnknown: boolean,
    { endpoint }: GrpcConnection,
  ): EtcdFailure {
    const outcome = isUnknown ? 'unknown' : failure.outcome;
    const text = failure.message.includes('endpoint=')
      ? failure.message
      : `${failure.message}: endpoint=${endpoint.url}`;
    const needsRemedy = endpoint.isTlsImplied && outcome === 'unsent' && !text.includes(TLS_REMEDY);
    const remedy = needsRemedy ? TLS_REMEDY : '';
    return new EtcdFailure(outcome, text + remedy, failure.cause, failure.status);
  }
}

function asFailure(error: unknown): EtcdFailure {
  if (error instanceof EtcdFailure) return error;
  return new EtcdFailure('unknown', `invalid response: ${error}`, error);
}
