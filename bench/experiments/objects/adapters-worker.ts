/** Hands requests to a middleware, without connections and router, whose cost would drown the rest. */
import { IncomingMessage, ServerResponse } from 'node:http';
import { createRequire } from 'node:module';
import type { Socket } from 'node:net';
import { setImmediate } from 'node:timers/promises';
import { parentPort, threadId, workerData } from 'node:worker_threads';
import type { RequestHandler } from 'express';
import { store as limitStore } from '../../../adapters/express-rate-limit.ts';
import { store as sessionStore } from '../../../adapters/express-session.ts';
import { attach } from '../../../index.ts';
import { type RoundClient, serveRounds } from '../../harness/round-threads.ts';

export type Use = 'rate limit' | 'session, read' | 'session, changed';
export type Layer = 'bare' | 'package' | 'adapter';

export interface RequestOrder {
  readonly use: Use;
  readonly layer: Layer;
  readonly requests: number;
}

interface Browser {
  readonly socket: Pick<Socket, 'remoteAddress'>;
  cookie: string;
}

/** Of each thread; each has one request under way. */
const BROWSERS = 16;
const HOUR_MS = 3_600_000;

// They are no dependencies of the installed package.
const require = createRequire(import.meta.url);
const { rateLimit }: typeof import('express-rate-limit') = require('express-rate-limit');
const session: typeof import('express-session') = require('express-session');

async function openClient(): Promise<RoundClient<RequestOrder>> {
  const tango = await attach(workerData);
  const hits = await tango.map('hits');
  const sessions = await tango.map('sessions');
  const middlewareOf = ({ use, layer }: RequestOrder): RequestHandler => {
    if (layer === 'bare') return (_request, _response, next) => next();
    if (use === 'rate limit') {
      const store = layer === 'adapter' ? limitStore(hits) : IDLE_LIMITS;
      return rateLimit({ windowMs: HOUR_MS, limit: 1e9, store, validate: { trustProxy: false } });
    }
    const store = layer === 'adapter' ? sessionStore(sessions) : new IdleSessions();
    const cookie = { maxAge: HOUR_MS };
    return session({ secret: 'secret', resave: false, saveUninitialized: true, cookie, store });
  };
  const sites: Record<string, (requests: number) => Promise<number>> = {};
  return {
    run: (order) =>
      (sites[order.use + order.layer] ??= siteOf(order.use, middlewareOf(order)))(order.requests),
    [Symbol.asyncDispose]: () => tango.close(),
  };
}

/** What is returned makes so many requests. */
function siteOf(use: Use, middleware: RequestHandler): (requests: number) => Promise<number> {
  const browsers = Array.from({ length: BROWSERS }, (_, i) => ({
    socket: { remoteAddress: `127.0.${threadId % 256}.${i}` },
    cookie: '',
  }));
  return async (requests) => {
    let left = requests;
    const browse = async (browser: Browser): Promise<void> => {
      while (left-- > 0) {
        await setImmediate();
        await visit(use, middleware, browser);
      }
    };
    await Promise.all(browsers.map(browse));
    return requests;
  };
}

function visit(use: Use, middleware: RequestHandler, browser: Browser): Promise<void> {
  const request = Object.assign(new IncomingMessage(browser.socket as Socket), {
    url: '/',
    ip: browser.socket.remoteAddress,
    headers: { cookie: browser.cookie },
    session: undefined as { visits?: number } | undefined,
  });
  const response = new ServerResponse(request);
  return new Promise((resolve, reject) => {
    response.end = () => {
      if (!response.headersSent) response.writeHead(response.statusCode);
      browser.cookie ||= String(response.getHeader('set-cookie') ?? '').split(';')[0];
      resolve();
      return response;
    };
    const next = (error?: Error): void => {
      if (error) return reject(error);
      const own = request.session;
      if (own && use === 'session, changed') own.visits = (own.visits ?? 0) + 1;
      response.end();
    };
    Reflect.apply(middleware, undefined, [request, response, next]);
  });
}

const expires = new Date(Date.now() + HOUR_MS);

const IDLE_LIMITS = {
  increment: () => ({ totalHits: 1, resetTime: expires }),
  decrement() {},
  resetKey() {},
};

class IdleSessions extends session.Store {
  get(
    _id: string,
    done: (error: null, found: import('express-session').SessionData) => void,
  ): void {
    done(null, { cookie: { originalMaxAge: HOUR_MS, expires } });
  }
  set(_id: string, _session: unknown, done: () => void): void {
    done();
  }
  override touch(_id: string, _session: unknown, done: () => void): void {
    done();
  }
  destroy(): void {}
}

void serveRounds(parentPort!, openClient);
