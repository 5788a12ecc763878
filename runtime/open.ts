/** Opening a log in this process, and attaching further threads to it. */
import { isMainThread } from 'node:worker_threads';
import { sequencerActor } from '../actors/actor-ids.ts';
import { ActorSystem } from '../actors/actor-system.ts';
import { newAddress, type SocketAddress } from '../actors/local-socket.ts';
import { type LogBuffers, LogMemory } from '../actors/log-memory.ts';
import { hostingThreads, placeActors, settle } from '../actors/placement.ts';
import { firstProjection, NO_SEQUENCER } from '../actors/projection.ts';
import { Attachment, Registrar } from '../actors/registrar.ts';
import { threadEntry } from '../actors/start-thread.ts';
import { monitorPlace, Watched } from '../actors/watch.ts';
import { abortedError, checkKeys } from '../common/arguments.ts';
import { refuseBun } from '../common/other-runtimes.ts';
import { TangoError } from '../common/tango-error.ts';
import { assert } from '../shared-memory/assert.ts';
import { Flight } from '../shared-memory/flight.ts';
import { Figure } from '../shared-memory/journal-figures.ts';
import { Pen } from '../shared-memory/journal-lock.ts';
import type { ClusterMembership } from './cluster/clustered-log.ts';
import type { EtcdOptions } from './cluster/etcd/etcd-options.ts';
import type { StorePlace } from './journal/caller-step.ts';
import type { FileIdentity } from './journal/disk-folder.ts';
import type { Recovered } from './journal/disk-store.ts';
import { DEFAULT_TIMES, type LinkKind } from './log/client-options.ts';
import { checkDurableEnd, waitForWriteLock } from './log/closing.ts';
import { Deadline } from './log/deadline.ts';
import { flushAtEnd, forgetEnd } from './log/last-flush.ts';
import type { LogClient } from './log/log-client.ts';
import { MailboxLink, type MailboxLinkOptions } from './log/mailbox-link.ts';
import { memoryError } from './log/memory-error.ts';
import type { Procedure } from './log/procedure.ts';
import type { LogThreadData } from './log-worker.ts';
import { verifyState } from './objects/checkpoints/state-start.ts';
import { allocateOrAdvise } from './options/log-allocation.ts';
import {
  checkLink,
  checkOpenOptions,
  directoryOf,
  type LogOptions,
  type OpenOptions,
} from './options/open-options.ts';
import { repair } from './recovery/repair.ts';
import { buildSequencer } from './recovery/sequencer-build.ts';
import { type StalledMessage, Supervision } from './recovery/supervision.ts';
import { Tango } from './tango.ts';
import { checkHandle, type TangoHandle, type TangoParts } from './tango-handle.ts';

type ClassOf<T extends Tango> = new (parts: TangoParts) => T;

export interface AttachOptions {
  /** Of the calling thread; default: what the log was opened with. */
  readonly link?: LinkKind | undefined;
}

/** Like the package's open(), but without the built-in objects. */
export async function open(options: OpenOptions = {}): Promise<Tango> {
  return openAs(Tango, options);
}

/** Like open, for a subclass of Tango. */
export async function openAs<T extends Tango>(Type: ClassOf<T>, options: OpenOptions): Promise<T> {
  refuseBun();
  const directory = directoryOf(options);
  if (options.etcd !== undefined) return openClustered(Type, options);
  if (directory === undefined) return openWith(Type, options);
  return openKept(Type, options, directory);
}

/** `moves`: the log is on its way to a cluster. */
async function openKept<T extends Tango>(
  Type: ClassOf<T>,
  options: OpenOptions,
  directory: string,
  moves = false,
): Promise<T> {
  const { KeptStore } = await import('./journal/disk-store.ts');
  const store = await KeptStore.open(directory, options, moves);
  try {
    const all = store.optionsFor(options);
    return await openWith(Type, all, moves ? store.toMove(all) : store);
  } catch (error) {
    await store.close();
    throw error;
  }
}

