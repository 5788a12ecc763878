/**
 * A minimal gRPC connection to one member of an etcd cluster. Each call is an HTTP/2 stream that carries
 * messages with a five-byte prefix, and ends with a status.
 *
 * Neither the connection nor a watch keeps the process alive. Only a pending unary call with `keepsAlive`
 * does. The package @grpc/grpc-js is not used because it keeps the process alive while any call is open,
 * and a watch is a call that never ends.
 */
import * as http2 from 'node:http2';
import querystring from 'node:querystring';
import { isError } from '../../../common/sandbox.ts';
import { clearTimeout, monotonicMs, setTimeout } from '../../../shared-memory/real-time.ts';
import { EtcdFailure, Status } from './etcd-failure.ts';
import type { Endpoint } from './etcd-options.ts';

/** The HTTP/2 flow-control window. The default of 64 KiB is smaller than a batch. */
const WINDOW_BYTES = 8 * 1024 * 1024;
/**
 * The memory limit of the HTTP/2 session, in megabytes. Above the limit, Node resets streams or stalls. The
 * default is too small for the batches in flight.
 */
const MEMORY_MB_MAX = 1000;
const FRAME_HEADER_BYTES = 5;
/** When a call times out, the connection is closed if it has received nothing for this long. */
const SILENCE_MS = 1000;

export interface CallOptions {
  readonly token: string | undefined;
  readonly keepsAlive: boolean;
  readonly timeoutMs: number;
}

/**
 * Receives the messages of a call, in order. Unless the call is cancelled, `ended` is called exactly once,
 * and last.
 */
export interface StreamListener {
  message(bytes: Buffer): void;
  ended(failure: EtcdFailure | undefined): void;
}

export interface GrpcStream {
  readonly endpoint: Endpoint;
  /** Cancels the call. The listener is not called again. */
  cancel(): void;
}

export class GrpcConnection {
  readonly endpoint: Endpoint;
  readonly #session: http2.ClientHttp2Session;
  readonly #ready: Promise<void>;
  #failure: unknown;
  /**
   * Since when the connection has been waiting for data. A call sets it unless it is already set, and any
   * received data clears it.
   */
  #silentSinceMs: number | undefined;

  constructor(endpoint: Endpoint) {
    this.endpoint = endpoint;
    this.#session = http2.connect(endpoint.url, {
      ...endpoint.tls,
      maxSessionMemory: MEMORY_MB_MAX,
      settings: { initialWindowSize: WINDOW_BYTES, enablePush: false },
    });
    this.#session.unref();
    this.#session.on('error', (error) => {
      this.#failure ??= error;
    });
    // A member sends GOAWAY when it shuts down. Closing the session sends new calls to another connection.
    this.#session.on('goaway', () => this.#session.close());
    this.#ready = new Promise((resolve, reject) => {
      this.#session.once('connect', () => {
        // The event is emitted asynchronously, so the session may already be closed.
        if (!this.isClosed) this.#session.setLocalWindowSize(WINDOW_BYTES);
        resolve();
      });
      this.#session.once('close', () => reject(this.#unsent('connection failed')));
    });
    this.#ready.catch(() => {});
  }

  get isClosed(): boolean {
    return this.#session.closed || this.#session.destroyed;
  }

  /** Makes a unary call. Rejects with an EtcdFailure. */
  call(path: string, request: Buffer, options: CallOptions): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      this.#silentSinceMs ??= monotonicMs();
      let hasTimedOut = false;
      let response: Buffer | undefined;
      let stream: GrpcStream | undefined;
      const timer = setTimeout(() => {
        hasTimedOut = true;
        const text = `no response within ${Math.round(options.timeoutMs)} ms`;
        reject(new EtcdFailure(stream === undefined ? 'unsent' : 'unknown', text));
        stream?.cancel();
        this.#closeIfSilent();
      }, options.timeoutMs);
      if (!options.keepsAlive) timer.unref();
      const ended = (failure: EtcdFailure | undefined): void => {
        clearTimeout(timer);
        if (failure !== undefined) reject(failure);
        else if (response !== undefined) resolve(response);
        else reject(new EtcdFailure('unknown', 'empty response'));
      };
      const listener = { message: (bytes: Buffer) => void (response = bytes), ended };
      this.#ready
        .then(() => {
          // The call has already been reported as unsent, so it must not be sent now.
          if (hasTimedOut) return;
          stream = this.#send(path, request, options.token, listener, true);
        })
        .catch(ended);
    });
  }

  /** Starts a server-streaming call. Rejects if the request was not sent. */
  async open(
    path: string,
    request: Buffer,
    token: string | undefined,
    listener: StreamListener,
  ): Promise<GrpcStream> {
    await this.#ready;
    return this.#send(path, request, token, listener);
  }

  close(reason = 'connection closed'): void {
    this.#failure ??= new Error(reason);
    this.#session.destroy();
  }

  #send(
    path: string,
    request: Buffer,
    token: string | undefined,
    listener: StreamListener,
    isUnary = false,
  ): GrpcStream {
    const headers = {
      ':method': 'POST',
      ':path': path,
      'content-type': 'application/grpc',
      te: 'trailers',
      // Without this header, a member that has lost its leader keeps a watch open but sends nothing.
      hasleader: 'true',
      ...(token === undefined ? {} : { token }),
    };
    try {
      const stream = this.#session.request(headers, { endStream: false });
      const head = Buffer.alloc(FRAME_HEADER_BYTES);
      head.writeUInt32BE(request.length, 1);
      stream.write(Buffer.concat([head, request]));
      if (isUnary) stream.end();
      const onData = (): void => {
        this.#silentSinceMs = undefined;
      };
      stream.on('response', onData).on('data', onData);
      return { endpoint: this.endpoint, cancel: receive(stream, listener) };
    } catch (error) {
      throw this.#unsent('connection closed', error);
    }
  }

  /**
   * Closes the connection if the member has stalled or the network drops all packets, so that other calls
   * fail early.
   */
  #closeIfSilent(): void {
    const sinceMs = this.#silentSinceMs;
    if (sinceMs === undefined || monotonicMs() - sinceMs < SILENCE_MS) return;
    this.close(`no data received for ${SILENCE_MS} ms`);
  }

  #unsent(text: string, cause = this.#failure): EtcdFailure {
    return new EtcdFailure('unsent', textOf(text, cause), cause);
  }
}

