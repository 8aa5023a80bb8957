import { expect, it, onTestFinished } from 'vitest';
import { NodeProbe } from '../../src/client/node-probe.ts';
import { startNode } from '../../src/index.ts';
import { buildObservation } from '../../src/operate/health/observation.ts';
import { findMovedNodes } from '../../src/operate/health/rules/address-and-tls-rules.ts';
import { reservePorts } from '../support/reserve-ports.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

it('a single node behind a tunnel is reported only once it has moved', async () => {
  const dataDir = temporaryDirectory();
  const [before = '', after = ''] = (await reservePorts(2)).map((port) => `127.0.0.1:${port}`);
  const probe = new NodeProbe(undefined);
  onTestFinished(() => probe.close());
  const diagnoseAt = async (listen: string) => {
    const node = await startNode({ dataDir, listen, logger: { info: () => {}, warn: () => {} } });
    onTestFinished(node.stop);
    await node.ready({ timeoutMs: 30_000 });
    const response = await probe.fetchReport(`http://${listen}`, { timeoutMs: 30_000 });
    await node.stop();
    return findMovedNodes(buildObservation([{ url: 'http://tunnel:1', response }], { knownNodes: [] }, 0));
  };

  expect(await diagnoseAt(before)).toEqual([]);
  expect(await diagnoseAt(after)).toMatchObject([
    { message: `node-1 is running at http://${after}, but the configuration lists it at http://${before}.` },
  ]);
});
