/** The client of the `failover` workload, which is the client of another workload. */
import type { Client, ClientContext } from '../../define-workload.ts';
import { client as append } from './append-client.ts';
import { client as read } from './read-client.ts';
import { client as transaction } from './transaction-client.ts';

export const CLIENTS = { append, transaction, read };

export async function client(
  context: ClientContext<never, { operation: keyof typeof CLIENTS }>,
): Promise<Client> {
  return CLIENTS[context.knobs.operation](context);
}
