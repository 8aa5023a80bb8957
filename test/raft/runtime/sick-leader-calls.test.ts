import { expect, it } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { toRaftError } from '../../../src/lib/errors.ts';
import { LOCAL } from '../../../src/raft/service.ts';
import { calmCluster, serverOf } from '../../support/sim-scenario.ts';

const [PUT, GET] = [encodeUtf8('put a b'), encodeUtf8('get a')];
/** Only the leader answers this query, so a follower forwards it. */
const LEASE = encodeUtf8('{"op":"lease","lease":1}');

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
  await run(1_500);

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
