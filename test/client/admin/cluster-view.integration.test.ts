import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { fetchClusterView } from '../../../src/client/admin/cluster-view.ts';
import { PATHS } from '../../../src/net/http/paths.ts';
import { IDLE_STATUS } from '../../raft/transport/nodes.ts';

it('finds a leader that was elected while a relay used up the wait', async () => {
  let leaderId = '1';
  const progress = { matchIndex: null, lag: null, isHeard: null };
  const members = ['1', '2', '3'].map((id) => ({ id, url: null, part: 'voter', ...progress }));
  const common = { ...IDLE_STATUS, clusterId: 'c', incarnation: 'i', version: '0.0.0', pid: 1, machine: 'kv', members };
  const listen = async (id: string) => {
    const server = createServer(({ url }, response) => {
      if (url?.startsWith(PATHS.peer)) leaderId = '2';
      response.setHeader('raft-cluster-id', 'c');
      response.end(JSON.stringify({ ...common, id, leaderId, role: id === leaderId ? 'leader' : 'follower' }));
    }).listen(0, '127.0.0.1');
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  };
  const servers = await Promise.all(['2', '3'].map(listen));
  const view = await fetchClusterView(
    { servers, localCluster: undefined, credentials: undefined, allowsRelay: true },
    1,
  );
  expect(view).toMatchObject({ leader: { id: '2' }, unresponsiveLeaderId: undefined });
});
