import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { setImmediate as endTurn, setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { CommandStream } from '../../../src/node/forward/command-stream.ts';
import { systemClock } from '../../../src/raft/clock.ts';
import { createSocketDialer, wrapSocket } from '../../../src/raft/transport/socket-stream.ts';
import { serveStream } from '../../../src/raft/transport/stream-wire.ts';
import { eventually } from '../../support/eventually.ts';

const BATCH = Uint8Array.of(1);

it.each(['destroy', 'resetAndDestroy'] as const)(
  'takes no batch in the turn in which it learns that the leader has closed the connection (%s)',
  async (close) => {
    const sockets: Socket[] = [];
    const server = createServer().on('connect', (_, socket: Socket, head) => {
      sockets.push(socket);
      socket.write('HTTP/1.1 200 OK\r\n\r\n');
      serveStream(wrapSocket(socket, head, undefined), () => {}, { runCommands: async (_, batch) => batch });
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const stream = new CommandStream({
      url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
      clusterId: 'a',
      dial: createSocketDialer(undefined, 10_000),
      clock: systemClock,
      probeTimeoutMs: 10_000,
    });
    onTestFinished(() => {
      stream.close();
      server.close();
    });
    await eventually('the stream is in use', async () => (await stream.trySend(BATCH, 10_000))?.type === 'answered');

    // After a timer, the event loop reads its sockets, runs the immediates, and only then emits `close`.
    await sleep(1);
    for (const socket of sockets) socket[close]();
    await endTurn();
    expect(stream.trySend(BATCH, 10_000)).toBeUndefined();
  },
);
