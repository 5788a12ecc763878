/** `tangolog/fastify-session`: sessions that all threads share. */

import type { SessionStore } from '@fastify/session';
import type { GivenMap } from './maps.ts';
import { checkSurplus } from './maps.ts';
import type { SessionStoreOptions } from './options.ts';
import { checkVersion } from './supported-versions.ts';
import { WebSessions } from './web-sessions.ts';

export type { SessionStoreOptions };

type Session = Parameters<SessionStore['set']>[1] & {
  /** Since version 11.2, `regenerate()` retains a session's id in the store, and changes its generation. */
  readonly __fastifySessionMetadata?: { readonly generation?: string };
};

/**
 * Creates the `store` for `@fastify/session`. Each session is stored as JSON under its id until its cookie
 * expires. Unlike the plugin's default store, it calls back asynchronously. See docs/guides/adapters.md.
 *
 * @throws `ERR_INVALID_ARGUMENT` if `map` is not a map or an option is invalid.
 * @throws `ERR_UNSUPPORTED` if the installed version of `@fastify/session` is not supported.
 */
export function store(map: GivenMap<string, string>, options?: SessionStoreOptions): SessionStore {
  checkSurplus('store', ['map', 'options?'], arguments);
  checkVersion('@fastify/session');
  const sessions = new WebSessions<Session>(map, options);
  return {
    get: (id, callback) =>
      sessions.respond(callback, () => sessions.get(id).then((found) => found ?? null)),
    set: (id, session, callback) => sessions.respond(callback, () => sessions.set(id, session)),
    compareAndSet: (id, expected, session, callback) => {
      const check = (stored: Session | undefined): Error | undefined =>
        stored && (stored.__fastifySessionMetadata?.generation ?? id) === expected
          ? undefined
          : Object.assign(new Error('the session has ended or was regenerated'), {
              code: 'ENOENT',
            });
      sessions.respond(callback, () => sessions.replace(id, session, check));
    },
    destroy: (id, callback) => sessions.respond(callback, () => sessions.destroy(id)),
  };
}
