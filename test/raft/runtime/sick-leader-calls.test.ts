import { describe, expect, it } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { toRaftError } from '../../../src/lib/errors.ts';
import { decodeSessionId } from '../../../src/raft/model/session-command.ts';
import { LOCAL } from '../../../src/raft/service.ts';
import type { SimNode } from '../../../src/testing/sim/node.ts';
import { calmCluster, outcomeOf, serverOf } from '../../support/sim-scenario.ts';

const [PUT, GET] = [encodeUtf8('put a b'), encodeUtf8('get a')];
/** Only the leader answers this query, so a follower forwards it. */
const LEASE = encodeUtf8('{"op":"lease","lease":1}');
const PLACE = { session: decodeSessionId(new Uint8Array(16)), sequence: 1, acknowledgedBelow: 1, openedAt: 1 };

async function start() {
  const { cluster, leader } = await calmCluster(3);
  const run = (ms: number) => cluster.clock.run(cluster.clock.nowMs() + ms);
  const [commands, reads]: [string[], string[]] = [[], []];
  const track = (outcomes: string[], call: Promise<unknown>) => {
    const position = outcomes.push('waiting') - 1;
    const settle = (outcome: string) => outcomes.splice(position, 1, outcome);
    call.then(
      () => settle('ok'),
      (error: unknown) => settle(toRaftError(error).code),
    );
  };
  /** Calls every node by every path, until the leader has left office and its successor has had time to answer. */
  const callUntilStepDown = async (afterRound = () => {}) => {
    for (let round = 0; round < 100 && serverOf(leader).status().role === 'leader'; round++) {
      for (const server of cluster.nodes.map(serverOf)) {
        track(commands, server.command(PUT));
        track(commands, server[LOCAL].command(PUT, {}));
        track(reads, server.query(GET, 'linearizable'));
        track(reads, server.query(LEASE, 'linearizable'));
        track(reads, server[LOCAL].query(GET, {}));
      }
      await run(170);
      afterRound();
    }
    expect(serverOf(leader).status().role).toBe('follower');
    await run(500);
  };
  await run(2_000);
  return {
    leader,
    run,
    callUntilStepDown,
    getOutcomes: () => ({ commands: [...new Set(commands)], reads: [...new Set(reads)] }),
  };
}

it('a leader whose disk hangs gives up its commands, and its successor answers its reads', async () => {
  const { leader, run, callUntilStepDown, getOutcomes } = await start();
  leader.isDiskHung = true;
  await callUntilStepDown();
  await run(3_000);

  const { commands, reads } = getOutcomes();
  expect([commands[0], reads]).toEqual(['outcome-unknown', ['ok']]);
  expect(commands).not.toContain('waiting');
});

it('a leader that steps down over a short stall fails no call', async () => {
  const { leader, run, callUntilStepDown, getOutcomes } = await start();
  leader.syncMs = 1_300;
  await callUntilStepDown(() => {
    leader.syncMs = 0;
  });
  await run(3_000);

  expect(getOutcomes()).toEqual({ commands: ['ok'], reads: ['ok'] });
});

// With the default timeout, the leader steps down after 1 s. With that of deploy/, it does so after 4 s.
const STALLS = [
  [250, 1_000, 'ok'],
  [250, 2_000, 'ok'],
  [250, 3_900, 'ok'],
  [250, 4_300, 'outcome-unknown'],
  [250, 20_000, 'outcome-unknown'],
  [1_000, 1_000, 'ok'],
  [1_000, 5_000, 'ok'],
  [1_000, 6_900, 'ok'],
  [1_000, 7_400, 'outcome-unknown'],
  [1_000, 20_000, 'outcome-unknown'],
] as const;

describe.each(['up', 'down'])('with a follower %s', (follower) => {
  it.each(STALLS)('a timeout of %i ms and a stall of %i ms, waiting writes get %s', async (minMs, stallMs, outcome) => {
    const timing = { electionTimeoutMsMin: minMs, electionTimeoutMsMax: 2 * minMs, heartbeatMs: minMs / 10 };
    const { cluster, leader } = await calmCluster(3, { timing });
    const run = (ms: number) => cluster.clock.run(cluster.clock.nowMs() + ms);
    const [entry, other] = cluster.nodes.filter((node) => node !== leader) as [SimNode, SimNode];
    await run(2_000);
    if (follower === 'down') cluster.kill(other);
    await run(1_000);

    const outcomes: string[] = [];
    const write = (node: SimNode) =>
      void serverOf(node)
        .command(PUT)
        .then(
          () => outcomes.push('ok'),
          (error: unknown) => outcomes.push(toRaftError(error).code),
        );
    leader.syncMs = stallMs;
    write(leader);
    await run(20);
    leader.syncMs = 0;
    write(entry);
    await run(4 * minMs - 100);
    write(leader);
    write(entry);
    // A failure must come at the end of the grace, which is before the requests' own timeout.
    await run(outcome === 'ok' ? 5_000 : 3_300);

    expect(outcomes).toEqual(Array(4).fill(outcome));
  });
});

it('a stall that resumes after one write fails the waiting commands, before their own timeout', async () => {
  const { cluster, leader } = await calmCluster(3);
  const run = (ms: number) => cluster.clock.run(cluster.clock.nowMs() + ms);
  await run(2_000);
  leader.syncMs = 1_500;
  const first = serverOf(leader).command(PUT);
  await run(20);
  leader.syncMs = 60_000;
  const second = serverOf(leader).command(PUT).catch(toRaftError);
  await run(10_000);

  expect(await first).toHaveProperty('index');
  expect(await second).toMatchObject({ message: expect.stringContaining('before the leader stepped down') });
});

it.each([
  ['up', 'outcome-unknown'],
  ['down', 'ok'],
])(
  'with a follower %s, a command in a session gets %s, so that it waits only without a successor',
  async (follower, outcome) => {
    const timing = { electionTimeoutMsMin: 1_000, electionTimeoutMsMax: 2_000, heartbeatMs: 100 };
    const { cluster, leader } = await calmCluster(3, { timing });
    await cluster.clock.run(cluster.clock.nowMs() + 2_000);
    if (follower === 'down') cluster.kill(cluster.nodes.find((node) => node !== leader) as SimNode);
    leader.syncMs = 5_000;
    const result = serverOf(leader)
      .command(PUT, { place: PLACE })
      .then(() => 'ok');
    cluster.clock.after(20, () => {
      leader.syncMs = 0;
    });

    expect(await outcomeOf(cluster, result)).toBe(outcome);
  },
);

it('a leader whose disk is slow fails no call, and its reads do not wait for that disk', async () => {
  const { leader, run, callUntilStepDown, getOutcomes } = await start();
  leader.syncMs = 400;
  await callUntilStepDown();
  expect(getOutcomes().reads).toEqual(['ok']);

  // That makes two syncs. Storing the new term first would take three more.
  await run(400);
  expect(getOutcomes().commands).toEqual(['ok']);
});

it('a leader that loses its majority names that cause to a waiting command', async () => {
  const { cluster, leader } = await calmCluster(3);
  cluster.isLinkBlocked = () => true;
  const failure = serverOf(leader).command(PUT).catch(toRaftError);
  await cluster.clock.run(cluster.clock.nowMs() + 3_000);

  expect(await failure).toMatchObject({
    code: 'outcome-unknown',
    message: expect.stringContaining('lost contact with a majority'),
  });
});
