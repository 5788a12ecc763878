/** Opens the clients of the kill stress. Threads start frequently, so each loads only its own kind. */
import type { TangoHandle } from 'tangolog';
import { Random } from '../../../actors/simulation/random.ts';
import { noteWriter } from './notes.ts';
import type { StressClient, StressClientOptions } from './object-client.ts';

const CLIENTS = {
  log: async () => (await import('./log-stress-client.ts')).LogStressClient,
  lists: async () => (await import('./list-client.ts')).ListClient,
  contracts: async () => (await import('../contract/contract-client.ts')).ContractClient,
} as const;

export type ClientKind = keyof typeof CLIENTS;

export interface ClientConfig
  extends Pick<StressClientOptions, 'link' | 'client' | 'round' | 'lanes'> {
  readonly kind: ClientKind;
  readonly handle: TangoHandle;
  readonly seed: number;
  /** The folder for the notes. */
  readonly folder: string;
}

export async function openClient(config: ClientConfig): Promise<StressClient> {
  const { kind, handle, seed, folder, ...work } = config;
  // The bundled package loads three times faster, but the other client kinds use classes from the sources.
  const { attach } = await (kind === 'log' ? import('tangolog') : import('../../tango.ts'));
  const tango = await attach(handle, { link: work.link });
  const Client = await CLIENTS[kind]();
  return Client.open({ tango, note: noteWriter(folder), random: new Random(seed), ...work });
}
