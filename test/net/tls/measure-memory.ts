// Prints the KiB that this process keeps for each TLS connection of one kind. Needs --expose-gc.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { connect, createSecureContext, createServer } from 'node:tls';
import { MemberClient } from '../../../src/foreign/etcd/live/member-client.ts';
import { HttpServer } from '../../../src/net/http/http-server.ts';
import { TEXT_CONTENT_TYPE } from '../../../src/net/http/route.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { Credentials } from '../../../src/net/tls/credentials.ts';

const CONNECTIONS_PER_ROUND = 5;
const ROUNDS = 11;

const [directory = '', kind] = process.argv.slice(2);
const ours = await CertificateAuthority.create(directory);
const other = await CertificateAuthority.create(join(directory, 'other'));
const ca = readFileSync(join(directory, 'ca.crt'), 'utf8');
const issuer = kind === 'untrusted' ? other : ours;
const key = await issuer.issue({ name: 'app', role: 'read', hosts: [], days: kind === 'expired' ? -0.01 : 1 });
// A long chain makes a leak measurable with few connections.
const identity = { ca, key, cert: key + ca.repeat(50) };
const secureContext = createSecureContext(identity);

async function prepareIncoming(): Promise<() => Promise<unknown>> {
  const file = await ours.issueFile('node', { name: '1', role: 'peer', hosts: [], days: 1 });
  const handle = () => ({ status: 200, contentType: TEXT_CONTENT_TYPE, body: 'admitted' });
  const { port } = await new HttpServer({
    routes: [{ method: 'GET', path: '/', role: 'read', cost: { kind: 'control' }, bodyBytesMax: 0, handle }],
    headers: {},
    tls: { credentials: new Credentials([file]), acceptsPlain: false },
  }).listen({ port: 0 });
  return () => {
    const socket = connect({ host: '127.0.0.1', port, secureContext });
    socket.write('GET / HTTP/1.1\r\nhost: 127.0.0.1\r\nconnection: close\r\n\r\n');
    return text(socket);
  };
}

async function prepareOutgoing(): Promise<() => Promise<unknown>> {
  const server = createServer(identity, (socket) => socket.resume()).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = new MemberClient({ ca });
  return () => client.fetchPeerCertificate(`https://127.0.0.1:${(server.address() as AddressInfo).port}`, 60_000);
}

const ask = await (kind === 'outgoing' ? prepareOutgoing() : prepareIncoming());
const growths: number[] = [];
for (let round = 0; round < ROUNDS; round++) {
  const before = process.memoryUsage.rss();
  for (let count = 0; count < CONNECTIONS_PER_ROUND; count++) await ask();
  globalThis.gc?.();
  growths.push((process.memoryUsage.rss() - before) / 1024 / CONNECTIONS_PER_ROUND);
}
// The median ignores the rounds in which a heap grows or shrinks once.
const keptKib = growths.sort((a, b) => a - b)[ROUNDS >> 1];
process.stdout.write(JSON.stringify({ keptKib, answer: JSON.stringify(await ask()) }), () => process.exit());
