/** What may go wrong with a call, and what it says about the change that was asked for. */
import { TangoError } from '../../../common/tango-error.ts';

export const Status = {
  OK: 0,
  UNKNOWN: 2,
  NOT_FOUND: 5,
  PERMISSION_DENIED: 7,
  UNIMPLEMENTED: 12,
  UNAVAILABLE: 14,
};

/** 'unsent': it never left. 'refused': nothing was changed. 'unknown': it may have been, or still be. */
type Outcome = 'unsent' | 'refused' | 'unknown';

export class EtcdFailure extends Error {
  override readonly name = 'EtcdFailure';
  readonly outcome: Outcome;
  readonly status: number;
  readonly #verdict = verdictOn(this.message);

  constructor(outcome: Outcome, message: string, cause?: unknown, status = Status.UNAVAILABLE) {
    super(message, cause === undefined ? undefined : { cause });
    this.outcome = outcome;
    this.status = status;
  }

  static answered(status: number, message: string): EtcdFailure {
    // A server that does not know the service has not done anything either.
    const isRefused = verdictOn(message) !== undefined || status === Status.UNIMPLEMENTED;
    return new EtcdFailure(isRefused ? 'refused' : 'unknown', message, undefined, status);
  }

  /** Whether another attempt may end better. `hasLogin`: whether this process has a user's name. */
  isPassing(hasLogin: boolean): boolean {
    if (this.outcome !== 'refused') return true;
    const verdict = this.#verdict;
    return verdict === 'elsewhere' || verdict === 'stale' || (verdict === 'login' && hasLogin);
  }

  /** Tokens expire, and are forgotten by a member that starts anew; and users may be enabled at any time. */
  get needsToken(): boolean {
    return this.#verdict === 'login' || this.#verdict === 'stale';
  }

  get isOfMember(): boolean {
    return this.outcome !== 'refused' || this.#verdict === 'elsewhere';
  }

  /** etcd refuses every put until its operator has made room and disarmed the alarm. */
  get isOutOfSpace(): boolean {
    return this.message.includes('database space exceeded');
  }

  /** `--max-request-bytes` or `--max-txn-ops` of etcd allow less at once. */
  get isTooLarge(): boolean {
    return /request is too large|larger than max|too many operations/.test(this.message);
  }

  /** No use in asking this endpoint again: it has another certificate, wants one, or does not speak gRPC. */
  get isHopeless(): boolean {
    const { code = '' } = (this.cause ?? {}) as { code?: string };
    return this.outcome === 'unsent' && HOPELESS.test(code);
  }

  /** For callers of the log: ERR_TIMEOUT if it is unknown whether anything was changed, and only then. */
  toTangoError(): TangoError {
    const { message, outcome, cause = this } = this;
    if (cause instanceof TangoError && outcome !== 'unknown') return cause;
    if (outcome === 'unknown') {
      const text = `etcd has not answered in time; a change may have been made, or still be: ${message}`;
      return new TangoError('ERR_TIMEOUT', text, { cause });
    }
    if (this.isOutOfSpace) {
      const text = 'etcd has reached its quota; compact it, defragment it, then disarm the alarm';
      const why = 'It is compacted by itself unless that needs the role root';
      return new TangoError('ERR_DISK_FULL', `${text}. ${why}: ${message}`, { cause });
    }
    if (this.isTooLarge) {
      const text = 'etcd takes less at once than an entry has: raise its --max-request-bytes';
      return new TangoError('ERR_ENTRY_TOO_LARGE', `${text}: ${message}`, { cause });
    }
    const what = outcome === 'unsent' ? 'etcd cannot be reached' : 'etcd has refused';
    return new TangoError('ERR_CLUSTER', `${what}: ${message}`, { cause });
  }
}

/** Codes of Node for certificates, and for a peer that does not speak HTTP/2. */
const HOPELESS =
  /^(ERR_SSL_|ERR_TLS_|ERR_HTTP2_ERROR|CERT_|UNABLE_TO_|DEPTH_ZERO_|SELF_SIGNED_|HOSTNAME_|INVALID_)/;

/**
 * 'refused': nothing was changed, and the next attempt would end the same way. 'elsewhere': this member has
 * not done it; another one may, or this one later. 'login': the caller has to log in. 'stale': users or their
 * rights were changed meanwhile.
 */
type Verdict = 'refused' | 'elsewhere' | 'login' | 'stale';

const PREFIX = 'etcdserver: ';

/**
 * Every way in which etcd refuses what a log asks, from 3.4 on. The text decides, not the code of gRPC:
 * UNAVAILABLE is the answer of a member that has not looked at the request, and also of one whose leader died
 * after it had taken effect; some refusals come as UNKNOWN; and versions give the same text with different
 * codes.
 */
const TEXTS: Readonly<Record<Verdict, readonly string[]>> = {
  refused: [
    'key is not provided',
    'key not found',
    'too many operations in txn request',
    'duplicate key given in txn request',
    'invalid client api version',
    'mvcc: required revision has been compacted',
    'mvcc: required revision is a future revision',
    // Also the answer to the put that has filled it: the caller has to look whether that was made.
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
  elsewhere: [
    'too many requests',
    'no leader',
    'not leader',
    'not capable',
    'rpc not supported for learner',
  ],
  login: ['user name is empty', 'invalid auth token'],
  stale: ['revision of auth store is old'],
};

const VERDICTS = new Map<string, Verdict>([
  // From the raft library, when there is no leader to take it.
  ['raft proposal dropped', 'elsewhere'],
  ...Object.entries(TEXTS).flatMap(([verdict, texts]) =>
    texts.map((text) => [PREFIX + text, verdict as Verdict] as const),
  ),
]);

/** What follows from the text; undefined: the change may have been made, or still be (timeouts, say). */
function verdictOn(text: string): Verdict | undefined {
  // From the gRPC library, before etcd sees the request. It ends in two sizes.
  if (text.startsWith('grpc: received message larger than max')) return 'refused';
  return VERDICTS.get(text);
}

/** `mayBeMade`: the change may have taken effect before the process's lease ended. */
export function lapsedFailure(mayBeMade: boolean): EtcdFailure {
  const text = 'the other processes have taken this one for dead, since etcd had not heard of it';
  const cause = new TangoError('ERR_SESSION_EXPIRED', text);
  return new EtcdFailure(mayBeMade ? 'unknown' : 'refused', text, cause);
}
