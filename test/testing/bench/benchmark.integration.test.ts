import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import type { MemberStatus } from '../../../src/client/protocol/schema.ts';
import { PATHS } from '../../../src/net/http/paths.ts';
import { measureSingleConnectionLimit } from '../../../src/testing/bench/benchmark.ts';
import { statusOf } from '../../cli/statuses.ts';

/** Starts a fake leader, node 1, in whose cluster node N takes N ms to store an entry. */
async function startLeader(parts: readonly MemberStatus['part'][]): Promise<string> {
  const members = parts.map((part, i) => ({ id: String(i + 1), part }));
  const peers = members.slice(1).map(({ id }) => ({ id, roundTrip: { p50Ms: Number(id) } }));
  const stats = { latencies: { disk: { recent: { p50Ms: 1 } } }, queues: {}, peers, history: {}, events: [] };
  const report = JSON.stringify({ status: { ...statusOf('1'), members }, stats });
  const server = createServer((request, response) => {
    // A closed connection ends the measurement early.
    response.setHeader('connection', 'close').end(request.url === PATHS.stats ? report : '{}');
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

it.each([
  [['voter', 'voter', 'voter'], 2],
  [['voter', 'learner', 'learner'], 1],
  [['voter', 'learner', 'learner', 'voter', 'voter'], 4],
  [['voter', 'leaving', 'leaving', 'joining', 'joining'], 4],
] as const)('the latency of a majority counts only voters: %j', async (parts, majorityMs) => {
  const load = { connections: 1, durationMs: 1, valueBytes: 1, keys: 1, readShare: 0, ratePerSecond: undefined };
  const url = await startLeader(parts);
  expect(await measureSingleConnectionLimit({ ...load, url, credentials: undefined })).toMatchObject({ majorityMs });
});
