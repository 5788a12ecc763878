/** Writes to the descriptors that a command has inherited, without losing output or replacing a file. */
import { once } from 'node:events';
import * as fs from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { UsageError } from './text/option-values.ts';

/**
 * Returns the descriptor that a path such as `/dev/stdout` leads to, or undefined for an ordinary file.
 * Opening the path again would lose the offset of a redirected file. Throws UsageError if it is unusable.
 */
export function descriptorAt(path: string, linksMax = 40): number | undefined {
  if (process.platform === 'win32' || !fs.existsSync(`${dirname(path)}/.`)) return undefined;
  const real = join(fs.realpathSync(dirname(path)), basename(path));
  const [link, number] = [linkAt(real), Number(basename(real))];
  if (!/^\/(?:dev|proc\/\d+(?:\/task\/\d+)?)\/fd\/\d+$/.test(real))
    return link && linksMax ? descriptorAt(resolve(dirname(real), link), linksMax - 1) : undefined;
  // Node makes the pipes of its standard streams non-blocking, so only those streams can write to them.
  const own = link ? [1, 2, number].find((fd) => linkAt(`/dev/fd/${fd}`) === link) : number;
  if (!fs.existsSync(real) || (link && (isReadOnly(real) || belongsToNode(link))))
    throw new UsageError(`the descriptor is not open for writing: file=${path}; npx may close it`);
  return own ?? fs.openSync(real, 'a');
}

const linkAt = (path: string): string | false | undefined =>
  fs.lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() && fs.readlinkSync(path);
const isReadOnly = (path: string): boolean => (fs.lstatSync(path).mode & 0o200) === 0;

/** Node takes the lowest unused numbers above 2 for anonymous inodes, and for both ends of its own pipes. */
function belongsToNode(link: string): boolean {
  const paths = fs.readdirSync('/dev/fd').map((name) => `/dev/fd/${name}`);
  if (!link.startsWith('pipe:') || link === linkAt('/dev/fd/1')) return link.startsWith('anon_');
  return paths.some((path) => linkAt(path) === link && isReadOnly(path));
}

export async function writeTo(descriptor: number, piece: string | Uint8Array): Promise<void> {
  const stream = [process.stdout, process.stderr][descriptor - 1];
  if (stream === undefined) fs.writeFileSync(descriptor, piece);
  else if (!stream.write(piece)) await once(stream, 'drain');
}
