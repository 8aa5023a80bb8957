import { request } from 'node:http';
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { PEER_TIMEOUT_MS } from '../../lib/limits.ts';
import { HttpAgents } from '../../net/http/agents.ts';
import { STREAM_TARGET } from '../../net/http/paths.ts';
import { isPlaintextForbidden, type TlsOptions } from '../../net/http/tls-connections.ts';
import { classifyTlsError, describeTlsError, type TlsCause } from '../../net/http/tls-problem.ts';
import { parseCertificateSubject } from '../../net/tls/roles.ts';
import type { Accept, Dial, Stream, StreamEvents } from './stream.ts';

/** A peer whose machine has lost power does not close its connections. */
const KEEP_ALIVE_MS = 10_000;

/**
 * Connects to the HTTP server of a node and leaves HTTP: with CONNECT, because with an `Upgrade`, `node:http` would also
 * take the connections of clients that merely offer HTTP/2.
 *
 * `failed` is called if a peer cannot be reached because of its certificate. `problem` is a clause about the peer.
 */
export function socketDial(
  tls: TlsOptions | undefined,
  failed: (url: string, problem: string, cause?: TlsCause) => void = () => {},
): Dial {
  const agents = new HttpAgents({}, tls?.credentials);
  return (url, events) => {
    const early: Uint8Array[] = [];
    let stream: Stream | undefined;
    const agent = isPlaintextForbidden(url, tls) ? undefined : agents.findAgent(url);
    if (agent === undefined) {
      const isPlain = url.startsWith('http:');
      failed(
        url,
        isPlain ? 'this address is not encrypted' : 'it needs TLS, and this node has no certificate',
      );
      setImmediate(() => events.closed());
      return DEAD;
    }
    const connecting = request(new URL(url), { method: 'CONNECT', path: STREAM_TARGET, agent });
    connecting.setTimeout(PEER_TIMEOUT_MS, () => connecting.destroy());
    connecting.once('error', (error: NodeJS.ErrnoException) => {
      const problem = describeTlsError(error);
      if (problem !== undefined) failed(url, problem, classifyTlsError(error.code));
      events.closed();
    });
    connecting.once('connect', (response, socket, head) => {
      const certifiedId = nodeBehind(socket as Socket);
      if (response.statusCode !== 200 || certifiedId === null) socket.destroy();
      stream = socketStream(socket as Socket, head, certifiedId ?? undefined)(events);
      for (const bytes of early.splice(0)) stream.write(bytes);
    });
    connecting.end();
    return {
      write: (bytes) => (stream === undefined ? void early.push(bytes) : stream.write(bytes)),
      get waitingBytes() {
        return stream?.waitingBytes ?? 0;
      },
      get certifiedId() {
        return stream?.certifiedId;
      },
      close: () => (stream === undefined ? void connecting.destroy() : stream.close()),
    };
  };
}

/** A connection that cannot be made. */
const DEAD: Stream = { waitingBytes: 0, certifiedId: undefined, write: () => {}, close: () => {} };

/** The id in the certificate of a server; undefined without TLS, and null if it is not the certificate of a node. */
function nodeBehind(socket: Socket): string | null | undefined {
  if (!(socket instanceof TLSSocket)) return undefined;
  const caller = parseCertificateSubject({ ...socket.getPeerCertificate().subject });
  return caller?.role === 'peer' ? caller.name : null;
}

/** The stream of a connected socket. `head` was already read from it. */
export function socketStream(socket: Socket, head: Uint8Array, certifiedId: string | undefined): Accept {
  return (events: StreamEvents) => {
    socket.setTimeout(0).setNoDelay(true).setKeepAlive(true, KEEP_ALIVE_MS);
    // It is followed by `close`.
    socket.on('error', () => {});
    // Sockets of `node:http` stay half open otherwise.
    socket.once('end', () => socket.destroy());
    socket.once('close', () => events.closed());
    // A `Buffer` has a `slice` that does not copy.
    socket.on('data', ({ buffer, byteOffset, length }) =>
      events.data(new Uint8Array(buffer, byteOffset, length)),
    );
    if (head.length > 0) socket.unshift(head);
    return {
      write: (bytes) => {
        if (socket.writable) socket.write(bytes);
      },
      get waitingBytes() {
        return socket.writableLength;
      },
      certifiedId,
      close: () => void socket.destroy(),
    };
  };
}
