// Prints the KiB that this process keeps for each TLS connection of one kind. Needs --expose-gc.

import { text } from 'node:stream/consumers';
import { connect, createSecureContext } from 'node:tls';
import { HttpServer } from '../../../src/net/http/http-server.ts';
import { TEXT_CONTENT_TYPE } from '../../../src/net/http/route.ts';
import { Credentials } from '../../../src/net/tls/credentials.ts';
import { identity, ours, printKeptMemory } from './kept-memory.ts';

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

await printKeptMemory(await prepareIncoming());
