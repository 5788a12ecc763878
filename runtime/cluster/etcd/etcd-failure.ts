/** Classifies the failures of calls to etcd: whether to retry, and whether the change may have been made. */
import { TangoError } from '../../../common/tango-error.ts';

/** The gRPC status codes that this client uses. */
export const Status = {
  OK: 0,
  UNKNOWN: 2,
  NOT_FOUND: 5,
  PERMISSION_DENIED: 7,
  UNIMPLEMENTED: 12,
  UNAVAILABLE: 14,
};

/**
 * What became of a failed request:
 *
 * - 'unsent': it was never sent.
 * - 'refused': etcd rejected it, and changed nothing. The exception is the put that fills etcd's quota,
 *   which takes effect although it is rejected (see isOutOfSpace).
 * - 'unknown': it may have taken effect, or may still take effect.
 */
type Outcome = 'unsent' | 'refused' | 'unknown';

export class EtcdFailure extends Error {
  override readonly name = 'EtcdFailure';
  readonly outcome: Outcome;
  readonly status: number;
  readonly #rejection = rejectionOf(this.message);

  constructor(outcome: Outcome, message: string, cause?: unknown, status = Status.UNAVAILABLE) {
    super(message, cause === undefined ? undefined : { cause });
    this.outcome = outcome;
    this.status = status;
  }

  static fromStatus(status: number, message: string): EtcdFailure {
    // A server that does not implement the service has not changed anything either.
    const isRejected = rejectionOf(message) !== undefined || status === Status.UNIMPLEMENTED;
    return new EtcdFailure(isRejected ? 'refused' : 'unknown', message, undefined, status);
  }

  /**
   * Returns whether a retry may succeed.
   *
   * @param hasLogin Whether this process has credentials.
   */
  isRetryable(hasLogin: boolean): boolean {
    if (this.outcome !== 'refused') return true;
    const rejection = this.#rejection;
    return (
      rejection === 'transient' || rejection === 'staleAuth' || (rejection === 'login' && hasLogin)
    );
  }

  /**
   * Whether the client has to authenticate again. Tokens expire, a member forgets them when it restarts,
   * and authentication can be enabled at any time.
   */
  get needsToken(): boolean {
    return this.#rejection === 'login' || this.#rejection === 'staleAuth';
  }

  /** Whether another member may succeed, so that the client should switch endpoints. */
  get isMemberFault(): boolean {
    return this.outcome !== 'refused' || this.#rejection === 'transient';
  }

  /**
   * Whether etcd has reached its quota. It rejects puts until an operator frees space and disarms the
   * alarm.
   */
  get isOutOfSpace(): boolean {
    return this.message.includes('database space exceeded');
  }

  /** Whether the request exceeds etcd's `--max-request-bytes` or `--max-txn-ops`. */
  get isTooLarge(): boolean {
    return /request is too large|larger than max|too many operations/.test(this.message);
  }

  /**
   * Whether retrying this endpoint is pointless: its certificate is not trusted, it rejects the client's
   * certificate, or it does not speak gRPC.
   */
  get isEndpointUnusable(): boolean {
    const { code = '' } = (this.cause ?? {}) as { code?: string };
    return this.outcome === 'unsent' && UNUSABLE_ENDPOINT_CODES.test(code);
  }

  /**
   * Converts the failure to a public error. The code is ERR_TIMEOUT if and only if the outcome is unknown.
   */
  toTangoError(): TangoError {
    const { message, outcome, cause = this } = this;
    if (cause instanceof TangoError && outcome !== 'unknown') return cause;
    if (cause instanceof TangoError && cause.code === 'ERR_SESSION_EXPIRED') {
      const text = 'the change may have been made before the lease expired';
      return new TangoError('ERR_TIMEOUT', `${message}; ${text}`, { cause, outcome: 'unknown' });
    }
    if (outcome === 'unknown') {
      const text =
        'etcd did not respond in time; the change may have been made, or may still be made';
      return new TangoError('ERR_TIMEOUT', `${text}: ${message}`, { cause, outcome });
    }
    if (this.isOutOfSpace) {
      const text = 'etcd has reached its quota; compact it, defragment it, then disarm the alarm';
      const reason =
        'tangolog compacts etcd automatically, but etcd.user may need the root role for that, and entries ' +
        'from log.append stay until tango.forget()';
      return new TangoError('ERR_DISK_FULL', `${text}. ${reason}: ${message}`, { cause });
    }
    if (this.isTooLarge) {
      const text =
        'the entry exceeds the request size limit of etcd; raise its --max-request-bytes';
      return new TangoError('ERR_ENTRY_TOO_LARGE', `${text}: ${message}`, { cause });
    }
    const what = outcome === 'unsent' ? 'etcd cannot be reached' : 'etcd rejected the request';
    return new TangoError('ERR_CLUSTER', `${what}: ${message}`, { cause });
  }
}

