import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { createClient } from '../../src/client/client.ts';
import { REQUEST_TIMEOUT_MS } from '../../src/lib/limits.ts';
import * as pauses from '../../src/lib/sys/sleep.ts';
import { startNode } from '../../src/node/start-node.ts';
import { nodeId } from '../../src/raft/model/brands.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const PUT = '{"type":"put","index":9,"key":"a","value":"1"}\n';

/** A server that answers each watch with the next of `streams` and ends it. After the last one, it is silent. */
async function startScript() {
  const script = { url: '', streams: [] as string[], unanswered: 0, isGone: false };
  const server = createServer((request, response) => {
    const isWatch = request.url?.startsWith('/raft/watch');
    if (isWatch && script.streams.length > 0) response.end(script.streams.shift());
    else if (isWatch) script.unanswered++;
    else if (!script.isGone) response.writeHead(404).end();
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close().closeAllConnections());
  return Object.assign(script, { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` });
}

function formatHeartbeat(...members: readonly { url: string }[]): string {
  return `${JSON.stringify({ type: 'heartbeat', index: 5, leaderId: '1', members: members.map(({ url }) => url) })}\n`;
}

async function readFirstChange(url: string) {
  using client = createClient({ servers: [url], timeoutMs: 60_000 });
  return (await client.watch({ key: 'a', from: 1 })[Symbol.asyncIterator]().next()).value;
}

it('a watch does not go back to a configured host that has left the cluster', async () => {
  const [old, next] = await Promise.all([startScript(), startScript()]);
  old.isGone = true;
  old.streams.push(formatHeartbeat(old, next) + formatHeartbeat(next));
  next.streams.push(formatHeartbeat(next), PUT);

  expect(await readFirstChange(old.url)).toMatchObject({ index: 9 });
  expect(old.unanswered).toBe(0);
});

it('a watch goes back to a gateway, although that is no member', async () => {
  const [gateway, member] = await Promise.all([startScript(), startScript()]);
  gateway.streams.push(formatHeartbeat(member), PUT);
  member.streams.push('', '');

  expect(await readFirstChange(gateway.url)).toMatchObject({ index: 9 });
  expect(member.unanswered).toBe(0);
});

it('a watch that a member has served goes back to its gateway if that answers', async () => {
  const [gateway, member] = await Promise.all([startScript(), startScript()]);
  gateway.streams.push(formatHeartbeat(member), PUT);
  member.streams.push(formatHeartbeat(member));

  expect(await readFirstChange(gateway.url)).toMatchObject({ index: 9 });
  expect(member.streams).toEqual([]);
});

async function start(id: string, join?: string) {
  const logger = { info: () => {}, warn: () => {} };
  const options = { id, dataDir: temporaryDirectory(), listen: '127.0.0.1:0', logger, onFailure: () => {} };
  const node = await startNode({ ...options, ...(join && { join }) });
  onTestFinished(() => node.stop());
  await node.ready({ timeoutMs: 60_000 });
  return node;
}

it('a new watch does not wait for a silent address while a member works', async () => {
  const [node, gone] = await Promise.all([start('1'), startScript()]);
  gone.isGone = true;
  using client = createClient({ servers: [node.url, gone.url], timeoutMs: 20_000 });
  const { index } = await client.put('a', '1');
  // No pause ends, so a watch that waits for the address uses up its time before the probe gives up.
  vi.spyOn(pauses, 'sleep').mockImplementation(() => new Promise(() => {}));
  onTestFinished(() => void vi.restoreAllMocks());

  const watch = client.watch({ key: 'a', from: index, timeoutMs: REQUEST_TIMEOUT_MS - 1000 })[Symbol.asyncIterator]();
  expect((await watch.next()).value).toMatchObject({ value: '1' });
});

it('a new watch that has a silent address goes to the member that answered, not to the first one', async () => {
  const [leader, gone] = await Promise.all([start('1'), startScript()]);
  const follower = await start('2', leader.url);
  gone.isGone = true;
  using client = createClient({ servers: [follower.url, leader.url, gone.url], timeoutMs: 20_000 });
  const { index } = await client.put('a', '1');
  vi.spyOn(pauses, 'sleep').mockImplementation(() => new Promise(() => {}));
  onTestFinished(() => void vi.restoreAllMocks());
  const onNotice = vi.fn();

  await client.watch({ key: 'a', from: index, onNotice })[Symbol.asyncIterator]().next();
  expect(onNotice).toHaveBeenCalledExactlyOnceWith(expect.objectContaining({ server: leader.url }));
});

it('a new watch starts at a member that its client has found', async () => {
  const old = await start('1');
  const next = await start('2', old.url);
  using client = createClient({ servers: [old.url], timeoutMs: 20_000 });
  await client.put('a', 'first');
  const voters = [{ id: nodeId('2'), url: next.url }];
  await next.client.changeConfiguration({ voters, learners: [], expectIndex: null, isForced: true });
  await old.stop();
  const { index } = await client.put('a', 'moved');

  const watch = client.watch({ key: 'a', from: index })[Symbol.asyncIterator]();
  expect((await watch.next()).value).toMatchObject({ value: 'moved' });
});
