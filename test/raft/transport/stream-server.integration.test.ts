import { connect, type Socket } from 'node:net';
import { describe, expect, it } from 'vitest';
import { EMPTY_BYTES, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { SMALL_BODY_BYTES_MAX } from '../../../src/lib/limits.ts';
import { STREAM_TARGET } from '../../../src/net/http/paths.ts';
import { encodeHello } from '../../../src/raft/transport/hello-header.ts';
import { encodeStreamFrame } from '../../../src/raft/transport/stream-frames.ts';
import { helloOf } from './hellos.ts';
import { closeAfterEach, identity, startNode, type TestNodeOptions } from './nodes.ts';

const HELLO = 0;
const GREETING = 1;
const APPEND_ENTRIES = 9;

const closing = closeAfterEach();

/** A client that has opened a stream to a node, as any program can. */
async function openStream(options: Partial<TestNodeOptions> = {}) {
  const node = await startNode({ identity: identity('2'), ...options });
  closing.push(() => node.stop());
  const socket: Socket = connect(node.port, '127.0.0.1');
  closing.push(() => socket.destroy());
  socket.on('error', () => {});
  const closed = new Promise<void>((resolve) => socket.once('close', () => resolve()));
  const connected = new Promise<void>((resolve) => socket.once('data', () => resolve()));
  socket.write(`CONNECT ${STREAM_TARGET} HTTP/1.1\r\nHost: a\r\n\r\n`);
  await connected;
  const send = (kind: number, text: string, data = EMPTY_BYTES) =>
    socket.write(encodeStreamFrame({ kind, requestId: 1, fields: encodeUtf8(text), data }));
  return { node, socket, closed, send };
}

describe('a node ends the stream of a client', () => {
  const hello = encodeHello(helloOf('7'));
  const long = new Uint8Array(SMALL_BODY_BYTES_MAX);
  it.each<[string, readonly (readonly [kind: number, text: string, data?: Uint8Array<ArrayBuffer>])[]]>([
    ['that does not introduce itself', [[GREETING, '']]],
    ['whose hello is malformed', [[HELLO, '{']]],
    ['that gives an address which no node can have', [[HELLO, encodeHello({ ...helloOf('7'), url: 'ftp://a' })]]],
    [
      'that sends an unknown kind of frame',
      [
        [HELLO, hello],
        [99, ''],
      ],
    ],
    [
      'that sends AppendEntries without its numbers',
      [
        [HELLO, hello],
        [APPEND_ENTRIES, 'x'],
      ],
    ],
    [
      'that sends a long frame before it is admitted',
      [
        [HELLO, hello],
        [GREETING, '', long],
      ],
    ],
  ])('%s', async (_, frames) => {
    const { closed, send, node } = await openStream({ answer: () => undefined });
    for (const frame of frames) send(...frame);
    await closed;
    expect((await fetch(`${node.url}/raft/id`)).status).toBe(200);
  });

  it('that has ended its side', async () => {
    const { closed, socket } = await openStream();
    socket.end();
    await closed;
  });
});

it('a node that stops does not wait for streams', async () => {
  const { node, closed } = await openStream();
  await node.stop();
  await closed;
});