async function openClustered<T extends Tango>(
  Type: ClassOf<T>,
  { directory, durability, ...options }: OpenOptions,
): Promise<T> {
  let next = options;
  if (directory !== undefined) {
    const { isStillIn } = await import('./cluster/migrate.ts');
    const { etcd, ...own } = options;
    if (isStillIn(directory, etcd as EtcdOptions)) {
      const kept = await openKept(Type, { ...own, directory, durability }, directory, true);
      try {
        // Without the signal: once the store has moved, it is too late to abort.
        next = await kept.moveTo(etcd as EtcdOptions);
      } catch (error) {
        await kept.close();
        throw error;
      }
    }
  }
  const { joinLog } = await import('./cluster/clustered-log.ts');
  const log = await joinLog(next);
  return openWith(Type, log.options, log);
}

/** No thread fills as much memory in the time that another takes to start. */
const WAITED_BYTES = 64 * 2 ** 20;

export interface LogContents {
  readonly cluster?: ClusterMembership;
  readonly file?: FileIdentity | undefined;
  /** The log's memory, if it is allocated already. */
  readonly buffers?: LogBuffers;
  /** Replace the options of open() while the log is built; migrate() still gets the original ones. */
  readonly checked?: LogOptions;
  /** Before any other thread knows of the log. */
  fill(memory: LogMemory, options: LogOptions): Promise<Recovered> | undefined;
  /** For a log on disk, once nothing can refuse the open. Until then the owner holds the write lock. */
  startJournal?(link: MailboxLink): Promise<void>;
  close?(): Promise<void>;
}

/** Like openAs, for a log that begins with what `store` holds. */
export async function openWith<T extends Tango>(
  Type: ClassOf<T>,
  options: OpenOptions,
  store?: LogContents,
): Promise<T> {
  const checked = store?.checked ?? checkOpenOptions(options);
  const entry = threadEntry('runtime/log-worker');
  const { link: kind, holeFillMs, sessionTimeoutMs, directory, compactAt } = checked;
  const buffers = store?.buffers ?? allocateOrAdvise(checked);
  const memory = new LogMemory(buffers);
  const clusterMs = store?.cluster?.etcd.timeoutMs;
  const times = { ...DEFAULT_TIMES, holeFillMs, sessionTimeoutMs, clusterMs };
  installFirst(memory, checked, store === undefined);
  const recovered = await store?.fill(memory, checked);
  const owner = memory.threads.claim(checked.actorThreads, checked.actorThreads + 1);
  const incarnation = memory.threads.incarnation(owner);
  if (store?.startJournal) memory.journalPen.pass(Pen.JOURNAL, incarnation);
  const flight = new Flight(memory.threads, owner);
  const waitsForDisk = directory !== undefined && checked.durability === 'commit';
  const watch = newAddress();
  const supervision = new Supervision(memory);
  const extra = { times, watch, directory, store: store?.file, cluster: store?.cluster };
  // On the direct link the owner takes all steps itself, and begins at once. But the actors reclaim what is
  // trimmed: a small log could run out of slots before they have started.
  const waits = kind !== 'direct' || store !== undefined || checked.logBytes < WAITED_BYTES;
  const system = await ActorSystem.start<LogThreadData>(
    {
      buffers,
      memory,
      flight,
      entry,
      extra,
      vacated: (thread, closing) => supervision.vacated(thread, closing),
      onMessage: (_thread, message) => supervision.onMessage(message as StalledMessage),
    },
    waits,
  );
  const leavings: Leavings = [() => system.terminate(), () => supervision.end()];
  try {
    if (options.signal?.aborted) throw abortedError(options.signal);
    const registrar = await Registrar.listen(memory, flight, owner + 1);
    leavings.push(() => registrar.close());
    const own = { memory, kind, flight, thread: owner, incarnation, times, waitsForDisk };
    const place = directory && store?.file ? { directory, file: store.file } : undefined;
    const { link, watched } = await linked(own, watch, place, leavings);
    supervision.begin(system, link);
    link.client.needsActors = system.begin;
    if (store !== undefined) await link.run(continueLog(link.client));
    const shared = { buffers, link: kind, times, compactAt, waitsForDisk, watch };
    const tango = new Type({
      // Other threads may outlive an owner that is a worker, and its lock on the directory.
      handle: {
        tangolog: 1,
        ...shared,
        store: isMainThread ? place : undefined,
        registrar: registrar.address,
      },
      memory,
      link,
      system,
      reopen: { options, open: (next) => openAs(Type, next) },
      watched,
      recovered,
      closeShared: async () => {
        forgetEnd(tango);
        await waitForWriteLock(memory);
        supervision.end();
        // Attached threads are told first, so that their operations end with ERR_CLOSED.
        await registrar.close();
        await system.close();
        await store?.close?.();
        checkDurableEnd(link.client);
      },
    });
    await store?.startJournal?.(link);
    if (checked.isKept) flushAtEnd(tango, () => memory.journalFigures[Figure.TOLD_EARLY] !== 0);
    return tango;
  } catch (error) {
    for (const leave of leavings.reverse()) await leave();
    throw memoryError(error, 'lower entryBytesMax');
  }
}

