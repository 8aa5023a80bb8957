/** The client libraries of both systems behind one interface. */
import { readFileSync } from 'node:fs';
import { Etcd3 } from 'etcd3';
import { importRaft } from './raft.ts';
import type { System } from './rounds.ts';

export interface Target {
  readonly system: System;
  /** The leader comes first. */
  readonly urls: readonly string[];
  readonly tls: TlsFiles | undefined;
}

export interface TlsFiles {
  readonly authority: string;
  /** A private key with its certificate. */
  readonly identity: string;
}

export interface Client {
  put(key: string, value: string): Promise<unknown>;
  get(key: string): Promise<string | null | undefined>;
  /** Resolves with the number of keys. */
  list(prefix: string): Promise<number>;
  /** Holds a lock with a TTL of 10 s. Resolves with a function that tells whether it is still held. */
  lock(name: string): Promise<() => Promise<boolean>>;
  close(): void;
}

/** Calls of etcd3 have no time limit, so a slow call of raft must not fail after the default of 5 s. */
const TIMEOUT_MS = 60_000;

const { createClient, Credentials } = await importRaft();

export function openClient({ system, urls, tls }: Target, timeoutMs = TIMEOUT_MS): Client {
  if (system === 'raft') {
    const raft = createClient({ servers: urls, timeoutMs, credentials: tls && new Credentials([tls.identity]) });
    return {
      put: (key, value) => raft.put(key, value),
      get: (key) => raft.get(key),
      list: async (prefix) => (await raft.list(prefix)).size,
      lock: async (name) => {
        const lock = await raft.lock(name, { ttlMs: 10_000 });
        return async () => !lock.signal.aborted;
      },
      close: () => raft.close(),
    };
  }
  // With several addresses, etcd3 would send most calls through followers.
  const etcd = openEtcd3(urls[0] ?? '', tls);
  return {
    put: (key, value) => etcd.put(key).value(value).exec(),
    get: (key) => etcd.get(key).string(),
    list: async (prefix) => (await etcd.getAll().prefix(prefix).exec()).kvs.length,
    lock: async (name) => {
      await etcd.lock(name).ttl(10).acquire();
      return () => etcd.get(name).exists();
    },
    close: () => etcd.close(),
  };
}

export function openEtcd3(url: string, tls: TlsFiles | undefined): Etcd3 {
  // Without a pool of its own, a new client would reuse the connection of an older one.
  const grpcOptions = { 'grpc.use_local_subchannel_pool': 1, 'grpc.enable_http_proxy': 0 };
  if (tls === undefined) return new Etcd3({ hosts: url, grpcOptions });
  const identity = readFileSync(tls.identity);
  return new Etcd3({
    hosts: url,
    // TLS does not allow an IP address as the server name.
    grpcOptions: { ...grpcOptions, 'grpc.ssl_target_name_override': 'localhost' },
    credentials: { rootCertificate: readFileSync(tls.authority), privateKey: identity, certChain: identity },
  });
}