/** Node's error codes for certificate problems, and for a peer that does not speak HTTP/2. */
const UNUSABLE_ENDPOINT_CODES =
  /^(ERR_SSL_|ERR_TLS_|ERR_HTTP2_ERROR|CERT_|UNABLE_TO_|DEPTH_ZERO_|SELF_SIGNED_|HOSTNAME_|INVALID_)/;

/**
 * Why etcd rejected a request. Nothing was changed, except by the put that fills the quota.
 *
 * - 'permanent': a retry would fail in the same way.
 * - 'transient': another member may accept the request, or this member may accept it later.
 * - 'login': the client has to authenticate.
 * - 'staleAuth': users or permissions changed while the request was in progress.
 */
type Rejection = 'permanent' | 'transient' | 'login' | 'staleAuth';

const MESSAGE_PREFIX = 'etcdserver: ';

/**
 * All messages with which etcd 3.4 and later rejects the requests of a log. Failures are classified by
 * message because the gRPC status is ambiguous. UNAVAILABLE comes both from a member that has not processed
 * the request and from a member whose leader died after the request took effect. Some rejections have the
 * status UNKNOWN, and versions of etcd use different statuses for the same message.
 */
const REJECTION_MESSAGES: Readonly<Record<Rejection, readonly string[]>> = {
  permanent: [
    'key is not provided',
    'key not found',
    'too many operations in txn request',
    'duplicate key given in txn request',
    'invalid client api version',
    'mvcc: required revision has been compacted',
    'mvcc: required revision is a future revision',
    // etcd also returns this for the put that filled its quota, so the caller must check whether the put
    // took effect.
    'mvcc: database space exceeded',
    'requested lease not found',
    'lease already exists',
    'too large lease TTL',
    'cluster ID mismatch',
    'request is too large',
    'user name not found',
    'authentication failed, invalid user ID or password',
    'permission denied',
    'authentication is not enabled',
    'invalid auth management',
    'unhealthy cluster',
    'corrupt cluster',
  ],
  transient: [
    'too many requests',
    'no leader',
    'not leader',
    'not capable',
    'rpc not supported for learner',
  ],
  login: ['user name is empty', 'invalid auth token'],
  staleAuth: ['revision of auth store is old'],
};

const REJECTIONS = new Map<string, Rejection>([
  // From the Raft library, when there is no leader to accept the proposal.
  ['raft proposal dropped', 'transient'],
  ...Object.entries(REJECTION_MESSAGES).flatMap(([rejection, texts]) =>
    texts.map((text) => [MESSAGE_PREFIX + text, rejection as Rejection] as const),
  ),
]);

/**
 * Classifies an error message. Returns undefined if the change may have been made or may still be made, as
 * after a timeout.
 */
function rejectionOf(text: string): Rejection | undefined {
  // From the gRPC library, before etcd sees the request. The message ends with two sizes that vary.
  if (text.startsWith('grpc: received message larger than max')) return 'permanent';
  return REJECTIONS.get(text);
}

/**
 * Returns the failure for a change that was in flight when the process's lease expired.
 *
 * @param mayBeMade Whether the change may have taken effect before the lease expired.
 */
export function leaseExpiredFailure(mayBeMade: boolean): EtcdFailure {
  const text =
    'the lease of this process in etcd expired, and the other processes consider it dead';
  const cause = new TangoError('ERR_SESSION_EXPIRED', text);
  return new EtcdFailure(mayBeMade ? 'unknown' : 'refused', text, cause);
}
