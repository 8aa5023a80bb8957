import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import { createClient } from '../../src/client/client.ts';
import type { RaftClient } from '../../src/client/client-types.ts';
import { ClusterChoice } from '../../src/client/cluster-choice.ts';
import { createLightClient } from '../../src/client/http-client.ts';
import { decodeUtf8, encodeUtf8 } from '../../src/lib/bytes.ts';
import { statusOf } from '../cli/statuses.ts';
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

it.each([
  ['a read', (client: RaftClient) => client.query('anything')],
  ['statusAll', (client: RaftClient) => client.statusAll()],
])('the answer to %s corrects a slow sample of the link', async (_, call) => {
  const service = fakeService({
    status: () => ({ ...IDLE_STATUS, role: 'leader', leaderId: IDLE_STATUS.id }),
    query: async () => encodeUtf8('value'),
  });
  const node = await startNode({ identity: identity(IDLE_STATUS.id), service });
  closing.push(node.stop);
  const choice = new ClusterChoice({ servers: [node.url] });
  using client = createLightClient({ servers: node.url, timeoutMs: 30_000 }, choice);
  // From here on, the client knows its leader, and a read makes no survey.
  await client.query('anything');
  const hourMs = 3_600_000;
  const clock = vi.spyOn(performance, 'now').mockReturnValue(0);
  const answerLate = async (server: string) => {
    clock.mockReturnValue(hourMs);
    return { server, type: 'status', status: statusOf('1') } as const;
  };
  await choice.link.survey(answerLate, (ask) => Promise.all([ask(node.url)]), { timeoutMs: 500, contactMs: 0 });
  clock.mockRestore();
  expect(choice.link.stretch(500)).toBeGreaterThan(hourMs);

  await call(client);
  expect(choice.link.stretch(500)).toBeLessThan(hourMs);
});
