import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { createClient } from '../../src/client/client.ts';
import { decodeUtf8, encodeUtf8 } from '../../src/lib/bytes.ts';
import { closeAfterEach, fakeService, IDLE_STATUS, identity, startNode } from '../raft/transport/nodes.ts';

const closing = closeAfterEach();

it('a patient client gets a read that takes longer than its first attempt', async () => {
  const service = fakeService({
    status: () => ({ ...IDLE_STATUS, role: 'leader', leaderId: IDLE_STATUS.id }),
    query: () => sleep(2_000, encodeUtf8('late')),
  });
  const node = await startNode({ identity: identity(IDLE_STATUS.id), service });
  closing.push(node.stop);
  using client = createClient({ servers: node.url, timeoutMs: 30_000 });

  expect(decodeUtf8(await client.query('anything'))).toBe('late');
});
