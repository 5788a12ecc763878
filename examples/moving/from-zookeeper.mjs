/**
 * Exports a ZooKeeper tree: `node from-zookeeper.mjs HOST:PORT > data.jsonl`.
 * See docs/guides/moving-zookeeper.md.
 */
import { once } from 'node:events';
import { posix } from 'node:path';
import zookeeper from 'node-zookeeper-client';
import { end, leaveOut, write } from './lines.mjs';

const client = zookeeper.createClient(process.argv[2]);
const call = (name, path) =>
  new Promise((resolve, reject) =>
    client[name](path, (error, ...all) => (error ? reject(error) : resolve(all))),
  );
const int64 = (bytes) => Number(bytes.readBigInt64BE());
const allowsAll = ({ id, permission }) =>
  id.scheme === 'world' && permission === zookeeper.Permission.ALL;

async function copy(path) {
  // The server's own subtree. Below a chroot, a node of that name belongs to the application.
  if (path === '/zookeeper' && !/\/./.test(process.argv[2])) {
    const [quotas] = await call('getChildren', '/zookeeper/quota');
    for (const name of quotas) leaveOut(`the quotas for /${name} and below`);
    return;
  }
  const [data, stat] = await call('getData', path);
  if (int64(stat.ephemeralOwner) !== 0) return leaveOut(`${path}, which is ephemeral`);
  const [acl] = await call('getACL', path);
  if (!acl.some(allowsAll)) leaveOut(`the ACL of ${path}`);
  const times = { ctime: int64(stat.ctime), mtime: int64(stat.mtime) };
  // cversion counts the children that were created, and those that were deleted.
  const created = (stat.cversion + stat.numChildren) / 2;
  await write({
    object: 'tree',
    class: 'namespace',
    path,
    data,
    version: stat.version,
    created,
    ...times,
  });
  const [children] = await call('getChildren', path);
  for (const name of children) {
    const child = posix.join(path, name);
    await copy(child).catch((error) => {
      if (error.code !== zookeeper.Exception.NO_AUTH) throw error;
      leaveOut(`${child} and its children, which this client may not read`);
    });
  }
}

client.connect();
await once(client, 'connected', { signal: AbortSignal.timeout(30_000) });
await copy('/');
await end();
client.close();
