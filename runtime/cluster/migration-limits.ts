/**
 * Determines the size limit of a log that migrates to etcd, and checks that every process can hold the log.
 */
import { footprintMax, type LogMemory, limitOf, unitSizesFor } from '../../actors/log-memory.ts';
import { invalid } from '../../common/arguments.ts';
import { TangoError } from '../../common/tango-error.ts';
import type { LogClient } from '../log/log-client.ts';
import type { Position } from '../log/log-entry.ts';
import { sharedDiskFile } from '../store/disk-folder.ts';
import { STORE_NAME } from '../store/store-file.ts';
import { readHeader } from '../store/store-shape.ts';

/**
 * The share of positions that a migrated log may use. The rest is reserved for the checkpoint that allows a
 * trim.
 */
const POSITIONS_SHARE = 15 / 16;

/**
 * Returns the limit that the log gets in etcd: the `logBytes` option, or Infinity for a store that records
 * no limit. Throws ERR_INVALID_ARGUMENT if the store records a limit above `logBytes`, because the migrated
 * log could not be opened with that option.
 */
export function limitAfterMigration({ sizes, sharedFile }: LogMemory): number {
  if (!sizes.hasWindow) return sizes.logBytes;
  const file = sharedDiskFile(() => sharedFile.descriptor());
  const storedLimit = limitOf(readHeader(file, STORE_NAME).shape);
  if (Number.isFinite(storedLimit) && sizes.logBytes < storedLimit) {
    const range = `at least the store's limit, ${storedLimit}, for a migration to etcd`;
    throw invalid('logBytes', sizes.logBytes, range);
  }
  return Math.max(storedLimit, sizes.logBytes);
}

/** Throws ERR_LOG_FULL unless the entries from `first` on fit into the memory of a process in a cluster. */
export function checkFitsCluster(client: LogClient, first: Position): void {
  const { memory, space } = client;
  const sizes = { ...memory.sizes, hasWindow: false, isClustered: true };
  const { chunkBytes, chunkCount, slotCount } = unitSizesFor(sizes);
  // An entry does not span chunks, so the end of each chunk may stay unused.
  const usableBytes = Math.max(chunkBytes / 2, chunkBytes - footprintMax(sizes));
  const bytesMax = chunkCount * usableBytes * space.chains;
  const positionsMax = slotCount * POSITIONS_SHARE * space.chains;
  const [bytes, positions] = [space.used(first), client.tail() - first];
  if (bytes <= bytesMax && positions <= positionsMax) return;
  const excess =
    bytes > bytesMax
      ? `bytes=${bytes}, max=${bytesMax}`
      : `positions=${positions}, max=${positionsMax}`;
  const text = 'the log is too large to move to etcd, where each process holds all of it in memory';
  throw new TangoError('ERR_LOG_FULL', `${text}: ${excess}; remove data or trim the history first`);
}
