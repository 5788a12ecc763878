/** A node:cluster worker that serves HTTP and runs jobs. Its argument is JSON with the options for open(). */
import express from 'express';
import { type AugmentedRequest, rateLimit } from 'express-rate-limit';
import session from 'express-session';
import { Keyv } from 'keyv';
import { open } from '../../index.ts';
import { store as limitStore } from '../express-rate-limit.ts';
import { store as sessionStore } from '../express-session.ts';
import { store as keyvStore } from '../keyv.ts';
import { HOUR_MS, serve } from './contract.ts';

async function main(): Promise<void> {
  const tango = await open(JSON.parse(process.argv[2]));
  const hits = await tango.map('hits', { durability: 'later' });
  const sessions = sessionStore(await tango.map('sessions'));
  const cache = new Keyv(keyvStore(await tango.sortedMap('cache', { durability: 'later' })));
  const jobs = await tango.jobs<string>('jobs');
  const completions = await tango.map<string, number>('completions');
  const hanging = await tango.map<string, number>('hanging');

  void jobs.work(
    async (job) => {
      // The first attempt of such a job never ends. The test kills the process that runs it.
      if (job.data.startsWith('hang') && !hanging.has(job.data)) {
        await hanging.set(job.data, process.pid);
        await new Promise(() => {});
      }
      await tango.transact(() => {
        completions.setSync(job.data, (completions.get(job.data) ?? 0) + 1);
        job.finishSync();
      });
    },
    { concurrency: 4 },
  );

  const limiter = (prefix: string, limit: number) =>
    rateLimit({ windowMs: HOUR_MS, limit, store: limitStore(hits, { prefix }) });
  const app = express();
  app.post('/limited', limiter('limited:', 25), (_request, response) => void response.end());
  app.use(limiter('visits:', Number.MAX_SAFE_INTEGER));
  app.use(session({ secret: 'secret', resave: false, saveUninitialized: false, store: sessions }));
  // Stores the visit's number in the session and in the cache, and responds with the previous numbers.
  app.post('/visit/:browser/:visit', async (request, response) => {
    const { browser, visit } = request.params;
    const own = request.session as { visit?: number };
    const previous = [own.visit ?? 0, (await cache.get(browser)) ?? 0];
    own.visit = Number(visit);
    await cache.set(browser, Number(visit));
    await jobs.add(`${browser}/${visit}`, { backoffMs: 1 });
    const hit = (request as unknown as AugmentedRequest).rateLimit.used;
    response.json({ hit, previous, pid: process.pid });
  });
  await serve(app);
}

void main();
