import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { BATCH_CALLS } from '../../../src/client/protocol/call-batch.ts';
import { requirePresent } from '../../../src/lib/assert.ts';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { CALL_BATCH_RESPONSE_BYTES_MAX } from '../../../src/lib/limits.ts';
import { createGetQuery } from '../../../src/machines/kv/get-query.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { PATHS } from '../../../src/net/http/paths.ts';
import { READ_TYPED, SENDER } from '../../../src/raft/service.ts';
import { serveRequest } from '../../../src/testing/sim/clients/forward.ts';
import { calmCluster, outcomeOf, pause, serverOf } from '../../support/sim-scenario.ts';

const LARGE_BYTES = 200_000;

class OwnQueries extends KvMachine {
  override query(query: Uint8Array) {
    return super.query(query);
  }
}

async function start(role: string) {
  const { cluster, leader } = await calmCluster(3, {
    createMachine: () => (role === 'forwarding follower' ? new OwnQueries() : new KvMachine()),
    // Answering takes no simulated time, so any delay would put a forwarded renewal behind all local reads.
    ...(role === 'follower' && { network: { delayMsMin: 0, delayMsMax: 0, lossProbability: 0 } }),
  });
  await outcomeOf(cluster, serverOf(leader).command(encodeUtf8(`put large ${'x'.repeat(LARGE_BYTES)}`)));
  await outcomeOf(cluster, pause(cluster, 500));
  const server = serverOf(
    role === 'leader'
      ? leader
      : requirePresent(
          cluster.nodes.find((node) => node !== leader),
          'follower',
        ),
  );
  const read = (client: string, query: string) =>
    server.query(encodeUtf8(query), 'linearizable', { [SENDER]: { client } });
  return { cluster, leader, server, read };
}

describe.each(['leader', 'follower', 'forwarding follower'])('reads at a %s', (role) => {
  it.each([
    ['the read of another client', 'other', 'get small'],
    ['a renewal of the same client', 'busy', '{"op":"renew","leases":[1]}'],
  ])('do not hold back %s', async (_, client, query) => {
    const { cluster, server, read } = await start(role);
    let answered = 0;
    for (let i = 0; i < 500; i++)
      void server[READ_TYPED](createGetQuery('large'), { [SENDER]: { client: 'busy' } }).then(() => answered++);
    expect(
      await outcomeOf(
        cluster,
        read(client, query).then(() => answered),
      ),
    ).toBeLessThan(250);
  });

  it('compute one answer more than fits into their batch', async () => {
    const { cluster, server } = await start(role);
    const query = vi.spyOn(KvMachine.prototype, 'query');
    onTestFinished(() => query.mockRestore());
    const body = BATCH_CALLS.encode(new Array(64).fill({ sequence: 0, body: encodeUtf8('get large') }));
    await outcomeOf(cluster, serveRequest(server, 'any', { path: PATHS.queryBatch, headers: {}, body }));
    expect(query).toHaveBeenCalledTimes(Math.ceil(CALL_BATCH_RESPONSE_BYTES_MAX / LARGE_BYTES));
  });
});

it.each([
  ['busy', 'too-many'],
  ['silent', 'unreachable'],
])('fails a forwarded read that times out behind a %s leader with %s', async (state, code) => {
  const { cluster, leader, server, read } = await start('forwarding follower');
  if (state === 'silent') vi.spyOn(serverOf(leader), 'query').mockReturnValue(new Promise(() => {}));
  for (let i = 0; i < 1_500; i++) read('busy', 'get small').catch(() => {});
  const last = server.query(encodeUtf8('get small'), 'linearizable', { timeoutMs: 15, [SENDER]: { client: 'busy' } });
  expect(await outcomeOf(cluster, last)).toBe(code);
});
