import { readFileSync } from 'node:fs';
import { createServer as createHttpsServer } from 'node:https';
import { describe, expect, it } from 'vitest';
import { classifyProbeFailure } from '../../../../src/client/transport/response-outcome.ts';
import { MemberClient } from '../../../../src/foreign/etcd/live/member-client.ts';
import {
  createCredentials,
  getReason,
  listen,
  REQUEST,
  testRefusedHandshakes,
} from '../../../net/tls/refused-handshakes.ts';

describe('the client for etcd', () => {
  testRefusedHandshakes((url, { identity }) =>
    new MemberClient(identity.pem).send(url, { method: 'GET', path: '/', bytesMax: 1024 }, REQUEST).then(getReason),
  );
});

it('reports a refusal that arrives after the request, as with TLS 1.3', async () => {
  const { files, identity } = await createCredentials();
  const pem = readFileSync(files[0] ?? '');
  const url = await listen(createHttpsServer({ key: pem, cert: pem, requestCert: true }));

  const client = new MemberClient({ ca: identity.pem.ca });
  const result = await client.send(url, { method: 'GET', path: '/', bytesMax: 1024 }, REQUEST);

  expect(result.type === 'failed' && classifyProbeFailure(url, result)).toMatchObject({
    type: 'forbidden',
    reason: 'the TLS handshake was refused (tlsv13 alert certificate required)',
  });
});
