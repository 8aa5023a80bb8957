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
  close(): void;
}

/** Calls of etcd3 have no time limit, so a slow call of raft must not fail after the default of 5 s. */
const TIMEOUT_MS = 60_000;

const { createClient, Credentials } = await importRaft();

export function openClient({ system, urls, tls }: Target): Client {
  if (system === 'raft')
    return createClient({ servers: urls, timeoutMs: TIMEOUT_MS, credentials: tls && new Credentials([tls.identity]) });
  // With several addresses, etcd3 would send most calls through followers.
  const etcd = openEtcd3(urls[0] ?? '', tls);
  return {
    put: (key, value) => etcd.put(key).value(value).exec(),
    get: (key) => etcd.get(key).string(),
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
