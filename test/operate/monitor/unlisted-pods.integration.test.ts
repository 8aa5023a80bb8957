import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { startNode } from '../../../src/index.ts';
import { fetchClusterOverview } from '../../../src/operate/monitor/watch-cluster.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { eventually } from '../../support/eventually.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const toAddress = vi.hoisted(() => (host: string) => `127.0.1.1${/\d/.exec(host)}`);

vi.mock('node:dns', async (importOriginal) => {
  const dns = await importOriginal<typeof import('node:dns')>();
  return {
    ...dns,
    lookup: (host: string, ...rest: unknown[]) => Reflect.apply(dns.lookup, dns, [toAddress(host), ...rest]),
  };
});

/** Pods share a port, so each needs a loopback address of its own. */
it.runIf(process.platform === 'linux')(
  'status names the claims of removed pods that were scaled up again',
  async () => {
    vi.stubEnv('KUBERNETES_SERVICE_HOST', '127.0.0.1');
    onTestFinished(() => void vi.unstubAllEnvs());
    const [directory, [port]] = [temporaryDirectory(), await reservePorts(1)];
    const urls = [0, 1, 2].map((ordinal) => `http://raft-${ordinal}.raft:${port}`);
    const start = async (url: string, position: number) => {
      const listen = `${toAddress(new URL(url).hostname)}:${port}`;
      const address = { listen, advertise: url, peers: urls, autoJoin: true };
      const logger = { info: () => {}, warn: () => {} };
      const node = await startNode({ dataDir: join(directory, String(position)), ...address, logger });
      onTestFinished(node.stop);
      return node;
    };
    const nodes = await Promise.all(urls.map(start));
    await Promise.all(nodes.map((node) => node.ready({ timeoutMs: 60_000 })));
    const request = { voters: [{ id: nodeId('1'), url: urls[0] }], learners: [], expectIndex: null, isForced: true };
    await eventually('two pods are removed', () => nodes[0]?.client.changeConfiguration(request));

    const advice = await eventually('both are reported', async () => {
      const target = { servers: urls.slice(0, 1), localCluster: undefined, credentials: undefined };
      const { problems } = await fetchClusterOverview(target);
      const removed = problems.filter(({ message }) => message.endsWith('it was removed from the cluster.'));
      return removed.length === 2 ? removed.flatMap(({ suggestions }) => suggestions).join() : undefined;
    });

    expect(advice).toContain('kubectl delete pvc/data-raft-1 pod/raft-1 --wait=false');
    expect(advice).toContain('kubectl delete pvc/data-raft-2 pod/raft-2 --wait=false');
  },
);
