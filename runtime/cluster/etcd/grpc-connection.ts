/**
 * A connection to one member of an etcd cluster, over which it is called by gRPC: a message is a stream of
 * HTTP/2, with five bytes in front of it, and ends with a status.
 *
 * It never keeps the process alive. (A connection of @grpc/grpc-js does for as long as it has a call, and a
 * watch is a call without end.)
 */
import * as http2 from 'node:http2';
import querystring from 'node:querystring';
import { clearTimeout, monotonicMs, setTimeout } from '../../../shared-memory/real-time.ts';
import { EtcdFailure, Status } from './etcd-failure.ts';
import type { Endpoint } from './etcd-options.ts';

/** How much a member may send ahead of what has been read. The default, 64 KiB, is less than a batch. */
const WINDOW_BYTES = 8 * 1024 * 1024;
/** In megabytes. Beyond that, Node resets streams or stands still. The default is less than the batches. */
const MEMORY_MB_MAX = 1000;
const FRAME_HEAD_BYTES = 5;
const SILENCE_MS = 1000;

export interface CallOptions {
  readonly token: string | undefined;
  readonly isHeld: boolean;
  readonly timeoutMs: number;
}

/** Called in order; `ended` once, and nothing after it. */
export interface StreamListener {
  message(bytes: Buffer): void;
  ended(failure: EtcdFailure | undefined): void;
}

export interface GrpcStream {
  readonly endpoint: Endpoint;
  /** The listener hears nothing more. */
  cancel(): void;
}

export class GrpcConnection {
  readonly endpoint: Endpoint;
  readonly #session: http2.ClientHttp2Session;
  readonly #ready: Promise<void>;
  #failure: unknown;
  /** Since when a call has waited and nothing has come. */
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
    // A member that shuts down says so: new calls go elsewhere.
    this.#session.on('goaway', () => this.#session.close());
    this.#ready = new Promise((resolve, reject) => {
      this.#session.once('connect', () => {
        // The event comes late: the session may have been closed by then.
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

  /** One message there, one back. Rejects with an EtcdFailure. */
  call(path: string, request: Buffer, options: CallOptions): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      this.#silentSinceMs ??= monotonicMs();
      let isLate = false;
      let answer: Buffer | undefined;
      let stream: GrpcStream | undefined;
      const timer = setTimeout(() => {
        isLate = true;
        const text = `no answer within ${Math.round(options.timeoutMs)} ms`;
        reject(new EtcdFailure(stream === undefined ? 'unsent' : 'unknown', text));
        stream?.cancel();
        this.#closeIfSilent();
      }, options.timeoutMs);
      if (!options.isHeld) timer.unref();
      const ended = (failure: EtcdFailure | undefined): void => {
        clearTimeout(timer);
        if (failure !== undefined) reject(failure);
        else if (answer !== undefined) resolve(answer);
        else reject(new EtcdFailure('unknown', 'an answer without content'));
      };
      const listener = { message: (bytes: Buffer) => void (answer = bytes), ended };
      this.#ready
        .then(() => {
          // What counts as not sent must not be sent later.
          if (isLate) return;
          stream = this.#send(path, request, options.token, listener, true);
        })
        .catch(ended);
    });
  }

  /** A call that sends one message and receives many. Rejects if it was not sent. */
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
    isLast = false,
  ): GrpcStream {
    const headers = {
      ':method': 'POST',
      ':path': path,
      'content-type': 'application/grpc',
      te: 'trailers',
      // Else a member that has lost its leader keeps a watch open on which nothing comes.
      hasleader: 'true',
      ...(token === undefined ? {} : { token }),
    };
    try {
      const stream = this.#session.request(headers, { endStream: false });
      const head = Buffer.alloc(FRAME_HEAD_BYTES);
      head.writeUInt32BE(request.length, 1);
      stream.write(Buffer.concat([head, request]));
      if (isLast) stream.end();
      const heard = (): void => {
        this.#silentSinceMs = undefined;
      };
      stream.on('response', heard).on('data', heard);
      return { endpoint: this.endpoint, cancel: receive(stream, listener) };
    } catch (error) {
      throw this.#unsent('connection closed', error);
    }
  }

  /** A member that stands still, or a network that drops everything: other calls need not wait for it. */
  #closeIfSilent(): void {
    const sinceMs = this.#silentSinceMs;
    if (sinceMs === undefined || monotonicMs() - sinceMs < SILENCE_MS) return;
    this.close(`no sign of life for ${SILENCE_MS} ms`);
  }

  #unsent(text: string, cause = this.#failure): EtcdFailure {
    return new EtcdFailure('unsent', textOf(text, cause), cause);
  }
}

/** Passes on the messages of a stream, and how it ends. Returns a function that cancels it. */
function receive(stream: http2.ClientHttp2Stream, listener: StreamListener): () => void {
  const headers: Headers = {};
  let parts: Buffer[] = [];
  let length = 0;
  let error: Error | undefined;
  let isCancelled = false;
  for (const event of ['response', 'trailers'])
    stream.on(event, (more) => Object.assign(headers, more));
  stream.on('data', (bytes: Buffer) => {
    parts.push(bytes);
    length += bytes.length;
    while (length >= FRAME_HEAD_BYTES && !isCancelled) {
      if (parts[0].length < FRAME_HEAD_BYTES) parts = [Buffer.concat(parts)];
      const end = FRAME_HEAD_BYTES + parts[0].readUInt32BE(1);
      if (length < end) return;
      const all = parts.length === 1 ? parts[0] : Buffer.concat(parts);
      parts = [all.subarray(end)];
      length -= end;
      listener.message(all.subarray(FRAME_HEAD_BYTES, end));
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
  // Not decodeURIComponent: the text may have a percent sign that means itself.
  if (status !== undefined)
    return EtcdFailure.answered(Number(status), querystring.unescape(`${text}`));
  if (http !== 200)
    return EtcdFailure.answered(Status.UNKNOWN, `an answer that is not gRPC: status=${http}`);
  // A member that shuts down refuses calls that it has not looked at, as does one that wants a certificate.
  const isRefused = resetCode === http2.constants.NGHTTP2_REFUSED_STREAM;
  const outcome = isRefused || isCertificateRefused(error) ? 'unsent' : 'unknown';
  return new EtcdFailure(outcome, textOf('connection lost', error), error);
}

/**
 * With TLS 1.3, the refusal comes after the first request was sent. OpenSSL 3.2 and later call such an alert
 * SSL/TLS_ALERT_…, earlier ones SSLV3_ALERT_… or TLSV13_ALERT_….
 */
function isCertificateRefused(error: unknown): boolean {
  const { code = '' } = (error ?? {}) as { code?: string };
  return /^ERR_SSL_.*ALERT.*(CERTIFICATE|UNKNOWN_CA|HANDSHAKE)/.test(code);
}

function textOf(what: string, cause: unknown): string {
  if (!(cause instanceof Error)) return what;
  // What OpenSSL has to say, without the place in its source.
  const { reason = cause.message } = cause as { reason?: string };
  return `${what}: ${reason}`;
}
