import { mkdtemp, rm } from 'node:fs/promises';
import { createServer as createHttpServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { decodeUtf8 } from '../../../src/lib/bytes.ts';
import { EchoMachine } from '../../../src/machines/echo-machine.ts';
import { createServer } from '../../../src/node/create-server.ts';
import { httpTransport } from '../../../src/node/http-transport.ts';
import type { Request } from '../../../src/raft/core/messages.ts';
import { logIndex, nodeId, term } from '../../../src/raft/model/brands.ts';
import { encodeHello } from '../../../src/raft/transport/hello-header.ts';
import { decodeResponse, encodeRequest } from '../../../src/raft/transport/message-json.ts';
import { eventually } from '../../support/eventually.ts';
import { idsOf, type RecordedExchange, readExchanges, replay } from './exchanges.ts';
import { helloOf } from './hellos.ts';
import { closeAfterEach, fakeService, identity, startNode } from './nodes.ts';

const EXCHANGES = readExchanges();
const IDS = idsOf(EXCHANGES);

const closing = closeAfterEach();

/** Compares an answer with the recorded one: all of it, but for the words of an error that are our own. */
function expectSame(
  answer: Awaited<ReturnType<typeof replay>>,
  { status, contentType, ...exchange }: RecordedExchange,
) {
  expect(answer).toMatchObject({ status, contentType });
  if (exchange.path !== '/raft/setconfiguration') expect(answer.response).toEqual(exchange.response);
  else expect(JSON.parse(decodeUtf8(answer.response))).toEqual({ error: expect.any(String) });
}

describe('every request that was recorded between nodes of the original', () => {
  let current: RecordedExchange | undefined;
  const received: Request[] = [];

  /** A node whose state is always the one in which the original gave the recorded answer. */
  async function start(id: string): Promise<string> {
    const recorded = () => current?.response ?? new Uint8Array();
    const node = await startNode({
      identity: identity(id),
      answer: (message) => {
        received.push(message);
        return decodeResponse(message.type, recorded());
      },
      service: fakeService({
        command: async (command) => {
          expect(new Uint8Array(command)).toEqual(current?.request);
          return { index: logIndex(1), term: term(1), response: recorded() };
        },
      }),
    });
    closing.push(() => node.stop());
    return node.url;
  }

  it('is answered with the same status, content type and bytes, and read exactly', async () => {
    const urls = new Map<number, string>();
    for (const [to, id] of IDS) urls.set(to, await start(id));
    expect(EXCHANGES).toHaveLength(61);
    for (const exchange of EXCHANGES) {
      current = exchange;
      expectSame(await replay(urls.get(exchange.to) ?? '', exchange), exchange);
    }
    const rpcs = EXCHANGES.filter(({ path, status }) => /requestvote|appendentries/.test(path) && status === 200);
    expect(received.map((message) => decodeUtf8(encodeRequest(message)))).toEqual(
      rpcs.map((exchange) => decodeUtf8(exchange.request)),
    );
  });
});

describe('a real node in the place of the recorded third one', () => {
  it('answers as that did, and ends with its log', async () => {
    const directory = await mkdtemp(join(tmpdir(), 'replay-'));
    closing.push(() => rm(directory, { recursive: true }));
    let current: RecordedExchange | undefined;
    let clusterId: string | undefined;
    let greetings = 0;
    /** Another member, which introduces itself, and leads as far as requests are forwarded to it. */
    const startOther = async (id: string): Promise<string> => {
      const other = createHttpServer((request, response) => {
        request.resume();
        if (request.url === '/raft/greeting' && clusterId !== undefined) {
          greetings++;
          const hello = encodeHello(helloOf(id, { clusterId, machine: 'echo' }));
          response.writeHead(200, { 'raft-hello': hello }).end(id);
          return;
        }
        request.once('end', () =>
          response.writeHead(200, { 'raft-index': '1', 'raft-term': '1' }).end(current?.response),
        );
      });
      await new Promise<void>((resolve) => other.listen(0, '127.0.0.1', resolve));
      closing.push(() => new Promise((resolve) => other.close(resolve)));
      return `http://127.0.0.1:${(other.address() as AddressInfo).port}`;
    };
    const peers = await Promise.all(
      [...IDS].map(async ([to, id]) => ({
        id: nodeId(id),
        url: to === 3 ? 'http://127.0.0.1:1' : await startOther(id),
      })),
    );
    const server = createServer({
      id: IDS.get(3) ?? '',
      dataDir: join(directory, 'data'),
      apply: new EchoMachine(),
      // It never campaigns by itself.
      timing: { electionTimeoutMsMin: 600_000, electionTimeoutMsMax: 600_000, heartbeatMs: 60_000 },
    });
    const url = await httpTransport(server, { port: 0, protocol: 'http' });
    server.setConfiguration(peers);
    await server.start();
    closing.push(() => server.stop());
    const { headers } = await fetch(`${url}/raft/id`);
    clusterId = headers.get('raft-cluster-id') ?? '';
    // It votes once a majority has found its data complete; it has taken the first answers before it greets again.
    await eventually('the node has greeted both others twice', () => greetings >= 4 || undefined);
    const exchanges = EXCHANGES.filter((exchange) => exchange.to === 3);
    expect(exchanges.length).toBeGreaterThan(20);
    for (const exchange of exchanges) {
      current = exchange;
      expectSame(await replay(url, exchange), exchange);
    }
    const status = await (await fetch(`${url}/raft/status`)).json();
    expect(status).toMatchObject({
      leaderId: IDS.get(1),
      term: 1,
      lastIndex: 11,
      commitIndex: 10,
      votedFor: IDS.get(1),
    });
  });
});
