/**
 * Kills threads one at a time during a load, and records when each phase of the recovery ends:
 *
 *   kill() ──▶ thread has exited ──▶ next projection installed ──▶ chain rebuilt on a spare
 *   atMs       exitedMs              installedMs                   rebuiltMs
 */
import { setTimeout } from 'node:timers/promises';
import { LogMemory } from '../../actors/log-memory.ts';
import { rebuildOf } from '../../actors/next-projection.ts';
import { SlotOutcome } from '../../shared-memory/slots-layout.ts';
import type { RunningLoad } from '../define-workload.ts';
import {
  describeShortChain,
  latestProjection,
  unitAloneOnItsThread,
  untilRecovered,
} from '../run/log-health.ts';
import { processMs } from '../run/service-gaps.ts';

/**
 * What to kill. With `handover`, a new sequencer takes over and no thread dies. With `none`, nothing
 * happens, which serves as a control.
 */
export const VICTIMS = ['sequencer', 'unit', 'client', 'none', 'handover'] as const;
export type Victim = (typeof VICTIMS)[number];

const REPAIR_TIMEOUT_MS = 10_000;
/** Poll with a timer instead of spinning, to leave the cores to the threads that repair the log. */
const POLL_MS = 1;

/**
 * The times of one failure, in milliseconds since the start of the load. For the victims `client` and
 * `none`, only `atMs` is set.
 */
export interface Death {
  readonly atMs: number;
  /** When the thread had exited. Not set for a handover, whose phases count from `atMs`. */
  exitedMs?: number;
  /** When the next projection was installed. */
  installedMs?: number;
  /** When the spare had a copy of every entry of the killed unit. Set only for the victim `unit`. */
  rebuiltMs?: number;
  /** The entries per second that were copied to the spare. */
  copiedPerSecond?: number;
}

/**
 * Injects failures until the load ends, and resolves to their times. Before each failure, waits for the log
 * to recover. With the victim `none`, the times are those at which a thread would have been killed.
 */
export async function injectFailures(
  { kill, killEveryMs, clients }: { kill: Victim; killEveryMs: number; clients: number },
  { tango, startMs, endMs, replaceClient }: RunningLoad,
): Promise<Death[]> {
  const memory = new LogMemory(tango.handle.buffers);
  const deaths: Death[] = [];
  const now = (): number => processMs() - startMs;
  for (let dueMs = startMs + killEveryMs / 2; dueMs < endMs; ) {
    await setTimeout(Math.max(0, dueMs - processMs()));
    await untilRecovered(memory, () => processMs() > dueMs + REPAIR_TIMEOUT_MS);
    if (processMs() >= endMs) break;
    const death: Death = { atMs: now() };
    deaths.push(death);
    dueMs = processMs() + killEveryMs;
    if (kill === 'client') await replaceClient(clients - 1);
    if (kill === 'client' || kill === 'none') continue;
    const { epoch } = latestProjection(memory);
    const inject = async (): Promise<unknown> => {
      if (kill === 'handover') return await tango.log.reconfigure({ sequencer: 'replace' });
      await tango.kill(kill === 'unit' ? unitAloneOnItsThread(memory) : 'sequencer');
      death.exitedMs = now();
    };
    const injected = inject();
    await until(() => memory.layoutStore.newestEpoch() > epoch);
    death.installedMs = now();
    await injected;
    if (kill !== 'unit') continue;
    death.copiedPerSecond = await measureRebuild(memory, epoch);
    death.rebuiltMs = now();
  }
  return deaths;
}

async function until(isReached: () => boolean): Promise<void> {
  const deadlineMs = processMs() + REPAIR_TIMEOUT_MS;
  while (!isReached()) {
    if (processMs() > deadlineMs)
      throw new Error(`the log did not recover within ${REPAIR_TIMEOUT_MS} ms`);
    await setTimeout(POLL_MS);
  }
}

/**
 * Waits until the spare has the dead unit's entries, and resolves to the entries copied per second, or to 0
 * if there is nothing to copy. `epoch` is the epoch before the failure.
 */
async function measureRebuild(memory: LogMemory, epoch: number): Promise<number> {
  const read = () => memory.layoutStore.read(epoch + 1);
  await until(() => read() !== undefined);
  const next = read();
  const rebuild = next && rebuildOf(next);
  if (rebuild === undefined) return 0;
  const { slots } = memory.unit(rebuild.unit);
  const from = Math.max(rebuild.from, memory.unit(rebuild.source).slots.watermark());
  // Wait for the copy to start. The housekeeper checks for entries to copy ten times per second.
  await until(
    () => slots.stateOf(from) !== SlotOutcome.UNWRITTEN || describeShortChain(memory) === undefined,
  );
  const beganMs = processMs();
  await until(() => describeShortChain(memory) === undefined);
  return ((rebuild.to - from) * 1000) / Math.max(POLL_MS, processMs() - beganMs);
}
