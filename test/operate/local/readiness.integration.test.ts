import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { createCluster } from '../../../src/operate/local/cluster-file.ts';
import { waitForLeader } from '../../../src/operate/local/readiness.ts';
import { statusOf } from '../../cli/statuses.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const [CHILD_PID, OTHER_PID] = [100, 200];

it('does not take another process on the port for the node that it launched', async () => {
  const pids = [OTHER_PID, OTHER_PID];
  const server = createServer((_, response) => {
    response.setHeader('content-type', 'application/json');
    response.end(JSON.stringify(statusOf('1', { pid: pids.shift() ?? CHILD_PID })));
  });
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const ports = [(server.address() as AddressInfo).port];
  const cluster = await createCluster(temporaryDirectory(), { machine: 'kv', ports });
  const children = cluster.nodes.map((node) => ({
    node,
    pid: CHILD_PID,
    credentials: undefined,
    outputStartOffset: 0,
    exited: new Promise<never>(() => {}),
    kill() {},
  }));
  const { signal } = new AbortController();

  const { leader } = await waitForLeader(cluster, children, { signal, onWait() {}, onFailure() {} });

  expect(leader.pid).toBe(CHILD_PID);
});
