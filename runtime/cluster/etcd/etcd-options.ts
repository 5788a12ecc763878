/** Defines and validates the `etcd` option of open(). Validation does not contact etcd. */
import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createSecureContext } from 'node:tls';
import { checkInteger, checkKeys, invalid } from '../../../common/arguments.ts';
import { throwIfDeno } from '../../../common/other-runtimes.ts';
import { pathOf } from '../../../common/paths.ts';
import { TangoError } from '../../../common/tango-error.ts';

/** The etcd cluster that stores a log, and how to connect to it. See docs/operations/etcd.md. */
export interface EtcdOptions {
  /**
   * The addresses of 1 to 64 members of the cluster, as `host:port` or as URLs. An `https://` URL uses TLS,
   * and so does `host:port` if `ca`, `cert` or `password` is given. If a member fails, another listed member
   * is tried, so list all of them. etcd's non-voting members (learners) may be included.
   */
  readonly endpoints: readonly string[];
  /**
   * The key prefix of the log: 1 to 512 bytes, without a trailing slash. All of the log's keys begin with
   * the prefix and a slash. Each log needs its own prefix, and no other keys may be stored under it.
   */
  readonly prefix: string;
  /**
   * The CA certificates that the members' certificates are verified against, as PEM text, or the path or
   * `file:` URL of a PEM file.
   * @default Node's trusted CA certificates.
   */
  readonly ca?: string | URL | undefined;
  /**
   * The client certificate, in the same forms as `ca`, if the cluster needs one. Requires `key`.
   */
  readonly cert?: string | URL | undefined;
  /** The private key of `cert`, in the same forms as `ca`. */
  readonly key?: string | URL | undefined;
  /**
   * The name of the etcd user, if the cluster requires authentication. The user must have permission to
   * read and write the prefix. Requires `password`.
   */
  readonly user?: string | undefined;
  /** The password of `user`. It is sent without TLS only to an endpoint that starts with `http://`. */
  readonly password?: string | undefined;
  /**
   * How long an operation waits for the cluster before it fails, from 100 to 3,600,000 milliseconds.
   * @default `10000`
   */
  readonly timeoutMs?: number | undefined;
}

/** The certificates and the key as PEM text. */
type TlsPems = Readonly<Partial<Record<'ca' | 'cert' | 'key', string>>>;

export interface Endpoint {
  readonly url: string;
  readonly tls: TlsPems;
  /** Whether only the password has selected TLS. */
  readonly isTlsImplied?: boolean;
}

export interface CheckedEtcdOptions {
  readonly endpoints: readonly Endpoint[];
  readonly prefix: string;
  readonly login: { readonly name: string; readonly password: string } | undefined;
  readonly timeoutMs: number;
}

const KEYS = ['endpoints', 'prefix', 'ca', 'cert', 'key', 'user', 'password', 'timeoutMs'];
const ENDPOINTS_MAX = 64;
const PREFIX_BYTES_MAX = 512;

/** Validates the options, and reads the certificate files. Throws ERR_INVALID_ARGUMENT. */
export function checkEtcdOptions(options: EtcdOptions): CheckedEtcdOptions {
  // etcd considers a process dead once its lease expires (see membership.ts). The threads of a process
  // compare that expiry time with monotonicMs(), so they must all have the same clock.
  throwIfDeno('a log in etcd', 'threads in Deno do not share a monotonic clock');
  checkHasNoPassword(options);
  if (typeof options !== 'object' || options === null) throw invalid('etcd', options, 'an object');
  checkKeys('etcd', options, KEYS);
  const tls = checkTls(options);
  const login = checkLogin(options);
  return {
    endpoints: checkEndpoints(options.endpoints, tls, login !== undefined),
    prefix: checkPrefix(options.prefix),
    login,
    timeoutMs: checkInteger('etcd.timeoutMs', options.timeoutMs ?? 10_000, 100, 3_600_000),
  };
}

