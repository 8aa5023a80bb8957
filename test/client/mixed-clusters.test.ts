import { expect, it } from 'vitest';
import { createClient } from '../../src/client/client.ts';
import { nodeId } from '../../src/raft/model/brands.ts';
import { closeAfterEach, fakeService, IDLE_STATUS, identity, startNode } from '../raft/transport/nodes.ts';

const closing = closeAfterEach();

async function startLeader(clusterId: string): Promise<string> {
  const service = fakeService({ status: () => ({ ...IDLE_STATUS, role: 'leader', leaderId: nodeId('1') }) });
  const node = await startNode({ identity: identity('1', clusterId), service });
  closing.push(node.stop);
  return node.url;
}

it('a new client refuses servers of different clusters, however often it is retried', async () => {
  const servers = await Promise.all(['cluster-a', 'cluster-b', 'cluster-c'].map(startLeader));
  using client = createClient({ servers, timeoutMs: 60_000, serverTimeoutMs: 60_000 });

  for (let attempt = 0; attempt < 3; attempt++)
    await expect(client.command('put a 1')).rejects.toThrow('belong to different clusters');
});
