/** What `etcd` of `open` accepts, with defaults and checks. Nothing is sent before all of it is right. */
import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createSecureContext } from 'node:tls';
import { checkInteger, checkKeys, invalid } from '../../../common/arguments.ts';
import { refuseDeno } from '../../../common/other-runtimes.ts';
import { TangoError } from '../../../common/tango-error.ts';

export interface EtcdOptions {
  /** Members of the cluster, 1 … 64, as `host:port` or as URLs; `https://` means TLS. */
  readonly endpoints: readonly string[];
  /** All keys of the log begin with it and a slash. One log per prefix, and nothing else under it. */
  readonly prefix: string;
  /** Certificates of the members' authorities, as PEM or the path of a file. Default: those of Node. */
  readonly ca?: string | undefined;
  /** This process's certificate and its key, as PEM or the paths of files, if the cluster wants one. */
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
  readonly user?: string | undefined;
  readonly password?: string | undefined;
  /** An operation that the cluster has not answered by then fails; 100 … 3,600,000; default 10,000. */
  readonly timeoutMs?: number | undefined;
}

type TlsFiles = Readonly<Partial<Record<'ca' | 'cert' | 'key', string>>>;

export interface Endpoint {
  readonly url: string;
  readonly tls: TlsFiles;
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

/** Throws ERR_INVALID_ARGUMENT with the option's name, its value and what is allowed. */
export function checkEtcdOptions(options: EtcdOptions): CheckedEtcdOptions {
  // The gateway tells the other threads by monotonicMs() until when the lease holds.
  refuseDeno('a log in etcd', 'the threads of Deno have no common clock');
  if (typeof options !== 'object' || options === null) throw invalid('etcd', options, 'an object');
  checkKeys('etcd', options, KEYS);
  const tls = checkTls(options);
  return {
    endpoints: checkEndpoints(options.endpoints, tls),
    prefix: checkPrefix(options.prefix),
    login: checkLogin(options),
    timeoutMs: checkInteger('etcd.timeoutMs', options.timeoutMs ?? 10_000, 100, 3_600_000),
  };
}

function checkEndpoints(endpoints: unknown, tls: TlsFiles): Endpoint[] {
  const isList = Array.isArray(endpoints) && endpoints.length > 0;
  if (!isList || endpoints.length > ENDPOINTS_MAX) {
    throw invalid('etcd.endpoints', endpoints, `an array of 1 to ${ENDPOINTS_MAX} addresses`);
  }
  return endpoints.map((endpoint: unknown) => checkEndpoint(endpoint, tls));
}

function checkEndpoint(endpoint: unknown, tls: TlsFiles): Endpoint {
  const hasTls = Object.keys(tls).length > 0;
  const refuse = (expected: string): TangoError => invalid('etcd.endpoints', endpoint, expected);
  const format = 'host:port, http://host:port or https://host:port each';
  if (typeof endpoint !== 'string') throw refuse(format);
  const isUrl = /^https?:\/\//i.test(endpoint);
  if (!isUrl && !/:\d+$/.test(endpoint)) throw refuse(format);
  const text = isUrl ? endpoint : `${hasTls ? 'https' : 'http'}://${endpoint}`;
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url === undefined || `${url.origin}/` !== url.href) throw refuse(format);
  const isSecure = url.protocol === 'https:';
  if (hasTls && !isSecure) throw refuse('https:// where ca, cert or key is given');
  return { url: url.origin, tls: isSecure ? tls : {} };
}

function checkPrefix(prefix: unknown): string {
  const isText = typeof prefix === 'string' && prefix !== '' && !prefix.endsWith('/');
  const bytes = Buffer.from(isText ? prefix : '');
  // Half of a character is not kept as it is.
  if (!isText || bytes.length > PREFIX_BYTES_MAX || bytes.toString() !== prefix) {
    const expected = `a string of 1 to ${PREFIX_BYTES_MAX} bytes that does not end in a slash`;
    throw invalid('etcd.prefix', prefix, expected);
  }
  return prefix;
}

function checkLogin({ user, password }: EtcdOptions): CheckedEtcdOptions['login'] {
  if (user === undefined && password === undefined) return undefined;
  if (typeof user !== 'string' || user === '') {
    throw invalid('etcd.user', user, 'a string that is not empty, with etcd.password');
  }
  // The message does not show the value.
  if (typeof password !== 'string') {
    throw new TangoError('ERR_INVALID_ARGUMENT', 'etcd.password must be a string, with etcd.user');
  }
  return { name: user, password };
}

function checkTls({ ca, cert, key }: EtcdOptions): TlsFiles {
  if ((cert === undefined) !== (key === undefined)) {
    const [name, other] = cert === undefined ? ['key', 'cert'] : ['cert', 'key'];
    throw new TangoError('ERR_INVALID_ARGUMENT', `etcd.${name} goes with etcd.${other}`);
  }
  const given = Object.entries({ ca, cert, key }).filter(([, value]) => value !== undefined);
  const tls: TlsFiles = Object.fromEntries(given.map(([name, value]) => [name, pem(name, value)]));
  try {
    // createSecureContext accepts any text as `ca`, so the certificates are parsed first.
    for (const one of [tls.ca, tls.cert]) if (one !== undefined) new X509Certificate(one);
    createSecureContext(tls);
  } catch (cause) {
    const names = Object.keys(tls).join(', ');
    const text = `etcd has certificates or keys that cannot be used: options=${names}`;
    throw new TangoError('ERR_INVALID_ARGUMENT', text, { cause });
  }
  return tls;
}

/** Keys are never shown. */
function pem(name: string, value: unknown): string {
  const what = `etcd.${name} must be PEM or the path of a file with it`;
  if (typeof value !== 'string') throw new TangoError('ERR_INVALID_ARGUMENT', what);
  if (value.includes('-----BEGIN ')) return value;
  try {
    const text = readFileSync(value, 'latin1');
    if (text.includes('-----BEGIN ')) return text;
  } catch (cause) {
    throw new TangoError('ERR_INVALID_ARGUMENT', `${what}: ${(cause as Error).message}`, { cause });
  }
  throw new TangoError('ERR_INVALID_ARGUMENT', `${what}: path=${value}`);
}
