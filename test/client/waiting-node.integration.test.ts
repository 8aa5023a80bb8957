import { setTimeout as delay } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { fetchClusterView } from '../../src/client/admin/cluster-view.ts';
import { createClient, startNode } from '../../src/index.ts';
import type { Life } from '../../src/node/open-node.ts';
import { serveWhileWaiting } from '../../src/node/waiting-node.ts';
import { reservePorts } from '../support/reserve-ports.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

/** Waits as a node does until `ask` has had an answer, and closes its port. The real gap is too short to be hit at will. */
async function waitOnce(port: number, ask: () => void): Promise<void> {
  const asked = Promise.withResolvers<void>();
  const waitReason = {
    get text() {
      asked.resolve();
      return 'it is looking for its cluster';
    },
    set text(_) {},
  };
  const options = { id: '1', dataDir: temporaryDirectory(), listen: { host: '127.0.0.1', port }, logger: console };
  await serveWhileWaiting({ options, waitReason } as unknown as Life, async () => {
    ask();
    await asked.promise;
    await delay(1);
  });
}

const ENTRANCES = {
  client: async (url: string) => {
    using client = createClient({ servers: url, timeoutMs: 60_000 });
    return await client.leader().then(Boolean, () => false);
  },
  administration: async (url: string) =>
    (await fetchClusterView({ servers: [url], localCluster: undefined, credentials: undefined }, 60_000)).leader !==
    undefined,
};

it.each(Object.entries(ENTRANCES))('the %s waits while a waiting node reopens its port', async (_, findsLeader) => {
  const [port = 0] = await reservePorts(1);
  let found: Promise<boolean> | undefined;
  await waitOnce(port, () => (found = findsLeader(`http://127.0.0.1:${port}`)));
  // Long enough for a caller that gives up to do so.
  await Promise.race([found, delay(300)]);
  await using _node = await startNode({ dataDir: temporaryDirectory(), listen: `127.0.0.1:${port}` });

  expect(await found).toBe(true);
});

it('a waiting node that has stopped for good counts as down long before the timeout', async () => {
  const [port = 0] = await reservePorts(1);
  using client = createClient({ servers: `http://127.0.0.1:${port}`, timeoutMs: 60_000 });
  let failure: Promise<unknown> | undefined;
  await waitOnce(port, () => (failure = client.leader().catch((error: unknown) => error)));

  expect(await failure).toMatchObject({ code: 'unreachable' });
});
