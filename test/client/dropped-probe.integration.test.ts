import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { NodeProbe } from '../../src/client/node-probe.ts';

const RESULT = { type: 'refused', reason: 'nothing is listening' };

it.each([
  [2, RESULT],
  [Number.POSITIVE_INFINITY, undefined],
])('a probe through a balancer that drops %d connections gives %j', async (dropCount, expected) => {
  let count = 0;
  const server = createServer((request, response) =>
    count++ < dropCount ? request.socket.destroy() : response.end(JSON.stringify(RESULT)),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const probe = new NodeProbe(undefined);
  onTestFinished(() => {
    probe.close();
    server.close();
  });
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  expect(await probe.fetchReportVia(url, '2', { timeoutMs: 30_000 })).toEqual(expected);
  expect(count).toBeLessThan(10);
});
