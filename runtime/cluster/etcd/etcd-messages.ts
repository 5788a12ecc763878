/** The subset of etcd's v3 gRPC API that a log uses: methods, messages and field numbers. */
import {
  bool,
  bytes,
  type Fields,
  int,
  type MessageGiven,
  message,
  messages,
  text,
} from './protobuf.ts';

const HEADER = { revision: int(3) };

export const KEY_VALUE = {
  key: text(1),
  createRevision: int(2),
  modRevision: int(3),
  /** The number of puts since the key was created, including the put that created it. */
  version: int(4),
  value: bytes(5),
  lease: int(6),
};

const RANGE = {
  key: text(1),
  rangeEnd: text(2),
  limit: int(3),
  keysOnly: bool(8),
};
const RANGE_RESPONSE = { header: message(1, HEADER), kvs: messages(2, KEY_VALUE), more: bool(3) };
const PUT = { key: text(1), value: bytes(2), lease: int(3) };
const DELETE = { key: text(1), rangeEnd: text(2) };

/** The values of a comparison's `target`, which selects the field that is compared. */
export const Target = { VERSION: 0, CREATE: 1, MOD: 2 } as const;
/** The `result` field is omitted, so every comparison tests for equality. */
const COMPARE = {
  target: int(2),
  key: text(3),
  version: int(4),
  createRevision: int(5),
  modRevision: int(6),
  rangeEnd: text(64),
};

export type Comparison = MessageGiven<typeof COMPARE>;

const OPERATION = { range: message(1, RANGE), put: message(2, PUT), delete: message(3, DELETE) };
const TRANSACTION = {
  compare: messages(1, COMPARE),
  success: messages(2, OPERATION),
  failure: messages(3, OPERATION),
};
const TRANSACTION_RESPONSE = {
  header: message(1, HEADER),
  succeeded: bool(2),
  responses: messages(3, { range: message(1, RANGE_RESPONSE) }),
};

const WATCH = {
  create: message(1, {
    key: text(1),
    rangeEnd: text(2),
    startRevision: int(3),
    fragment: bool(8),
  }),
};
export const EventType = { PUT: 0, DELETE: 1 } as const;
const WATCH_RESPONSE = {
  canceled: bool(4),
  cancelReason: text(6),
  events: messages(11, { type: int(1), kv: message(2, KEY_VALUE) }),
};

const LEASE = { id: int(1) };

export interface Method<Request extends Fields, Response extends Fields> {
  readonly path: string;
  readonly request: Request;
  readonly response: Response;
}

function method<Request extends Fields, Response extends Fields>(
  path: string,
  request: Request,
  response: Response,
): Method<Request, Response> {
  return { path: `/etcdserverpb.${path}`, request, response };
}

export const RANGE_KEYS = method('KV/Range', RANGE, RANGE_RESPONSE);
export const TXN = method('KV/Txn', TRANSACTION, TRANSACTION_RESPONSE);
export const COMPACT = method('KV/Compact', { revision: int(1) }, {});
export const WATCH_KEYS = method('Watch/Watch', WATCH, WATCH_RESPONSE);
export const LEASE_GRANT = method('Lease/LeaseGrant', { ttl: int(1), id: int(2) }, { ttl: int(3) });
export const LEASE_KEEP_ALIVE = method('Lease/LeaseKeepAlive', LEASE, { ttl: int(3) });
export const LEASE_REVOKE = method('Lease/LeaseRevoke', LEASE, {});
export const AUTHENTICATE = method(
  'Auth/Authenticate',
  { name: text(1), password: text(2) },
  { token: text(2) },
);
export const STATUS = method('Maintenance/Status', {}, { version: text(2) });
