/** A compile-time check that each adapter's types fit its package in CommonJS. This file is never run. */
declare const fastifyLimit: typeof import('@fastify/rate-limit');
declare const fastifySession: typeof import('@fastify/session');
declare const cacheManager: typeof import('cache-manager');
declare const expressLimit: typeof import('express-rate-limit');
declare const expressSession: typeof import('express-session');
declare const fastify: typeof import('fastify');
declare const keyv: typeof import('keyv');
declare const tangolog: typeof import('../../index.ts');
declare const forLevel: typeof import('../abstract-level.ts');
declare const forCacheManager: typeof import('../required/cache-manager.cts');
declare const forExpressLimit: typeof import('../express-rate-limit.ts');
declare const forExpressSession: typeof import('../express-session.ts');
declare const forFastifyLimit: typeof import('../fastify-rate-limit.ts');
declare const forFastifySession: typeof import('../fastify-session.ts');
declare const forKeyv: typeof import('../keyv.ts');

void tangolog.open().then(async (tango) => {
  const secret = '';
  new keyv.Keyv({ store: forKeyv.store(await tango.sortedMap('a')) });
  cacheManager.createCache({
    stores: [forCacheManager.createKeyv(await tango.sortedMap('b'), { namespace: 'a', ttl: 5 })],
  });
  const level: import('../abstract-level.ts').TangoLevel<string, number> = new forLevel.TangoLevel(
    tango.sortedMap('c'),
  );
  await level.put('key', 1);
  expressLimit.rateLimit({ store: forExpressLimit.store(await tango.map('d')) });
  expressSession({ secret, store: forExpressSession.store(await tango.map<string, string>('e')) });
  fastify().register(fastifyLimit, {
    store: forFastifyLimit.store(await tango.map('f', { durability: 'later' })),
  });
  fastify().register(fastifySession, {
    secret,
    store: forFastifySession.store(await tango.map('g', { values: 'log' })),
  });
  // @ts-expect-error: its values are no counts
  forExpressLimit.store(await tango.map<string, string>('h'));
});
