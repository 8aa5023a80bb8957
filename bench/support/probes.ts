/** Single requests to one node. Each has a new connection, so that no library's backoff delays it. */
import { readFileSync } from 'node:fs';
import { request as requestHttp } from 'node:http';
import { connect } from 'node:http2';
import { request as requestHttps } from 'node:https';
import { text } from 'node:stream/consumers';
import type { NodeStatus } from '../../src/client/protocol/schema.ts';
import { openEtcd3, type TlsFiles } from './clients.ts';
import type { System } from './rounds.ts';
import { encodeGrpcPut, GRPC_CALLS, KEY, VALUE } from './workload.ts';

const STATUS_TIMEOUT_MS = 5_000;

export interface Status {
  readonly isLeader: boolean;
  /** Of the last applied entry. In both systems, a write of `server-load.ts` is one entry. */
  readonly index: number;
  readonly term: number;
}

export async function fetchStatus(system: System, url: string, tls: TlsFiles | undefined): Promise<Status> {
  if (system === 'raft') {
    const signal = AbortSignal.timeout(STATUS_TIMEOUT_MS);
    const { role, lastApplied, term }: NodeStatus = JSON.parse(await sendHttp(`${url}/raft/status`, tls, signal));
    return { isLeader: role === 'leader', index: lastApplied, term };
  }
  const etcd = openEtcd3(url, tls);
  try {
    const status = await etcd.maintenance.status({ deadline: Date.now() + STATUS_TIMEOUT_MS });
    return {
      isLeader: status.leader === status.header.member_id,
      index: Number(status.raftAppliedIndex),
      term: Number(status.raftTerm),
    };
  } finally {
    etcd.close();
  }
}

/** Writes `KEY`, and rejects unless the node accepts it. */
export async function sendWrite(
  system: System,
  url: string,
  tls: TlsFiles | undefined,
  signal: AbortSignal,
  value = VALUE,
): Promise<void> {
  if (system === 'etcd') await sendGrpcPut(url, tls, signal, value);
  else await sendHttp(`${url}/raft/command`, tls, signal, JSON.stringify({ op: 'put', key: KEY, value }));
}

function sendHttp(url: string, tls: TlsFiles | undefined, signal: AbortSignal, body?: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const options = { method: body === undefined ? 'GET' : 'POST', agent: false, signal, ...readTlsOptions(tls) };
    (tls === undefined ? requestHttp : requestHttps)(url, options, (response) => {
      text(response).then(response.statusCode === 200 ? resolve : (error) => reject(new Error(error)), reject);
    })
      .on('error', reject)
      .end(body);
  });
}

function sendGrpcPut(url: string, tls: TlsFiles | undefined, signal: AbortSignal, value: string): Promise<void> {
  const { path } = GRPC_CALLS.write;
  const session = connect(url, readTlsOptions(tls));
  return new Promise<void>((resolve, reject) => {
    session
      .on('error', reject)
      .request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc', te: 'trailers' }, { signal })
      .on('trailers', (trailers) => trailers['grpc-status'] === '0' && resolve())
      .on('error', reject)
      .on('close', () => reject(new Error('etcd refused the write.')))
      .resume()
      .end(encodeGrpcPut(value));
  }).finally(() => session.destroy());
}

function readTlsOptions(tls: TlsFiles | undefined): { ca?: Buffer; cert?: Buffer; key?: Buffer } {
  if (tls === undefined) return {};
  const identity = readFileSync(tls.identity);
  return { ca: readFileSync(tls.authority), cert: identity, key: identity };
}
