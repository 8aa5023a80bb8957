// The field numbers of the protobuf messages of Vault and go-raftchunking. Those of Consul are not decoded.

// A command of Vault
export const LogData = { operations: 1 } as const;
export const LogOperation = { type: 1, key: 3, value: 4 } as const;

// A row in a snapshot of Vault
export const StorageEntry = { key: 1, value: 2 } as const;

// The bucket `config` of vault.db
export const IndexValue = { term: 1, index: 2 } as const;
export const ConfigurationValue = { servers: 2 } as const;
export const ServerValue = { id: 2, address: 3 } as const;

// The extensions of an entry that holds part of a command
export const ChunkInfo = { commandId: 1, chunkNumber: 2, chunkCount: 3, nextExtensions: 4 } as const;
