import { describe, expect, it, onTestFinished } from 'vitest';
import { KvMachine, startNode } from '../../../src/index.ts';
import { decodeUtf8, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { RawClient } from '../../support/raw-client.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

/** Only `node:http` sends this header, so it tells which path has served a request. */
const NODE_HTTP_HEADER = /^keep-alive: /im;

/** Starts a node that has the key `color`. */
async function startStore(machine = new KvMachine()) {
  const logger = { info: () => {}, warn: () => {} };
  const node = await startNode({ machine, dataDir: temporaryDirectory(), listen: '127.0.0.1:0', logger });
  onTestFinished(() => node.stop());
  await node.client.put('color', 'blue', { timeoutMs: 60_000 });
  const connect = () => {
    const client = new RawClient(Number(new URL(node.url).port));
    onTestFinished(() => client.destroy());
    return client;
  };
  return { url: node.url, connect };
}

const formatGet = (path: string) => `GET ${path} HTTP/1.1\r\nHost: a\r\n\r\n`;

describe('the fast path of a node', () => {
  it('answers all of many connections that are opened at once', async () => {
    const { connect } = await startStore();
    const clients = Array.from({ length: 200 }, connect);
    for (const client of clients) client.send(formatGet('/kv/color'));
    for (const response of await Promise.all(clients.map((client) => client.until('\r\n\r\n')))) {
      expect(response).toMatch(/^HTTP\/1\.1 200 .*blue$/s);
      expect(response).not.toMatch(NODE_HTTP_HEADER);
    }
  });

  it('keeps a connection after a status request', async () => {
    const client = (await startStore()).connect();
    client.send(formatGet('/raft/status'));
    await client.until('"role":"leader"');
    client.send(formatGet('/kv/color?consistency=linearizable'));
    expect(await client.until('blue')).not.toMatch(NODE_HTTP_HEADER);
    client.send(formatGet('/nowhere'));
    expect(await client.until('not-found')).toMatch(NODE_HTTP_HEADER);
  });
});

describe('GET /kv/KEY', () => {
  it.each([
    ['a text', 'BLUE'],
    ['a number', 7],
  ])('uses the query of a subclass of KvMachine, whose value is %s', async (_, value) => {
    class OwnMachine extends KvMachine {
      override query(query: Uint8Array): Uint8Array {
        return encodeUtf8(JSON.stringify({ ...JSON.parse(decodeUtf8(super.query(query))), value }));
      }
    }
    const { url } = await startStore(new OwnMachine());
    const response = await fetch(`${url}/kv/color`, { signal: AbortSignal.timeout(5_000) });
    expect(await response.text()).toBe(String(value));
  });
});
