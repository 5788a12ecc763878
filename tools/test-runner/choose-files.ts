/** Which files the short run leaves to the long one, and which the long run would only repeat. */
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** They spend their time starting processes, threads and servers, however small their amounts are. */
const SLOW = [
  /\/tools\/docs\/api\/api\.test\./,
  /\/tools\/package\/[\w-]+\.test\./,
  /\/bench\/(?:experiments|papers|papers\/model|stores)\/[\w-]+\.test\./,
  /\/bench\/workloads\/(?:failover|log-workloads|objects|startup|views)\.test\./,
  /\/(?:disk\/window|cluster\/limits|store-tools\/limits)\.test\./,
  /\/(?:history-bytes|full-disk|released-store|store-commands|cluster\/formats)\.test\./,
  /\/(?:sweep|open-report|round-trip|leaks)\.test\./,
  /\/(?:etcd-faults|etcd-refusals|etcd-restored|move-faults)\.test\./,
];

/** Of an import, or of a worker. */
const MODULE_PATH = /(?<=')\.\.?\/[\w./-]+\.[jt]s(?=')/g;

export function isSlow(file: string): boolean {
  return SLOW.some((kind) => kind.test(file));
}

/** Whether the short run has all of this file: neither it nor a module that it names looks at `LONG`. */
export function isRepeat(file: string): boolean {
  const modules = new Set([file]);
  for (const module of modules) {
    const text = existsSync(module) ? readFileSync(module, 'utf8') : '';
    if (/\b(?:IS_)?LONG\b/.test(text)) return false;
    for (const path of text.match(MODULE_PATH) ?? []) modules.add(join(dirname(module), path));
  }
  return !isSlow(file);
}
