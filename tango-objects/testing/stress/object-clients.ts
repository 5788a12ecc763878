/**
 * Lazy loaders for each kind of client. Threads start frequently, so each loads only the kind that it
 * needs.
 */
export const CLIENTS = {
  log: async () => (await import('./log-stress-client.ts')).LogStressClient,
  lists: async () => (await import('./list-client.ts')).ListClient,
  operations: async () => (await import('./operation-client.ts')).OperationClient,
  contracts: async () => (await import('../contract/contract-client.ts')).ContractClient,
} as const;

export type ClientKind = keyof typeof CLIENTS;
