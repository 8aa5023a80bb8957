import { readFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { loadCredentials } from '../../../../src/cli/cluster/find-cluster.ts';
import { MemberClient } from '../../../../src/foreign/etcd/live/member-client.ts';
import { ETCD_REQUESTS } from '../../../../src/foreign/etcd/live/requests.ts';
import { CertificateAuthority } from '../../../../src/net/tls/authority.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

it('an expired peer certificate is read without a request', async () => {
  const authority = await CertificateAuthority.create(join(temporaryDirectory(), 'tls'));
  const file = await authority.issueFile('m1', { name: 'm1', role: 'peer', hosts: ['127.0.0.1'], days: -2 });
  const pem = readFileSync(file);
  const onRequest = vi.fn();
  const server = createServer({ cert: pem, key: pem, requestCert: true }, onRequest);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  expect((await new MemberClient().fetchPeerCertificate(url, 10_000))?.endsMs).toBeLessThan(Date.now());
  expect(onRequest).not.toHaveBeenCalled();
});

it('a renewed certificate is seen after a minute', async () => {
  const authority = await CertificateAuthority.create(join(temporaryDirectory(), 'tls'));
  const issue = async (name: string, days: number) => {
    const file = await authority.issueFile(name, { name, role: 'peer', hosts: ['127.0.0.1'], days });
    const { ca, cert, key } = (await loadCredentials([file]))?.identity.pem ?? {};
    return { ca, cert, key };
  };
  const [old, renewed] = [await issue('old', 2), await issue('new', 90)];
  const server = createServer(old, (_, response) => void response.end('{}'));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const client = new MemberClient({ ca: old.ca });
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => {
    vi.useRealTimers();
    client.close();
    server.close();
  });
  const daysLeft = async () => {
    await client.send(url, ETCD_REQUESTS.version, { timeoutMs: 10_000 });
    return Math.round(((client.getCertificateValidity(url)?.endsMs ?? 0) - Date.now()) / 86_400_000);
  };
  expect(await daysLeft()).toBe(2);
  server.setSecureContext(renewed);
  expect(await daysLeft()).toBe(2);
  vi.advanceTimersByTime(60_000);
  expect(await daysLeft()).toBe(90);
});