/**
 * Passes the stream's messages and final status to the listener. Returns a function that cancels the
 * stream.
 */
function receive(stream: http2.ClientHttp2Stream, listener: StreamListener): () => void {
  const headers: Headers = {};
  let parts: Buffer[] = [];
  let length = 0;
  let error: Error | undefined;
  let isCancelled = false;
  for (const event of ['response', 'trailers'])
    stream.on(event, (received) => Object.assign(headers, received));
  stream.on('data', (bytes: Buffer) => {
    parts.push(bytes);
    length += bytes.length;
    while (length >= FRAME_HEADER_BYTES && !isCancelled) {
      if (parts[0].length < FRAME_HEADER_BYTES) parts = [Buffer.concat(parts)];
      const end = FRAME_HEADER_BYTES + parts[0].readUInt32BE(1);
      if (length < end) return;
      const all = parts.length === 1 ? parts[0] : Buffer.concat(parts);
      parts = [all.subarray(end)];
      length -= end;
      listener.message(all.subarray(FRAME_HEADER_BYTES, end));
    }
  });
  stream.on('error', (cause) => {
    error = cause;
  });
  stream.on('close', () => {
    if (!isCancelled) listener.ended(failureOf(headers, stream.rstCode, error));
  });
  return () => {
    isCancelled = true;
    stream.close(http2.constants.NGHTTP2_CANCEL);
  };
}

type Headers = http2.IncomingHttpHeaders & http2.IncomingHttpStatusHeader;

function failureOf(headers: Headers, resetCode: number, error?: Error): EtcdFailure | undefined {
  const { ':status': http = 200, 'grpc-status': status, 'grpc-message': text = '' } = headers;
  if (Number(status) === Status.OK) return undefined;
  // decodeURIComponent() would throw if the text contained a literal percent sign.
  if (status !== undefined)
    return EtcdFailure.fromStatus(Number(status), querystring.unescape(`${text}`));
  if (http !== 200)
    return EtcdFailure.fromStatus(Status.UNKNOWN, `the response is not gRPC: status=${http}`);
  // The request was not processed if the member is shutting down, or has rejected the client's certificate.
  const isRefused = resetCode === http2.constants.NGHTTP2_REFUSED_STREAM;
  const outcome = isRefused || isCertificateRejected(error) ? 'unsent' : 'unknown';
  return new EtcdFailure(outcome, textOf('connection lost', error), error);
}

/**
 * Returns whether the member rejected the client's certificate. With TLS 1.3 the alert arrives after the
 * first request has been sent. OpenSSL 3.2 and later name it SSL/TLS_ALERT_…, and earlier versions name it
 * SSLV3_ALERT_… or TLSV13_ALERT_….
 */
function isCertificateRejected(error: unknown): boolean {
  const { code = '' } = (error ?? {}) as { code?: string };
  return /^ERR_SSL_.*ALERT.*(CERTIFICATE|UNKNOWN_CA|HANDSHAKE)/.test(code);
}

function textOf(what: string, cause: unknown): string {
  if (!isError(cause)) return what;
  // For an OpenSSL error, `reason` is the message without the source location.
  const { reason = cause.message } = cause as { reason?: string };
  return `${what}: ${reason}`;
}