/** Call it BEFORE any check whose error shows an address. */
function checkHasNoPassword(addresses: unknown): void {
  if (![addresses].flat().some((text) => typeof text === 'string' && /[@?#]/.test(text))) return;
  const text = 'the addresses in etcd.endpoints must not contain a user, a password or a query';
  throw new TangoError('ERR_INVALID_ARGUMENT', `${text}; pass etcd.user and etcd.password instead`);
}

function checkEndpoints(endpoints: unknown, tls: TlsPems, hasPassword: boolean): Endpoint[] {
  checkHasNoPassword(endpoints);
  const isList = Array.isArray(endpoints) && endpoints.length > 0;
  if (!isList || endpoints.length > ENDPOINTS_MAX) {
    throw invalid('etcd.endpoints', endpoints, `an array of 1 to ${ENDPOINTS_MAX} addresses`);
  }
  return endpoints.map((endpoint: unknown) => checkEndpoint(endpoint, tls, hasPassword));
}

function checkEndpoint(endpoint: unknown, tls: TlsPems, hasPassword: boolean): Endpoint {
  const hasTls = Object.keys(tls).length > 0;
  const invalidEndpoint = (expected: string): TangoError =>
    invalid('etcd.endpoints', endpoint, expected);
  const format = 'addresses of the form host:port, http://host:port or https://host:port';
  if (typeof endpoint !== 'string') throw invalidEndpoint(format);
  const isUrl = /^https?:\/\//i.test(endpoint);
  if (!isUrl && !/:\d+$/.test(endpoint)) throw invalidEndpoint(format);
  const text = isUrl ? endpoint : `${hasTls || hasPassword ? 'https' : 'http'}://${endpoint}`;
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url === undefined || `${url.origin}/` !== url.href) throw invalidEndpoint(format);
  const isSecure = url.protocol === 'https:';
  if (hasTls && !isSecure) throw invalidEndpoint('https:// URLs if ca, cert or key is given');
  return { url: url.origin, tls, isTlsImplied: isSecure && !isUrl && !hasTls };
}

function checkPrefix(prefix: unknown): string {
  const isText = typeof prefix === 'string' && prefix !== '' && !prefix.endsWith('/');
  const bytes = Buffer.from(isText ? prefix : '');
  // A lone surrogate would not survive encoding as UTF-8.
  if (!isText || bytes.length > PREFIX_BYTES_MAX || bytes.toString() !== prefix) {
    const expected = `a string of 1 to ${PREFIX_BYTES_MAX} bytes that does not end in a slash`;
    throw invalid('etcd.prefix', prefix, expected);
  }
  return prefix;
}

function checkLogin({ user, password }: EtcdOptions): CheckedEtcdOptions['login'] {
  if (user === undefined && password === undefined) return undefined;
  if (typeof user !== 'string' || user === '') {
    throw invalid('etcd.user', user, 'a non-empty string if etcd.password is given');
  }
  // invalid() is not used here because it would put the password into the message.
  if (typeof password !== 'string') {
    throw new TangoError(
      'ERR_INVALID_ARGUMENT',
      'etcd.password must be a string if etcd.user is given',
    );
  }
  return { name: user, password };
}

function checkTls({ ca, cert, key }: EtcdOptions): TlsPems {
  if ((cert === undefined) !== (key === undefined)) {
    const [name, other] = cert === undefined ? ['key', 'cert'] : ['cert', 'key'];
    throw new TangoError('ERR_INVALID_ARGUMENT', `etcd.${name} requires etcd.${other}`);
  }
  const given = Object.entries({ ca, cert, key }).filter(([, value]) => value !== undefined);
  const tls: TlsPems = Object.fromEntries(
    given.map(([name, value]) => [name, readPem(name, value)]),
  );
  try {
    // createSecureContext accepts any text as `ca`, so the certificates are parsed first.
    for (const one of [tls.ca, tls.cert]) if (one !== undefined) new X509Certificate(one);
    createSecureContext(tls);
  } catch (cause) {
    const names = Object.keys(tls).map((name) => `etcd.${name}`);
    const text = `a TLS certificate or key is invalid; check ${names.join(', ')}`;
    throw new TangoError('ERR_INVALID_ARGUMENT', text, { cause });
  }
  return tls;
}

/**
 * Returns `value` if it is PEM text, or else the contents of the file that it names. Errors never show the
 * file's contents, and show `value` only if it names a file: otherwise it may be a key in another encoding.
 */
function readPem(name: string, value: unknown): string {
  const what = `etcd.${name} must be PEM text or the path of a PEM file`;
  if (typeof value !== 'string' && !Object(value).href)
    throw new TangoError('ERR_INVALID_ARGUMENT', what);
  if (typeof value === 'string' && value.includes('-----BEGIN ')) return value;
  try {
    const text = readFileSync(pathOf(name, value), 'latin1');
    if (text.includes('-----BEGIN ')) return text;
  } catch (error) {
    // Do not pass the error on as the cause, because its message and its `path` contain the value.
    const { code } = error as NodeJS.ErrnoException;
    const text = `${what}, but it is not PEM text and names no readable file`;
    throw new TangoError('ERR_INVALID_ARGUMENT', `${text}: code=${code}`);
  }
  throw new TangoError('ERR_INVALID_ARGUMENT', `${what}, but the file is not PEM: path=${value}`);
}
