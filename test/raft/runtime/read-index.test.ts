import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { decodeUtf8, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { RaftError } from '../../../src/lib/errors.ts';
import { sleepOnClock } from '../../../src/lib/time.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { HttpForwarder } from '../../../src/node/forward/forward.ts';
import { PeerRequests } from '../../../src/raft/runtime/peer-requests.ts';
import { SimCluster } from '../../../src/testing/sim/cluster.ts';
import { NEXT_RELEASE } from '../../../src/testing/sim/faults/releases.ts';
import type { SimNode } from '../../../src/testing/sim/node.ts';
import { nextLeader, outcomeOf, serverOf } from '../../support/sim-scenario.ts';

const ROUND_TRIP_MS = 20;

async function start(size: number, release: number = NEXT_RELEASE) {
  const onStream = vi.fn();
  const cluster = new SimCluster({
    seed: 1,
    size,
    network: { delayMsMin: ROUND_TRIP_MS / 2, delayMsMax: ROUND_TRIP_MS / 2, lossProbability: 0 },
    diskMsMax: 1,
    limits: {},
    createMachine: () => new KvMachine(),
    createTaps: () => [{ onReadRequestSent: onStream }],
  });
  for (const node of cluster.nodes) {
    node.release = release;
    cluster.start(node);
  }
  const { clock } = cluster;
  const leader = await nextLeader(cluster);
  const follower = cluster.nodes.find((node) => node !== leader) ?? expect.unreachable();
  const settle = <T>(promise: Promise<T>) => outcomeOf(cluster, promise);
  const idle = (ms: number) => clock.run(clock.nowMs() + ms);
  const read = async (node = follower) =>
    JSON.parse(decodeUtf8(await serverOf(node).query(encodeUtf8('get a'), 'linearizable'))).value;
  /** Reads at the follower, and counts the requests for a read index by their way. */
  const traceRead = async () => {
    const onHttp = vi.spyOn(serverOf(leader), 'readIndex').mockClear();
    onStream.mockClear();
    const startMs = clock.nowMs();
    expect(await settle(read())).toBe('first');
    const roundTrips = Math.round((clock.nowMs() - startMs) / ROUND_TRIP_MS);
    return { stream: onStream.mock.calls.length, http: onHttp.mock.calls.length, roundTrips };
  };
  await idle(1_500);
  await settle(serverOf(leader).command(encodeUtf8('put a first')));
  await idle(500);
  return { cluster, leader, follower, settle, idle, read, traceRead };
}

describe("a follower's request for a read index", () => {
  it.each([
    [3, 1],
    [4, 1],
    [5, 1],
    [6, 2],
  ])('travels on the stream, and with %i voters takes %i round trips', async (size, roundTrips) => {
    const { traceRead } = await start(size);
    expect(await traceRead()).toMatchObject({ http: 0, roundTrips });
    expect(await traceRead()).toEqual({ stream: 1, http: 0, roundTrips });
  });

  it('goes to the next leader without waiting for a silent one', async () => {
    const { cluster, leader, idle, read } = await start(3);
    cluster.pause(leader);
    const onValue = vi.fn();
    for (const node of cluster.nodes) if (node !== leader) void read(node).then(onValue);
    await nextLeader(cluster, leader);
    await idle(10 * ROUND_TRIP_MS);

    expect(onValue.mock.calls).toEqual([['first'], ['first']]);
  });

  it('is repeated if the leader steps down while it confirms the read', async () => {
    const { cluster, leader, follower, settle, idle, read } = await start(5);
    const isInMinority = (node: SimNode) => node === leader || node === follower;
    cluster.isLinkBlocked = (from, to) => isInMinority(from) !== isInMinority(to);
    const value = read().catch(({ code }) => code);
    await cluster.clock.run(cluster.clock.nowMs() + 5_000, () => serverOf(leader).status().role !== 'leader');
    await idle(3 * ROUND_TRIP_MS);
    cluster.isLinkBlocked = () => false;

    expect(await settle(value)).toBe('first');
  });

  it('outlasts its stream and a failed connection while the only possible leader is silent', async () => {
    const { cluster, settle, idle, read } = await start(2);
    const connect = vi.spyOn(HttpForwarder.prototype, 'readIndex');
    onTestFinished(() => connect.mockRestore());
    connect.mockImplementation(async () => {
      await sleepOnClock(cluster.clock, 1_000);
      throw new RaftError('unreachable', 'Connect Timeout Error');
    });
    cluster.isLinkBlocked = () => true;
    const value = read().catch(({ code }) => code);
    await idle(2_800);
    cluster.isLinkBlocked = () => false;

    expect(await settle(value)).toBe('first');
  });

  it('fails with no-leader if the leader has stepped down, and has no successor in time', async () => {
    const { follower, settle } = await start(3);
    const answer = vi.spyOn(PeerRequests.prototype, 'readIndex').mockResolvedValue('not-leader');
    onTestFinished(() => answer.mockRestore());

    expect(await settle(serverOf(follower).readIndex({ timeoutMs: 400 }))).toBe('no-leader');
  });

  it('confirms no later read at the leader', async () => {
    const { cluster, leader, settle, read, traceRead } = await start(3);
    await traceRead();
    cluster.isLinkBlocked = (from, to) => from === leader || to === leader;

    expect(await settle(read(leader))).toBe('no-leader');
  });
});
