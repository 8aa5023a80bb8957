import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Agent, request } from 'undici';
import { onTestFinished } from 'vitest';
import { BATCH_CALLS, BATCH_OUTCOMES } from '../../../src/client/protocol/call-batch.ts';
import { decodeUtf8, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { PATHS } from '../../../src/net/http/paths.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import type { Caller } from '../../../src/net/tls/roles.ts';

export const BILLING: Caller = {
  name: 'billing',
  role: 'write',
  scope: { prefixes: ['billing/'], readPrefixes: ['shared/'] },
};
export const VAULT: Caller = { name: 'vault', role: 'write', scope: { prefixes: ['vault/'], readPrefixes: [] } };

/** The paths that take an operation in their body. */
export const COMMAND_PATHS: readonly string[] = [
  PATHS.command,
  PATHS.sessionCommand,
  PATHS.commands,
  PATHS.commandBatch,
];
export const QUERY_PATHS: readonly string[] = [PATHS.query, `${PATHS.query}?consistency=stale`, PATHS.queryBatch];

export function createSessionHeaders() {
  const session = randomBytes(16).toString('hex');
  return { 'raft-session': session, 'raft-sequence': '1', 'raft-acknowledged': '1', 'raft-session-opened': '0' };
}

/** A plain HTTP client with a token. */
export function connectAs(caller: Caller, tlsDirectory: string, { url }: { readonly url: string }) {
  const dispatcher = new Agent({ connect: { ca: readFileSync(join(tlsDirectory, 'ca.crt')) } });
  onTestFinished(() => dispatcher.destroy());
  const authorization = `Bearer ${CertificateAuthority.open(tlsDirectory).issueToken(caller, 1)}`;
  const fetch = (method: string, path: string, body: Uint8Array | null = null, headers = {}) =>
    request(url + path, { dispatcher, method, body, headers: { authorization, ...headers } });
  /** Returns the store's answer, or the error, whatever the path wraps it in. */
  async function send(path: string, operation: object | string, headers = {}) {
    const bytes = encodeUtf8(typeof operation === 'string' ? operation : JSON.stringify(operation));
    const isBatch = path === PATHS.commandBatch || path === PATHS.queryBatch;
    const body = isBatch ? BATCH_CALLS.encode([{ sequence: 1, body: bytes }]) : bytes;
    const session = path === PATHS.command ? {} : createSessionHeaders();
    const response = await fetch('POST', path, body, { ...session, ...headers });
    const whole = await response.body.bytes();
    const json = JSON.parse(decodeUtf8((isBatch && BATCH_OUTCOMES.decode(whole)?.[0]?.body) || whole));
    return typeof json.response === 'string' ? JSON.parse(json.response) : json;
  }
  return {
    fetch,
    send,
    command: (operation: object | string) => send(PATHS.command, operation),
    query: (operation: object | string) => send(PATHS.query, operation),
  };
}
