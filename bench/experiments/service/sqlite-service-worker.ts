/**
 * A better-sqlite3 version of examples/service.ts. Run it as a process:
 *
 *   node sqlite-service-worker.js DIRECTORY
 *
 * Like the original, it waits for the disk when it writes users, sessions, new jobs and points. It does not
 * wait for the hit counts of the rate limit, or for the writes of the job worker.
 */

import { randomUUID } from 'node:crypto';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { isMainThread, Worker, workerData } from 'node:worker_threads';
import { loadPeer } from '../../stores/peer-packages.ts';
import type { Database, Sqlite } from '../../stores/sqlite.ts';

type Reply = [status: number, body?: unknown];

const POLL_MS = 50;
const TABLES = `
  create table users (name text primary key, score integer, tags text) without rowid;
  create index scores on users (score);
  create table tags (tag text, name text, primary key (tag, name)) without rowid;
  create table sessions (token text primary key, name text, ends integer) without rowid;
  create table mail (id integer primary key, name text, due integer, attempt integer);
  create table inboxes (name text primary key, text text) without rowid`;

function openDatabase(directory: string, name: string, synchronous: 'full' | 'normal'): Database {
  const Connection = loadPeer('better-sqlite3') as Sqlite;
  const pragmas = `pragma journal_mode = wal; pragma synchronous = ${synchronous}`;
  return new Connection(join(directory, name)).exec(pragmas);
}

function createHandler(directory: string): (request: IncomingMessage) => Reply {
  const db = openDatabase(directory, 'main', 'full').exec(TABLES);
  const hit = openDatabase(directory, 'hits', 'normal')
    .exec('create table hits (name text primary key, count integer, ends integer) without rowid')
    .prepare(`insert into hits values (@name, 1, @now + 60000) on conflict do update set
      count = iif(ends > @now, count + 1, 1), ends = iif(ends > @now, ends, excluded.ends) returning count`)
    .pluck();
  const addUser = db.prepare('insert or ignore into users values (?, 0, ?)');
  const addTag = db.prepare('insert or ignore into tags values (?, ?)');
  const addSession = db.prepare('insert into sessions values (?, ?, ?)');
  const addMail = db.prepare('insert into mail values (null, ?, 0, 0)');
  const session = db.prepare('select name from sessions where token = ? and ends > ?').pluck();
  const add = db
    .prepare('update users set score = score + ? where name = ? returning score')
    .pluck();
  const user = db.prepare('select score, tags from users where name = ?').raw();
  const rank = db.prepare('select count(*) + 1 from users where score > ?').pluck();
  const top = db.prepare('select name, score from users order by score desc limit 10').raw();
  const tagged = db.prepare('select name from tags where tag = ? limit 10').pluck();
  const signUp = db.transaction((name: string, tags: string[]): Reply => {
    if (addUser.run(name, JSON.stringify(tags)).changes === 0) return [409];
    const token = randomUUID();
    for (const tag of tags) addTag.run(tag, name);
    addSession.run(token, name, Date.now() + 3_600_000);
    addMail.run(name);
    return [201, token];
  });
  return ({ method, url = '', headers }) => {
    const { pathname, searchParams: query } = new URL(url, 'http://localhost');
    const route = `${method} ${pathname}`;
    if (route === 'POST /users')
      return signUp.immediate(query.get('name') ?? '', query.getAll('tag'));
    const now = Date.now();
    const name = session.get(headers.authorization ?? '', now);
    if (name === undefined) return [401];
    // Use all(), not get(): a statement that is not run to its end lets the write-ahead log grow without
    // bound.
    if (Number(hit.all({ name, now })[0]) > 100) return [429];
    if (route === 'POST /points') return [200, add.all(Number(query.get('add')), name)[0]];
    if (route === 'GET /top') return [200, top.all()];
    if (route === 'GET /tagged') return [200, tagged.all(query.get('tag'))];
    if (route !== 'GET /me') return [404];
    const [score, tags] = user.get<[number, string]>(name);
    return [200, { name, score, tags: JSON.parse(tags), rank: rank.get(score) }];
  };
}

/** Polls for due jobs, leases them for 30 seconds, and completes them in one transaction. */
function welcomeUsers(directory: string): void {
  const db = openDatabase(directory, 'main', 'normal');
  const take = db
    .prepare('update mail set due = ?, attempt = attempt + 1 where due <= ? returning id, name')
    .raw();
  const remove = db.prepare('delete from mail where id = ?');
  const put = db.prepare('insert or replace into inboxes values (?, ?)');
  const finish = db.transaction((jobs: [id: number, name: string][]) => {
    for (const [id, name] of jobs)
      if (remove.run(id).changes > 0) put.run(name, `Welcome, ${name}!`);
  });
  setInterval(() => {
    finish.immediate(take.all(Date.now() + 30_000, Date.now()) as [number, string][]);
  }, POLL_MS);
}

function main(directory: string): void {
  const handle = createHandler(directory);
  new Worker(new URL(import.meta.url), { workerData: directory });
  const server = createServer((request, response) => {
    const [status, body = ''] = handle(request);
    response.statusCode = status;
    response.end(typeof body === 'string' ? body : JSON.stringify(body));
  });
  server.listen(0, '127.0.0.1', () => {
    console.log(`listening on http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  });
}

if (isMainThread) main(process.argv[2]);
else welcomeUsers(workerData as string);
