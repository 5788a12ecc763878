/** Connects the workloads that have the knob `store` to tangolog or to a peer. */
import type { OpenOptions } from '../../index.ts';
import type { Context, Settings } from '../define-workload.ts';
import { checkInstalled, openLocations, type Store } from '../stores/open-locations.ts';
import type { ObjectLocation } from './clients/object-client.ts';
import type { Knobs } from './workload.ts';

/** The stores that have a server, which is busy in addition to the clients. */
const SERVERS: readonly Store[] = ['postMessage', 'redis', 'zookeeper'];

/** Throws a UsageError if the store is not installed. The clients connect through a location. */
export function storeSettings(store: Store, logOptions: () => OpenOptions = () => ({})): Settings {
  checkInstalled(store);
  const otherThreads = Number(SERVERS.includes(store));
  return { log: store === 'tangolog' && logOptions(), attach: false, otherThreads };
}

/** Starts the store, and resolves to a function that returns the location for one more client. */
export async function startStore<L extends ObjectLocation>(
  context: Context<Knobs & { store: Store }>,
): Promise<() => L> {
  const { knobs, tango, use } = context;
  const { store, link = 'direct' } = knobs;
  const handle = tango?.handle;
  if (store === 'tangolog') return () => ({ store, handle, link }) as L;
  const locations = use(await openLocations(store, { workload: '', knobs }));
  return () => locations.next() as L;
}
