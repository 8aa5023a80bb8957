// Prints the KiB that this process keeps for each TLS connection to a member. Needs --expose-gc.

import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { createServer } from 'node:tls';
import { MemberClient } from '../../../../src/foreign/etcd/live/member-client.ts';
import { ca, identity, printKeptMemory } from '../../../net/tls/kept-memory.ts';

async function prepareOutgoing(): Promise<() => Promise<unknown>> {
  const server = createServer(identity, (socket) => socket.resume()).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = new MemberClient({ ca });
  return () => client.fetchPeerCertificate(`https://127.0.0.1:${(server.address() as AddressInfo).port}`, 60_000);
}

await printKeptMemory(await prepareOutgoing());
