/**
 * An Express server that responds with the limiter's and the session's counts. It posts its URL when ready.
 * It runs as a thread, or as a process whose argument is JSON with the options of a shared store.
 */
import { parentPort, workerData } from 'node:worker_threads';
import express from 'express';
import { type AugmentedRequest, rateLimit } from 'express-rate-limit';
import session from 'express-session';
import { attach, open } from '../../index.ts';
import { store as limitStore } from '../express-rate-limit.ts';
import { store as sessionStore } from '../express-session.ts';
import { HOUR_MS, serve } from './contract.ts';

async function main(): Promise<void> {
  const { handle, options, limit } = workerData ?? JSON.parse(process.argv[2]);
  const tango = await (handle ? attach(handle) : open(options));
  const hits = limitStore(await tango.map('hits'));
  const sessions = sessionStore(await tango.map('sessions'));
  const app = express();
  app.use(rateLimit({ windowMs: 24 * HOUR_MS, limit, store: hits }));
  app.use(session({ secret: 'secret', resave: false, saveUninitialized: false, store: sessions }));
  app.use((request, response) => {
    const own = request.session as { visits?: number };
    if (request.path === '/count') own.visits = (own.visits ?? 0) + 1;
    response.json({ hit: (request as AugmentedRequest).rateLimit.used, visits: own.visits });
  });
  const { url } = await serve(app);
  if (parentPort) parentPort.postMessage(url);
  else process.once('disconnect', () => process.exit()).send!(url);
}

void main();
