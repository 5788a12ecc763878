/**
 * A test log that has no threads of its own. After `open()`, reading the handle starts two threads,
 * which costs more CPU time than most tests need.
 *
 * Here the opening thread runs the actors from a timer. Everything else works as in
 * `open()`, and other threads can attach.
 *
 * These actors cannot be killed or stalled, and they do not run while the test blocks: blocking requests
 * over the mailbox link get no reply, and a small log frees no memory. Tests of such behaviour call
 * `open()`.
 */
import { ActorHost } from '../../actors/actor-host.ts';
import { clientActor, clientThreadOf, sequencerActor } from '../../actors/actor-ids.ts';
import { adoptedActor } from '../../actors/adoption.ts';
import { newAddress } from '../../actors/local-socket.ts';
import { LogMemory } from '../../actors/log-memory.ts';
import {
  applyPlacement,
  gatewayThread,
  hostingThreads,
  hostLookupOf,
  placeActors,
} from '../../actors/placement.ts';
import { firstProjection } from '../../actors/projection.ts';
import { Registrar } from '../../actors/registrar.ts';
import { MonitorConnection, monitorLocation, watchThreads } from '../../actors/watch.ts';
import { Flight } from '../../shared-memory/flight.ts';
import { firstIncarnation } from '../../shared-memory/process-table.ts';
import { clearInterval, setInterval } from '../../shared-memory/real-time.ts';
import { IS_LONG, SAMPLE_SEED } from '../../shared-memory/testing/amounts.ts';
import { NO_THREAD, type ThreadIndex } from '../../shared-memory/thread-table.ts';
import type { ClusterLog } from '../cluster/cluster-log.ts';
import { Gateway } from '../cluster/gateway.ts';
import { ClientHost } from '../log/client-host.ts';
import { type ClientTimes, DEFAULT_TIMES, type LinkKind } from '../log/client-options.ts';
import { clientOn } from '../log/log-client.ts';
import { connectBackend, openAs } from '../open.ts';
import { allocateLogBuffers } from '../options/log-allocation.ts';
import { checkOpenOptions, type OpenOptions } from '../options/open-options.ts';
import { type Housekeeper, housekeeperOn } from '../recovery/housekeeper.ts';
import { repair } from '../recovery/repair.ts';
import type { Tango } from '../tango.ts';
import type { TangoParts } from '../tango-handle.ts';

const POLL_MS = 2;

/** The link kinds for tests that behave the same on each link. The short run uses only one. */
export const LINKS: readonly LinkKind[] =
  IS_LONG || SAMPLE_SEED > 0 ? ['direct', 'mailbox'] : ['direct'];

/** Opens a log without threads of its own, except in the long run or with the mailbox link. */
export function openLight<T extends Tango>(
  Type: new (parts: TangoParts) => T,
  options: OpenOptions,
): Promise<T> {
  // On a busy machine, a client may hold a token for longer than the default. Its position would then be
  // filled, but tests expect consecutive positions.
  if (options.link === 'mailbox') return openAs(Type, { holeFillMs: 2000, ...options });
  // A log in this thread has no file, so nothing would allocate the space for a store's changes.
  return IS_LONG || options.directory !== undefined
    ? openAs(Type, options)
    : openInThread(Type, options);
}

/**
 * Opens a log whose actors run on the calling thread. If `cluster` is given, the log follows that cluster
 * log.
 */
