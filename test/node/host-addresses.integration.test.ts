import type { LookupAddress } from 'node:dns';
import { expect, it, onTestFinished, vi } from 'vitest';
import { startNode } from '../../src/index.ts';
import { reportLoopbackName } from '../../src/node/host-addresses.ts';
import { reservePorts } from '../support/reserve-ports.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

vi.mock('../../src/net/http/dns-lookup.ts', () => {
  const hosts: Record<string, string[]> = { all: ['127.0.0.2', '127.0.0.1'], own: ['127.0.1.1'], far: ['203.0.113.9'] };
  return {
    getResolvedAddresses: (name: string) => hosts[name] ?? [],
    lookUpHost: (name: string, _: object, done: (error: null, addresses: LookupAddress[]) => void) =>
      setImmediate(
        done,
        null,
        (hosts[name] ?? [name]).map((address) => ({ address, family: 4 })),
      ),
  };
});

it('a node joins through a name whose first address is its own', async () => {
  const [port] = await reservePorts(1);
  const logger = { info: vi.fn(), warn: vi.fn() };
  const first = await startNode({ dataDir: temporaryDirectory(), listen: `127.0.0.1:${port}`, logger });
  onTestFinished(first.stop);
  const second = await startNode({
    dataDir: temporaryDirectory(),
    id: 2,
    listen: `127.0.0.2:${port}`,
    join: `all:${port}`,
    logger,
  });
  onTestFinished(second.stop);
  await second.ready({ timeoutMs: 30_000 });
  expect(logger.warn).not.toHaveBeenCalledWith(expect.stringContaining('web page'));
});

it.each([
  ['own', 'far', 1],
  ['own', 'own', 0],
  ['own', 'all', 0],
  ['127.0.0.1', 'far', 0],
  ['0.0.0.0', 'far', 0],
])('listening on %s with a peer on %s gives %i warnings', async (host, peer, count) => {
  const logger = { info: vi.fn(), warn: vi.fn() };
  await reportLoopbackName({ listen: { host, port: 1 }, join: undefined, logger }, [`http://${peer}:2`]);
  expect(logger.warn.mock.calls).toEqual(Array(count).fill([expect.stringContaining('loopback address 127.0.1.1')]));
});
