/** Decides which files the short run skips, and which files the long run would only repeat. */
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** Files that are slow at any test size, because they start processes, threads or servers. */
const SLOW = [
  /\/tools\/docs\/api\/api\.test\./,
  /\/tools\/package\/[\w-]+\.test\./,
  /\/bench\/(?:experiments|papers|papers\/model|stores)\/[\w-]+\.test\./,
  /\/bench\/workloads\/(?:failover|log-workloads|objects|startup|views)\.test\./,
  /\/(?:disk\/window|cluster\/limits|store-tools\/limits)\.test\./,
  /\/(?:history-bytes|full-disk|released-store|store-commands|cluster\/formats)\.test\./,
  /\/(?:import-store|refused-open|jobs-shutdown|jobs-faults|disk\/closing|store-tools\/formats)\.test\./,
  /\/(?:shared-tables|store-tools\/tables|low-threshold\/model|versions)\.test\./,
  /\/(?:sweep|open-report|round-trip|leaks)\.test\./,
  /\/(?:etcd-faults|etcd-refusals|etcd-restored|move-faults)\.test\./,
];

/** Matches the relative path of an import or a worker. */
const MODULE_PATH = /(?<=')\.\.?\/[\w./-]+\.[jt]s(?=')/g;

export function isSlow(file: string): boolean {
  return SLOW.some((kind) => kind.test(file));
}

/**
 * Returns true if the long run would only repeat the short run of this file: the file is not slow, and
 * neither it nor any module that it references mentions `LONG`.
 */
export function isRepeat(file: string): boolean {
  const modules = new Set([file]);
  for (const module of modules) {
    const text = existsSync(module) ? readFileSync(module, 'utf8') : '';
    if (/\b(?:IS_)?LONG\b/.test(text)) return false;
    for (const path of text.match(MODULE_PATH) ?? []) modules.add(join(dirname(module), path));
  }
  return !isSlow(file);
}