export async function openInThread<T extends Tango>(
  Type: new (parts: TangoParts) => T,
  options: OpenOptions,
  cluster?: ClusterLog,
): Promise<T> {
  const { link: kind, ...given } = checkOpenOptions(options);
  const isClustered = cluster !== undefined;
  const checked = {
    ...given,
    isClustered,
    actorThreads: given.actorThreads + (isClustered ? 1 : 0),
  };
  const { storageUnits, replicas, actorThreads, holeFillMs, sessionTimeoutMs, compactAt } = checked;
  // There are no threads to run the table registries, so each client copies its tables.
  const { tableChannel: _unused, ...buffers } = allocateLogBuffers(checked);
  const memory = new LogMemory(buffers);
  memory.layoutStore.propose(firstProjection(storageUnits, replicas, sequencerActor(0)));
  if (cluster === undefined) memory.sequencer.setBuilt(1);
  else memory.threads.setLastIncarnation(firstIncarnation(cluster.process));
  applyPlacement(memory.hosts, placeActors(hostingThreads(checked), storageUnits));
  // An in-memory cluster enforces its own deadline.
  const times = { ...DEFAULT_TIMES, holeFillMs, sessionTimeoutMs, clusterMs: 60_000 };
  const watch = newAddress();
  const actors = startActors(memory, times);
  if (cluster !== undefined) await actors.gateway?.begin(cluster);
  const thread = memory.threads.claim(actorThreads, actorThreads + 1);
  const incarnation = memory.threads.incarnation(thread);
  const flight = new Flight(memory.threads, thread);
  const monitor = monitorLocation(memory, watch);
  await watchThreads(monitor);
  const registrar = await Registrar.listen(memory, flight, thread + 1);
  const backend = isClustered ? 'etcd' : 'memory';
  const backendClient = await connectBackend({ backend }, { memory, link: kind });
  return new Type({
    backendClient,
    handle: {
      tangolog: 1,
      build: '',
      backend,
      buffers,
      link: kind,
      times,
      compactAt,
      registrar: registrar.address,
      watch,
    },
    memory,
    host: new ClientHost({
      memory,
      kind,
      flight,
      thread,
      incarnation,
      times,
      repair,
      ...backendClient.hostOptions,
    }),
    watched: new MonitorConnection(monitor, thread, incarnation).connect(),
    closeShared: async () => {
      memory.threads.markClosed();
      await registrar.close();
      await cluster?.close();
      clearInterval(actors.timer);
    },
  });
}

/** Starts the actors that would normally run on actor threads, and a timer that drives them. */
function startActors(memory: LogMemory, times: ClientTimes) {
  let gateway: Gateway | undefined;
  const hosts = Array.from({ length: memory.sizes.actorThreads }, (_, thread) => {
    memory.threads.claim(thread, thread + 1);
    // Between timer ticks, the thread appears to other threads as asleep.
    memory.threads.prepareToSleep(thread);
    const flight = new Flight(memory.threads, thread);
    const client = { memory, flight, thread, times, repair };
    if (thread === memory.sizes.actorThreads - 1) {
      return hostOn(thread, memory, flight, housekeeperOn({ thread, memory, flight, times }));
    }
    if (thread !== gatewayThread(memory.sizes)) return hostOn(thread, memory, flight);
    gateway = new Gateway(clientOn(client), () => {});
    return hostOn(thread, memory, flight, gateway);
  });
  const timer = setInterval(() => {
    for (const [thread, host] of hosts.entries()) {
      memory.threads.beat(thread);
      // Run until there is no work left. Several idle rounds are needed, because not every round checks
      // timers.
      for (let idleRounds = 0; idleRounds < 16; idleRounds++) if (host.poll()) idleRounds = 0;
    }
  }, POLL_MS).unref();
  return { timer, gateway };
}

function hostOn(
  thread: ThreadIndex,
  memory: LogMemory,
  flight: Flight,
  resident?: Housekeeper | Gateway,
): ActorHost {
  const host = new ActorHost({
    thread,
    threads: memory.threads,
    grid: memory.grid(),
    threadOfActor: hostLookupOf(memory.hosts),
    flight,
    adopt: (id) =>
      clientThreadOf(id) === NO_THREAD ? adoptedActor(memory, id, thread) : undefined,
    onMembership: () => resident?.onMembership(),
  });
  if (resident === undefined) return host;
  flight.enter();
  host.add(clientActor(thread), resident);
  flight.leave();
  return host;
}
