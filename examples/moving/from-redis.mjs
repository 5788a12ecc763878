/**
 * Exports the keys and BullMQ queues of Redis: `node from-redis.mjs URL [QUEUE…] > data.jsonl`.
 * See docs/guides/moving-redis.md.
 */
import { isUtf8 } from 'node:buffer';
import { inspect } from 'node:util';
import { Redis } from 'ioredis';
import { copyQueue } from './from-bullmq.mjs';
import { end, leaveOut, write } from './lines.mjs';

const [url, ...names] = process.argv.slice(2);
const redis = new Redis(url);
const decode = (bytes) => (bytes && isUtf8(bytes) ? bytes.toString() : bytes);
const query = async (...command) => (await redis.callBuffer(...command)).flat().map(decode);
const hasFieldDeadlines = (await redis.command('INFO', 'HPEXPIRETIME'))[0] !== null;
const readers = {
  string: async (key) => decode(await redis.getBuffer(key)),
  list: (key) => query('LRANGE', key, 0, -1),
  set: async (key) => new Set(await query('SMEMBERS', key)),
  async hash(key) {
    const fields = [];
    for (const name of await query('HKEYS', key)) {
      fields.push([name, decode(await redis.hgetBuffer(key, name))]);
      const [deadline] = hasFieldDeadlines
        ? await redis.call('HPEXPIRETIME', key, 'FIELDS', 1, name)
        : [-1];
      if (deadline !== -1)
        leaveOut(`the deadline of the field ${inspect(name)} of ${inspect(key)}`);
    }
    return fields.some(([name]) => Buffer.isBuffer(name))
      ? new Map(fields)
      : Object.fromEntries(fields);
  },
  async zset(key) {
    const flat = await query('ZRANGE', key, 0, -1, 'WITHSCORES');
    const scores = new Map();
    for (let i = 0; i < flat.length; i += 2)
      scores.set(flat[i], Number(flat[i + 1].replace('inf', 'Infinity')));
    return scores;
  },
};

const info = await redis.info();
if (/^cluster_enabled:1/m.test(info)) leaveOut('the other nodes of the cluster');
for (const [, db, count] of info.matchAll(/^db(\d+):keys=(\d+)/gm)) {
  if (Number(db) !== redis.options.db) leaveOut(`the ${count} keys of database ${db}`);
}

// Each queue has a hash PREFIX:NAME:meta.
const queues = new Map();
for (const key of await redis.keys('*:*:meta')) {
  const [, prefix, name] = /^(.*):(.*):meta$/s.exec(key);
  if ((await redis.type(key)) !== 'hash') continue;
  if (prefix !== 'bull' && !(await redis.hexists(key, 'opts.maxLenEvents'))) continue;
  queues.set(`${prefix}:${name}:`, {
    prefix,
    name,
    object: prefix === 'bull' ? name : `${prefix}:${name}`,
    keys: [],
  });
}

const keyPrefixes = [...queues.keys()].sort((a, b) => b.length - a.length);
for (const key of await query('KEYS', '*')) {
  const prefix = keyPrefixes.find((p) => typeof key === 'string' && key.startsWith(p));
  if (prefix !== undefined) {
    queues.get(prefix).keys.push(key.slice(prefix.length));
    continue;
  }
  const type = await redis.type(key);
  const value = await readers[type]?.(key);
  const expiresAt = Number(await redis.pexpiretime(key));
  if (expiresAt === -2) continue; // it has just expired
  if (value === undefined) leaveOut(`${inspect(key)}, a ${type}`);
  else
    await write({ object: 'redis', class: 'map', key, value, ...(expiresAt > 0 && { expiresAt }) });
}

const found = [...queues.values()];
for (const name of names) {
  if (!found.some(({ object }) => object === name)) leaveOut(`${name}: there is no queue ${name}`);
}
for (const queue of found) {
  if (names.length === 0 || names.includes(queue.object)) await copyQueue(redis, queue);
  else leaveOut(`the queue ${queue.object}, which was not named`);
}
await end();
await redis.quit();
