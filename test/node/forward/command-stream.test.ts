import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { BATCH_CALLS, BATCH_OUTCOMES } from '../../../src/client/protocol/call-batch.ts';
import { encodeForwardedBatch } from '../../../src/client/protocol/forwarded-batch.ts';
import { requirePresent } from '../../../src/lib/assert.ts';
import { decodeUtf8, EMPTY_BYTES, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { CALL_BATCH_CALLS_MAX } from '../../../src/lib/limits.ts';
import { CommandStream } from '../../../src/node/forward/command-stream.ts';
import { HttpForwarder } from '../../../src/node/forward/forward.ts';
import { createCommandRunner } from '../../../src/node/routes/batch-routes.ts';
import { logIndex, nodeId, term } from '../../../src/raft/model/brands.ts';
import { DEFAULT_TIMING, deriveTimeouts } from '../../../src/raft/model/timing.ts';
import { serveStream } from '../../../src/raft/transport/stream-wire.ts';
import { SimClock } from '../../../src/testing/sim/world/clock.ts';
import { SimStreams } from '../../../src/testing/sim/world/streams.ts';
import { fakeService } from '../../raft/transport/nodes.ts';
import { calmCluster, outcomeOf, serverOf } from '../../support/sim-scenario.ts';

/** A follower whose stream has answered its probe. `send` tells the outcome of a command, and which way it took. */
async function startFollower(path: string, options: Parameters<typeof calmCluster>[1] = {}) {
  const { cluster, leader } = await calmCluster(3, options);
  const idle = (ms: number) => cluster.clock.run(cluster.clock.nowMs() + ms);
  const follower = requirePresent(
    cluster.nodes.find((node) => node !== leader),
    'follower',
  );
  const trySend = vi.spyOn(CommandStream.prototype, 'trySend');
  onTestFinished(() => trySend.mockRestore());
  if (path === 'HTTP') trySend.mockReturnValue(undefined);
  const send = async (command: string, timeoutMs = 5_000) => {
    trySend.mockClear();
    const outcome = await outcomeOf(cluster, serverOf(follower).command(encodeUtf8(command), { timeoutMs }));
    const by = trySend.mock.results.some(({ value }) => value !== undefined) ? 'the stream' : 'HTTP';
    return typeof outcome === 'string' ? { error: outcome, by } : { ...JSON.parse(decodeUtf8(outcome.response)), by };
  };
  await idle(500);
  for (const command of ['put a 1', 'put a 1']) await send(command);
  await idle(100);
  return { cluster, leader, follower, send, idle };
}

describe.each(['the stream', 'HTTP'])('a command that a follower forwards over %s', (path) => {
  it('gets a response that is far larger than the follower has expected', async () => {
    const { cluster, leader, follower, send } = await startFollower(path);
    const value = 'x'.repeat(900_000);
    follower.syncMs = 200;
    await outcomeOf(cluster, serverOf(leader).command(encodeUtf8(`put large ${value}`)));
    expect(await send('get large')).toMatchObject({ value, by: path });
  });

  it('waits for a slow commit, and is in doubt only after its own timeout', async () => {
    const { cluster, send } = await startFollower(path);
    for (const node of cluster.nodes) node.syncMs = 1_800;
    expect(await send('put a 2')).toMatchObject({ ok: true, by: path });
    expect(await send('put a 3', 1_000)).toEqual({ error: 'outcome-unknown', by: path });
  });

  it('is in doubt if the leader dies before it answers, and is not applied twice', async () => {
    const { cluster, leader, send, idle } = await startFollower(path);
    for (const node of cluster.nodes) node.syncMs = 50;
    cluster.clock.after(25, () => cluster.kill(leader));
    expect(await send('put a 2')).toEqual({ error: 'outcome-unknown', by: path });
    await idle(3_000);
    const applied = cluster.applied.filter(({ command }) => decodeUtf8(command) === 'put a 2');
    expect(new Set(applied.map(({ index }) => index)).size).toBe(1);
    expect(await send('get a')).toMatchObject({ value: '2' });
  });
});

it('a command goes over HTTP if it or its response is large', async () => {
  const { send, idle } = await startFollower('the stream');
  expect(await send(`put large ${'x'.repeat(40_000)}`)).toMatchObject({ ok: true, by: 'HTTP' });
  await idle(200);
  expect(await send('get large')).toMatchObject({ ok: true, by: 'HTTP' });
});

it('a command goes over HTTP if the machine cannot estimate its response', async () => {
  const createMachine = () => ({ apply: () => encodeUtf8('{}'), query: () => EMPTY_BYTES });
  const { send } = await startFollower('the stream', { createMachine });
  expect(await send('put a 2')).toEqual({ by: 'HTTP' });
});

describe('a stream for commands', () => {
  const BATCH = Uint8Array.of(1);

  /** The leader echoes each batch. `log` has what reached it. */
  function connect() {
    const clock = new SimClock();
    const leader = { takesCommands: true, isReachable: true, commitMs: 0, log: [] as string[] };
    const streams = new SimStreams(
      clock,
      (_from, _to, _bytes, arrive) => leader.isReachable && clock.soon(arrive),
      () => undefined,
    );
    const runCommands = async (_: string, batch: Uint8Array) => {
      leader.log.push(batch.length === 0 ? 'probe' : 'batch');
      if (batch.length > 0) await clock.sleep(leader.commitMs);
      return batch;
    };
    streams.listen('http://leader', (accept) => {
      leader.log.push('connection');
      serveStream(accept, () => {}, leader.takesCommands ? { runCommands } : {});
    });
    const dial = streams.createDialer('http://follower');
    const stream = new CommandStream({ url: 'http://leader', clusterId: 'a', dial, clock, probeTimeoutMs: 1_000 });
    /** Offers a batch after each pause. Returns what became of them. */
    const offer = async (...pausesMs: number[]) => {
      const results = [];
      for (const pauseMs of pausesMs) {
        if (pauseMs > 0) await clock.run(clock.nowMs() + pauseMs);
        results.push(stream.trySend(BATCH, 500)?.then(({ type }) => type) ?? 'HTTP');
      }
      await clock.run(clock.nowMs() + 501);
      return await Promise.all(results);
    };
    const answer = async (count: number, commitMs: number) => {
      leader.commitMs = commitMs;
      for (let i = 0; i < count; i++) expect(await offer(0)).toEqual(['answered']);
    };
    return { leader, streams, offer, answer };
  }

  it('is not opened for rare writes, and gets frequent ones once it has answered a probe', async () => {
    const { leader, offer } = connect();
    expect(await offer(0, 4_000, 4_000)).toEqual(['HTTP', 'HTTP', 'HTTP']);
    expect(leader.log).toEqual([]);
    expect(await offer(0, 0, 10, 3_900)).toEqual(['HTTP', 'HTTP', 'answered', 'answered']);
    expect(await offer(4_000, 10, 10)).toEqual(['HTTP', 'HTTP', 'answered']);
    expect(leader.log).toEqual(['connection', 'probe', 'batch', 'batch', 'probe', 'batch']);
  });

  it('gets no command while its probe is unanswered, and asks again after ten seconds', async () => {
    const { leader, offer } = connect();
    leader.takesCommands = false;
    expect(await offer(0, 10, 10, 3_000, 3_000, 3_000)).toEqual(new Array(6).fill('HTTP'));
    expect(leader.log).toEqual(['connection']);
    leader.takesCommands = true;
    expect(await offer(1_000, 10)).toEqual(['HTTP', 'answered']);
  });

  it('gets no more commands once it is silent, and is replaced', async () => {
    const { leader, offer } = connect();
    await offer(0, 10);
    leader.isReachable = false;
    expect(await offer(0, 20, 600, 2_000)).toEqual(['failed', 'HTTP', 'HTTP', 'HTTP']);
    leader.isReachable = true;
    expect(await offer(10_000, 10, 10)).toEqual(['HTTP', 'HTTP', 'answered']);
    expect(leader.log).toEqual(['connection', 'probe', 'connection', 'probe', 'batch']);
  });

  it.each([
    { commitsMs: [3], pauseMs: 20, failed: 1 },
    { commitsMs: [12], pauseMs: 20, failed: 2 },
    { commitsMs: [2], pauseMs: 3, failed: 2 },
    { commitsMs: [3, 3, 3, 400], pauseMs: 20, failed: 1 },
    { commitsMs: [400, 400, 400, 400, 3, 3], pauseMs: 20, failed: 1 },
    { commitsMs: [400], pauseMs: 40, failed: 3 },
  ])(
    'fails $failed of the batches that come every $pauseMs ms, if it dies after answers that took $commitsMs ms',
    async ({ commitsMs, pauseMs, failed }) => {
      const { leader, offer, answer } = connect();
      await offer(0, 10);
      for (const commitMs of commitsMs) await answer(4, commitMs);
      leader.isReachable = false;
      const results = await offer(...new Array(10).fill(pauseMs));
      expect(results).toEqual([...new Array(failed).fill('failed'), ...new Array(10 - failed).fill('HTTP')]);
    },
  );

  it('takes only a few batches at once, however soon they come', async () => {
    const { leader, offer, answer } = connect();
    await offer(0, 10);
    await answer(3, 20);
    leader.isReachable = false;
    expect(await offer(...new Array(10).fill(1))).toEqual([...new Array(8).fill('failed'), 'HTTP', 'HTTP']);
  });

  it('stays in use on a long link, as long as answers keep arriving', async () => {
    const { offer, answer } = connect();
    await offer(0, 10);
    await answer(3, 90);
    expect(await offer(...new Array(10).fill(50))).toEqual(new Array(10).fill('answered'));
  });

  it('fails its commands when it breaks, and needs a new probe', async () => {
    const { leader, streams, offer } = connect();
    await offer(0, 10);
    streams.disconnect('http://leader');
    expect(await offer(0, 10)).toEqual(['failed', 'HTTP']);
    expect(leader.log).toEqual(['connection', 'probe']);
  });
});

it('the stream to a former leader closes only after its last answer', async () => {
  const clock = new SimClock();
  const streams = new SimStreams(
    clock,
    (_from, _to, _bytes, arrive) => clock.soon(arrive),
    () => undefined,
  );
  const command = () => clock.sleep(50).then(() => ({ index: logIndex(7), term: term(2), response: EMPTY_BYTES }));
  const runCommands = createCommandRunner(fakeService({ command }), 'a', false);
  streams.listen('http://1', (accept) => serveStream(accept, () => {}, { runCommands }));
  const onClose = vi.fn();
  const forwarder = new HttpForwarder({
    clock,
    clusterId: 'a',
    credentials: undefined,
    timeouts: deriveTimeouts(DEFAULT_TIMING),
    findMemberUrl: (id) => `http://${id}`,
    exchange: async () => ({ type: 'failed', sent: false, cause: 'connection', reason: 'refused' }),
    dial: (url, events) =>
      streams.createDialer('http://3')(url, {
        ...events,
        onClose: () => {
          onClose(url);
          events.onClose();
        },
      }),
  });
  const outcomes = [];
  for (const leader of ['1', '1', '1', '2']) {
    const outcome = forwarder.batchCommand(
      nodeId(leader),
      { command: encodeUtf8('put a 1'), place: undefined },
      500,
      undefined,
      0,
    );
    outcomes.push(
      outcome.then(
        ({ index }) => index,
        ({ code }) => code,
      ),
    );
    await clock.run(clock.nowMs() + 10);
  }
  await clock.run(clock.nowMs() + 100);
  expect(await Promise.all(outcomes)).toEqual(['unreachable', 'unreachable', 7, 'unreachable']);
  expect(onClose).not.toHaveBeenCalled();

  forwarder
    .batchCommand(nodeId('2'), { command: encodeUtf8('put a 1'), place: undefined }, 500, undefined, 0)
    .catch(() => {});
  await clock.run(clock.nowMs() + 10);
  expect(onClose).toHaveBeenCalledWith('http://1');
});

describe('the leader', () => {
  const sent = { command: encodeUtf8('put a 1'), place: undefined, caller: 'billing' };
  const result = { index: logIndex(7), term: term(2), response: encodeUtf8('done') };

  it.each([
    [true, 'billing'],
    [false, undefined],
  ])('believes the name of a caller only from a follower with a certificate: %s', async (isCertified, caller) => {
    const command = vi.fn(async () => result);
    const outcomes = await createCommandRunner(
      fakeService({ command }),
      'a',
      isCertified,
    )('a', encodeForwardedBatch([sent]));
    expect(BATCH_OUTCOMES.decode(outcomes ?? EMPTY_BYTES)).toMatchObject([{ status: 200, index: 7, term: 2 }]);
    expect(command.mock.calls).toEqual([[expect.anything(), { forwarded: true, caller }]]);
  });

  it.each([
    ['for another cluster', 'b', encodeForwardedBatch([sent])],
    ['that is cut off', 'a', encodeForwardedBatch([sent]).subarray(0, BATCH_CALLS.headerBytes + 1)],
    ['with too many commands', 'a', encodeForwardedBatch(new Array(CALL_BATCH_CALLS_MAX + 1).fill(sent))],
  ])('runs nothing of a batch %s', (_, clusterId, batch) => {
    const command = vi.fn(async () => result);
    expect(createCommandRunner(fakeService({ command }), 'a', true)(clusterId, batch)).toBeUndefined();
    expect(command).not.toHaveBeenCalled();
  });
});
