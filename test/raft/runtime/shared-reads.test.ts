import { describe, expect, it } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { toRaftError } from '../../../src/lib/errors.ts';
import { PENDING_READS_MAX } from '../../../src/lib/limits.ts';
import { calmCluster, outcomeOf, serverOf } from '../../support/sim-scenario.ts';

/** A leader of three nodes. `read` gives `done`, or the code of its error. */
async function startLeader() {
  const { cluster, leader } = await calmCluster(3);
  const server = serverOf(leader);
  await outcomeOf(cluster, server.command(encodeUtf8('put color blue')));
  const query = encodeUtf8('get color');
  const read = () =>
    server.query(query, 'linearizable').then(
      () => 'done',
      (error: unknown) => toRaftError(error).code,
    );
  const followers = cluster.nodes.filter((node) => node !== leader);
  return { cluster, followers, read, countWaitingReads: () => server.stats().queues.reads };
}

describe('linearizable reads on the leader', () => {
  it('share a confirmation only until the core has taken their group', async () => {
    const { cluster, followers, read, countWaitingReads } = await startLeader();
    const early = Promise.all([read(), read()]);
    await cluster.clock.run(cluster.clock.nowMs() + 1_000, () => countWaitingReads() === 2);
    const late = read();
    // The followers confirm the early reads, and fail before they hear of the late one.
    expect(await outcomeOf(cluster, early)).toEqual(['done', 'done']);
    for (const follower of followers) cluster.powerLoss(follower);
    expect(await outcomeOf(cluster, late)).toBe('no-leader');
  });

  it('are refused above the limit, and accepted again when the others have ended', async () => {
    const { cluster, read } = await startLeader();
    for (let round = 0; round < 2; round++) {
      const accepted = Promise.all(Array.from({ length: PENDING_READS_MAX }, read));
      expect(await outcomeOf(cluster, read())).toBe('too-many');
      expect(new Set(await outcomeOf(cluster, accepted))).toEqual(new Set(['done']));
    }
  });
});
