import { expect, it, vi } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { EchoMachine } from '../../../src/machines/echo-machine.ts';
import { SimCluster } from '../../../src/testing/sim/cluster.ts';
import { nextLeader, outcomeOf, serverOf } from '../../support/sim-scenario.ts';

it("a user's machine gets none of the store's rules, and its own attach is not called", async () => {
  const attach = vi.fn();
  const cluster = new SimCluster({
    seed: 1,
    size: 3,
    network: { delayMsMin: 0, delayMsMax: 2, lossProbability: 0 },
    diskMsMax: 1,
    limits: {},
    createMachine: () => Object.assign(new EchoMachine(), { attach }),
  });
  for (const node of cluster.nodes) cluster.start(node);
  const server = serverOf(await nextLeader(cluster));

  // The store would correct the first command, and refuse the second.
  for (const text of [' put\ta\t1', '{"op":"release","lease":1,"lock":"raft/stop/1/1"}']) {
    const result = await outcomeOf(cluster, server.command(encodeUtf8(text), { lacksAdmin: true }));
    expect(result).toMatchObject({ response: encodeUtf8(text) });
  }
  const renew = encodeUtf8('{"op":"renew","leases":[1]}');
  for (const consistency of ['stale', 'linearizable'] as const)
    expect(await outcomeOf(cluster, server.query(renew, consistency, { isReadOnly: true }))).toEqual(renew);
  const reservation = server.reserveStop({ id: server.id, ttlMs: 5_000, owner: 'ann' });
  expect(await outcomeOf(cluster, reservation)).toBe('unsupported');
  expect(server.stats()).toMatchObject({ leases: 0, locks: { count: 0, first: [] } });
  expect(attach).not.toHaveBeenCalled();
});
