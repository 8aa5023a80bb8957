import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { buildClusterView } from '../../../src/client/admin/cluster-view.ts';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { HEADERS } from '../../../src/net/http/paths.ts';
import { BackupSource } from '../../../src/operate/backup/source.ts';
import { logIndex, term } from '../../../src/raft/model/brands.ts';

async function sourceOf(...listeners: RequestListener[]): Promise<BackupSource> {
  const servers: string[] = [];
  for (const listener of listeners) {
    const server = createServer((request, response) => listener(request, response.setHeader(HEADERS.clusterId, 'c')));
    server.listen(0, '127.0.0.1');
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    servers.push(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  }
  const view = buildClusterView(
    servers.map((url) => ({ url, status: undefined })),
    servers.map((url, at) => ({ id: String(at + 1), name: null, url })),
  );
  const source = new BackupSource({ servers, localCluster: undefined, credentials: undefined }, view);
  onTestFinished(() => source.close());
  return source;
}

const compacted: RequestListener = (_, response) =>
  response.writeHead(410).end(JSON.stringify({ error: { code: 'compacted', message: 'Gone.', suggestions: [] } }));

it.each([
  ['waits for a node that is briefly away', 2, 'served'],
  ['accepts a gap if that node stays away', Number.POSITIVE_INFINITY, 'compacted'],
])('a backup %s', async (_, failures, outcome) => {
  let asked = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => 4_000 * asked);
  onTestFinished(() => clock.mockRestore());
  const source = await sourceOf(compacted, (_, response) =>
    asked++ < failures ? response.destroy() : response.writeHead(200, { [HEADERS.commitIndex]: 4 }).end(),
  );
  expect(
    await source.readPage(5).then(
      () => 'served',
      (error) => error.code,
    ),
  ).toBe(outcome);
});

/** A log from index 5 on, with one entry for each letter. */
const buildEntries = (letters: string) =>
  [...letters].map((letter, at) => ({ index: logIndex(5 + at), term: term(1), command: encodeUtf8(letter) }));

function serving(letters: string, { hasLeader = true } = {}): RequestListener {
  const headers = hasLeader ? { [HEADERS.commitIndex]: 4 + letters.length } : {};
  return (_, response) => response.writeHead(200, headers).end(encodeFrames(buildEntries(letters)));
}

it.each([
  ['a lagging follower', serving('')],
  ['a node of another history that has no leader', serving('xyz', { hasLeader: false })],
])('a backup passes over %s', async (_, first) => {
  const source = await sourceOf(first, serving('ab'));
  const page = await source.readAfter(buildEntries('a'));
  expect(page?.frames).toEqual(encodeFrames(buildEntries('ab').slice(1)));
});

it('a backup reconnects to a load balancer that has picked a node without a leader', async () => {
  let firstSocket: unknown;
  const source = await sourceOf((request, response) => {
    firstSocket ??= request.socket;
    (request.socket === firstSocket ? serving('', { hasLeader: false }) : serving('a'))(request, response);
  });
  await expect(source.readPage(5)).rejects.toMatchObject({ code: 'no-leader' });
  expect((await source.readPage(5)).entries).toHaveLength(1);
});

it('a backup takes the earliest clock of the nodes', async () => {
  const showing =
    (timeMs: number): RequestListener =>
    (_, response) =>
      response.writeHead(200, { date: new Date(timeMs).toUTCString() }).end();
  const source = await sourceOf(showing(9_000), showing(5_000), (_, response) => response.destroy());
  expect(await source.readEarliestClockMs()).toBe(5_000);
});
