import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { MemberClient } from '../../../../src/foreign/etcd/live/member-client.ts';
import { prepareOpenssl } from '../../../net/tls/openssl-keys.ts';

const { issue, bundle } = prepareOpenssl();

it('does not blame the network for a weak client key for etcd', async () => {
  issue('node', 'weak');
  const pem = readFileSync(bundle());
  const request = { method: 'GET', path: '/', bytesMax: 1 } as const;

  // OpenSSL refuses the key before anything connects.
  const result = await new MemberClient({ key: pem, cert: pem }).send('https://127.0.0.1:0', request, {
    timeoutMs: 60_000,
  });

  expect(result).toMatchObject({ cause: 'certificate', reason: expect.stringContaining('ee key too small') });
});