/** Prepares a log that begins with earlier contents. Writes nothing to a store. */
function* continueLog(client: LogClient): Procedure<void> {
  // As after a failover: what was read says what the next entries of each stream follow.
  yield* buildSequencer(client, new Deadline(client));
  if (client.memory.sizes.hasWindow) yield* verifyState(client);
}

type Leavings = (() => unknown)[];

/** The links of this thread to the log and to the monitor; adds to `leavings` what takes them back. */
async function linked(
  own: Omit<MailboxLinkOptions, 'repair' | 'gateway'>,
  watch: SocketAddress,
  store: StorePlace | undefined,
  leavings: Leavings,
): Promise<{ readonly link: MailboxLink; readonly watched: Watched }> {
  const { memory, thread, incarnation } = own;
  // Loaded only where the log follows that of a cluster.
  const cluster = memory.processes && (await import('./cluster/gateway-calls.ts'));
  const steps =
    store && own.kind === 'direct' ? await import('./journal/caller-step.ts') : undefined;
  const ownStep = store && steps?.callerSteps(store);
  const link = new MailboxLink({ ...own, repair, ownStep, gateway: cluster?.gatewayOf });
  leavings.push(() => link.leave());
  const watched = new Watched(monitorPlace(memory, watch), thread, incarnation);
  leavings.push(() => watched.leave());
  return { link, watched };
}

/** The log's first projection, and where its actors live. */
function installFirst(memory: LogMemory, options: LogOptions, isEmpty: boolean): void {
  const { storageUnits, replicas } = options;
  const sequencer = options.sequencer ? sequencerActor(0) : NO_SEQUENCER;
  const installed = memory.layoutStore.propose(firstProjection(storageUnits, replicas, sequencer));
  assert(installed === 'written', 'the layout store of a new log is empty');
  // What a store holds comes first.
  if (options.sequencer && isEmpty) memory.sequencer.setBuilt(1);
  settle(memory.homes, placeActors(hostingThreads(options), storageUnits));
}

/** Like the package's attach(), but without the built-in objects. */
export async function attach(handle: TangoHandle, options?: AttachOptions): Promise<Tango> {
  return attachAs(Tango, handle, options);
}

export async function attachAs<T extends Tango>(
  Type: ClassOf<T>,
  handle: TangoHandle,
  options: AttachOptions = {},
): Promise<T> {
  checkHandle(handle);
  checkKeys('attach', options, ['link']);
  const kind = options.link === undefined ? handle.link : checkLink(options.link);
  const { buffers, times, waitsForDisk } = handle;
  let tango: T | undefined;
  let gone = false;
  let leave = (): void => {};
  const attachment = await Attachment.register(handle.registrar, () => {
    gone = true;
    if (tango === undefined) leave();
    else tango.ownerClosed();
  });
  const { thread, incarnation } = attachment.registration;
  const leavings: Leavings = [() => attachment.leave()];
  try {
    const memory = new LogMemory(buffers);
    if (memory.sizes.hasWindow) (await import('./journal/file-reader.ts')).readFromStore(memory);
    const flight = new Flight(memory.threads, thread);
    const own = { memory, kind, flight, thread, incarnation, times, waitsForDisk };
    const { link, watched } = await linked(own, handle.watch, handle.store, leavings);
    leave = () => watched.leave();
    // BEFORE any thread may have to wait for this one: its death in flight must be noticed.
    await link.holding(watched.introduced);
    const { isOwnerGone } = attachment;
    const closeShared = (): Promise<void> => attachment.leave();
    tango = new Type({ handle, memory, link, watched, isOwnerGone, closeShared });
  } catch (error) {
    for (const leave of leavings.reverse()) await leave();
    throw memoryError(error, 'lower entryBytesMax');
  }
  if (gone) {
    await tango.close();
    throw new TangoError('ERR_CLOSED', 'the log is closed');
  }
  return tango;
}
