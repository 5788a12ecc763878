/** `tangolog/fastify-session`: sessions that every thread knows. */
import type { SessionStore } from '@fastify/session';
import { callBack } from './call-back.ts';
import type { GivenMap } from './maps.ts';
import type { SessionStoreOptions } from './options.ts';
import { WebSessions } from './web-sessions.ts';

export type { SessionStoreOptions };

type Session = Parameters<SessionStore['set']>[1];

/** The `store` of the plugin. Throws ERR_INVALID_ARGUMENT for what is not a map, and for bad options. */
export function store(map: GivenMap<string, string>, options?: SessionStoreOptions): SessionStore {
  const sessions = new WebSessions<Session>(map, options);
  return {
    get: (id, callback) => callBack(callback, async () => (await sessions.get(id)) ?? null),
    set: (id, session, callback) => callBack(callback, () => sessions.set(id, session)),
    destroy: (id, callback) => callBack(callback, () => sessions.destroy(id)),
  };
}
