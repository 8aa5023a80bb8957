import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createSecureServer } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { sendExchange } from '../../../src/net/http/exchange.ts';
import { openPool } from '../../../src/net/http/open-pool.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { Credentials } from '../../../src/net/tls/credentials.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

it('speaks HTTP/1.1 to a proxy that prefers HTTP/2', async () => {
  const authority = await CertificateAuthority.create(temporaryDirectory());
  const file = await authority.issueFile('proxy', { name: 'proxy', role: 'peer', hosts: ['127.0.0.1'], days: 1 });
  const pem = readFileSync(file);
  const versions: string[] = [];
  const proxy = createSecureServer({ key: pem, cert: pem, allowHTTP1: true }, (request, response) => {
    versions.push(request.httpVersion);
    response.end();
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  const url = `https://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const pool = openPool(url, 1, new Credentials([file]), { connectMs: 60_000 });
  onTestFinished(() => void [pool.destroy(), proxy.close()]);

  await sendExchange(pool, { method: 'GET', path: '/livez', headers: {}, timeoutMs: 60_000, responseBytesMax: 1024 });

  expect(versions).toEqual(['1.1']);
});
