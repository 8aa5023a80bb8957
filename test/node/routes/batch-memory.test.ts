import { expect, it } from 'vitest';
import { BATCH_CALLS, BATCH_OUTCOMES } from '../../../src/client/protocol/call-batch.ts';
import { requirePresent } from '../../../src/lib/assert.ts';
import { toBytes } from '../../../src/lib/bytes.ts';
import { UNSENT_BYTES_MAX } from '../../../src/lib/limits.ts';
import { PATHS } from '../../../src/net/http/paths.ts';
import { createSender } from '../../../src/net/http/sender.ts';
import { createBatchRoutes } from '../../../src/node/routes/batch-routes.ts';
import type { RaftService } from '../../../src/raft/service.ts';

it('incomplete query batches hold a bounded total of large answers, and keep small ones', async () => {
  const large = new Uint8Array(1024 * 1024);
  const service = { query: async (query: Uint8Array) => (query.length > 0 ? large : query) };
  const routes = createBatchRoutes(
    () => service as unknown as RaftService,
    () => ({}),
  );
  const route = requirePresent(
    routes.find(({ path }) => path === PATHS.queryBatch),
    'route',
  );
  const isAnswered = async (isLarge: boolean) => {
    const body = BATCH_CALLS.encode([{ sequence: 0, body: new Uint8Array(Number(isLarge)) }]);
    const response = await route.handle({ headers: {}, sender: createSender({}), query: new URLSearchParams(), body });
    return BATCH_OUTCOMES.decode(toBytes(response.body))?.[0]?.status === 200;
  };
  const burst = Promise.all(Array.from({ length: 200 }, () => isAnswered(true)));
  expect(await isAnswered(false)).toBe(true);
  expect((await burst).filter(Boolean)).toHaveLength(UNSENT_BYTES_MAX / large.length);
  expect(await isAnswered(true)).toBe(true);
});
