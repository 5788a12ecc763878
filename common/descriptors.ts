/** Writes to the descriptors that a command has inherited, without losing output or replacing a file. */
import { once } from 'node:events';
import * as fs from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { UsageError } from './text/option-values.ts';

/**
 * Returns the descriptor that a path such as `/dev/stdout` leads to, or undefined for an ordinary file.
 * Opening the path again would lose the offset of a redirected file. Throws UsageError unless it is open.
 */
export function descriptorAt(path: string): number | undefined {
  if (process.platform === 'win32' || !fs.existsSync(dirname(path))) return undefined;
  const real = join(fs.realpathSync(dirname(path)), basename(path));
  const link = fs.existsSync(real) && fs.lstatSync(real).isSymbolicLink() && fs.readlinkSync(real);
  if (!/^\/(?:dev|proc\/\d+(?:\/task\/\d+)?)\/fd\/\d+$/.test(real))
    return link ? descriptorAt(resolve(dirname(real), link)) : undefined;
  // Node makes the pipes of its standard streams non-blocking, so only those streams can write to them.
  const standard = [1, 2].find((fd) => link && link === fs.readlinkSync(`/dev/fd/${fd}`));
  if (standard === undefined && (!fs.existsSync(real) || (link && belongsToNode(link))))
    throw new UsageError(`the descriptor is not open: file=${path}; npx may have closed it`);
  const isOwn = dirname(real) === fs.realpathSync('/dev/fd');
  return standard ?? (isOwn ? Number(basename(real)) : fs.openSync(real, 'a'));
}

/** Node takes the lowest unused numbers for anonymous inodes, and for both ends of its own pipes. */
function belongsToNode(link: string): boolean {
  const isReadEnd = (path: string): boolean =>
    fs.existsSync(path) && fs.readlinkSync(path) === link && !(fs.lstatSync(path).mode & 0o200);
  if (!link.startsWith('pipe:')) return link.startsWith('anon_inode:');
  return fs.readdirSync('/dev/fd').some((name) => isReadEnd(`/dev/fd/${name}`));
}

export async function writeTo(descriptor: number, piece: string | Uint8Array): Promise<void> {
  const stream = [process.stdout, process.stderr][descriptor - 1];
  if (stream === undefined) fs.writeFileSync(descriptor, piece);
  else if (!stream.write(piece)) await once(stream, 'drain');
}
