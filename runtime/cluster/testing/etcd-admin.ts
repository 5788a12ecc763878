/** Administrative etcd operations for tests: arbitrary keys, compaction, quotas and users. */
import { EtcdClient } from '../etcd/etcd-client.ts';
import { type Method, RANGE_KEYS, TXN } from '../etcd/etcd-messages.ts';
import { checkEtcdOptions, type EtcdOptions } from '../etcd/etcd-options.ts';
import {
  bool,
  bytes,
  type Fields,
  int,
  type MessageGiven,
  message,
  text,
} from '../etcd/protobuf.ts';

function method<Request extends Fields>(path: string, request: Request): Method<Request, Fields> {
  return { path: `/etcdserverpb.${path}`, request, response: {} };
}

/** With `physical`, etcd replies only after the space has been freed. */
const COMPACT = method('KV/Compact', { revision: int(1), physical: bool(2) });
const DEFRAGMENT = method('Maintenance/Defragment', {});
const ENABLE = method('Auth/AuthEnable', {});
const ADD_USER = method('Auth/UserAdd', { name: text(1), password: text(2) });
const SET_PASSWORD = method('Auth/UserChangePassword', { name: text(1), password: text(2) });
const ADD_ROLE = method('Auth/RoleAdd', { name: text(1) });
const GRANT_ROLE = method('Auth/UserGrantRole', { user: text(1), role: text(2) });
const PERMISSION = { type: int(1), key: bytes(2), rangeEnd: bytes(3) };
const GRANT = method('Auth/RoleGrantPermission', {
  name: text(1),
  permission: message(2, PERMISSION),
});
const READ_AND_WRITE = 2;

/** Member ids lose precision as JavaScript numbers, but equal ids still compare equal. */
const STATUS = {
  ...method('Maintenance/Status', {}),
  response: { header: message(1, { member: int(2) }), leader: int(4) },
};

export class EtcdAdmin {
  readonly #client: EtcdClient;
  readonly #url: string;

  constructor(options: Omit<EtcdOptions, 'prefix'>) {
    this.#client = new EtcdClient(checkEtcdOptions({ ...options, prefix: 'unused' }));
    this.#url = options.endpoints[0];
  }

  async put(key: string, value: string): Promise<void> {
    await this.#client.call(TXN, { success: [{ put: { key, value: Buffer.from(value) } }] });
  }

  async value(key: string): Promise<string> {
    const { kvs } = await this.#client.call(RANGE_KEYS, { key });
    return Buffer.from(kvs[0].value).toString();
  }

  /** Returns true if the first endpoint is the leader. */
  async isLeader(): Promise<boolean> {
    const { header, leader } = await this.#client.call(STATUS, {});
    return header!.member === leader;
  }

  /** Returns all keys that start with `prefix`, which must end in a slash. */
  async keys(prefix: string): Promise<string[]> {
    const range = { key: prefix, rangeEnd: `${prefix.slice(0, -1)}0`, keysOnly: true };
    const { responses } = await this.#client.call(TXN, { success: [{ range }] });
    return responses[0].range!.kvs.map(({ key }) => key);
  }

  async delete(key: string): Promise<void> {
    await this.#client.call(TXN, { success: [{ delete: { key } }] });
  }

  async deleteAll(prefix: string): Promise<void> {
    const range = { key: prefix, rangeEnd: `${prefix.slice(0, -1)}0` };
    await this.#client.call(TXN, { success: [{ delete: range }] });
  }

  /** Compacts etcd's entire history. */
  async compact(): Promise<void> {
    const { header } = await this.#client.call(RANGE_KEYS, { key: 'any' });
    const request = { revision: header!.revision, physical: true };
    await this.#client.call(COMPACT, request).catch((failure: Error) => {
      // An earlier attempt succeeded, but its reply came late.
      if (!failure.message.includes('has been compacted')) throw failure;
    });
  }

  /**
   * Recovers a single-member cluster that has reached its quota: compacts, defragments and clears the
   * alarm.
   */
  async freeSpace(): Promise<void> {
    await this.compact();
    await this.#client.call(DEFRAGMENT, {});
    // Use the JSON API, because member ids do not fit in JavaScript numbers.
    const { alarms } = await this.#alarm({ action: 'GET' });
    for (const { memberID } of alarms) {
      await this.#alarm({ action: 'DEACTIVATE', memberID, alarm: 'NOSPACE' });
    }
  }

  /** Enables authentication, and gives `user` access to the keys below `prefix`. */
  async enableUsers(user: string, password: string, prefix: string): Promise<void> {
    await this.#call(ADD_USER, { name: 'root', password });
    await this.#call(GRANT_ROLE, { user: 'root', role: 'root' });
    await this.#call(ADD_USER, { name: user, password });
    await this.#call(ADD_ROLE, { name: user });
    const [key, rangeEnd] = [`${prefix}/`, `${prefix}0`].map((one) => Buffer.from(one));
    const permission = { type: READ_AND_WRITE, key, rangeEnd };
    await this.#call(GRANT, { name: user, permission });
    await this.#call(GRANT_ROLE, { user, role: user });
    await this.#call(ENABLE, {});
  }

  /** Invalidates the user's tokens as if they had expired. etcd does so whenever a password is set. */
  async revokeTokens(user: string, password: string): Promise<void> {
    await this.#client.call(SET_PASSWORD, { name: user, password });
  }

  close(): void {
    this.#client.close();
  }

  async #alarm(request: object): Promise<{ readonly alarms: readonly { memberID: string }[] }> {
    const body = JSON.stringify(request);
    const answer = await fetch(`${this.#url}/v3/maintenance/alarm`, { method: 'POST', body });
    return (await answer.json()) as { alarms: { memberID: string }[] };
  }

  async #call<F extends Fields>(what: Method<F, Fields>, request: MessageGiven<F>): Promise<void> {
    await this.#client.call(what, request).catch((failure: Error) => {
      // An earlier attempt succeeded, but its reply came late. If it enabled authentication, the retry has
      // no user.
      if (!/already exists|user name is empty/.test(failure.message)) throw failure;
    });
  }
}
