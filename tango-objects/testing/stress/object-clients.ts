/** The kinds of clients, by name. Threads start all the time, so each loads its own kind alone. */
export const CLIENTS = {
  log: async () => (await import('./log-user.ts')).LogUser,
  lists: async () => (await import('./list-client.ts')).ListClient,
  operations: async () => (await import('./operation-client.ts')).OperationClient,
  contracts: async () => (await import('../contract/contract-client.ts')).ContractClient,
} as const;

export type ClientKind = keyof typeof CLIENTS;
