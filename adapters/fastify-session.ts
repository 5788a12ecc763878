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
  __fastifySessionMetadata?: { readonly generation?: string } | undefined;
};

/**
 * Creates the `store` for `@fastify/session`. Each session is stored as JSON under its id until its cookie
 * expires. Unlike the plugin's default store, it calls back asynchronously. See docs/guides/adapters.md.
 *
 * @throws `ERR_INVALID_ARGUMENT` if `map` is not a map, an option is invalid, or the keys overlap another
 *   store's.
 * @throws `ERR_UNSUPPORTED` if the installed version of `@fastify/session` is not supported.
 */
export function store(map: GivenMap<string, string>, options?: SessionStoreOptions): SessionStore {
  checkSurplus('store', ['map', 'options?'], arguments);
  const hasCompareAndSet = /^11\.(?![01]\.)/.test(checkVersion('@fastify/session') ?? '');
  const sessions = new WebSessions<Session>(map, options);
  return {
    get: (id, callback) =>
      sessions.respond(callback, () =>
        sessions
          .get(id)
          .then((found) => (found && !hasCompareAndSet ? marked(found) : found) ?? null),
      ),
    set: (id, session: Session, callback) =>
      sessions.respond(callback, () => {
        if (!('sessionId' in session)) return sessions.set(id, session);
        if (wasLoaded(session)) sessions.markStored(id, session);
        return sessions.setOfRequest(id, session);
      }),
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

/**
 * Before version 11.2, the plugin saves every session with `set`. It copies the properties of a loaded
 * session to the request's session, so a property with the value undefined, which JSON omits, marks both.
 */
function marked(loaded: Session): Session {
  loaded.__fastifySessionMetadata ??= undefined;
  return loaded;
}

function wasLoaded(session: Session): boolean {
  return '__fastifySessionMetadata' in session && session.__fastifySessionMetadata === undefined;
}
