import { describe, expect, it, vi } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { PeerTransport } from '../../../src/raft/transport/peer-transport.ts';
import { calmCluster, outcomeOf, serverOf } from '../../support/sim-scenario.ts';

async function start(size: number) {
  const log = vi.fn();
  const { cluster, leader } = await calmCluster(size, { log: (_node, text) => log(text) });
  const followers = cluster.nodes.filter((node) => node !== leader);
  const server = serverOf(leader);
  const term = server.currentTerm();
  const run = (ms: number, isDone?: () => boolean) => cluster.clock.run(cluster.clock.nowMs() + ms, isDone);
  const write = () => outcomeOf(cluster, server.command(encodeUtf8('put a 1')));
  const setDelay = (ms: number) => {
    cluster.network = { delayMsMin: ms, delayMsMax: ms, lossProbability: 0 };
  };
  /** Stops the leader. Returns the line that says why it did not hand over, if any. */
  const stop = async () => {
    await outcomeOf(cluster, server.stop());
    return log.mock.calls.flat().find((text) => text.startsWith('stopping without'));
  };
  const expectHandOver = async () => {
    void server.stop();
    await run(10_000, () => !server.isRunning);
    expect(followers.map((node) => node.server?.status())).toContainEqual(
      expect.objectContaining({ role: 'leader', term: term + 1 }),
    );
    expect(await stop()).toBeUndefined();
  };
  return { cluster, server, followers, run, write, setDelay, stop, expectHandOver };
}

describe.each([3, 5])('a stopping leader of %i nodes', (size) => {
  it('does not wait for followers that have stopped', async () => {
    const { cluster, followers, write, stop } = await start(size);
    await write();
    for (const node of followers) cluster.kill(node);

    expect(await stop()).toContain('Too few voters');
  });

  it.each(['stop', 'client'])('does not wait for a candidate that stops, in the transfer of a %s', async (origin) => {
    const { cluster, server, followers, run, write, stop } = await start(size);
    await write();
    if (origin === 'client') server.transferLeadership(null).catch(() => {});
    await run(1);
    void server.stop();
    await run(1_000, () => server.status().role !== 'leader');
    for (const node of followers) cluster.kill(node);
    const onError = vi.fn();
    server.command(encodeUtf8('put a 2')).catch(({ code }) => onError(code));

    expect(await stop()).toContain('Too few voters');
    await run(100);
    expect(onError).toHaveBeenCalledWith('no-leader');
  });

  it('hands over just after its election, when only one follower has answered', async () => {
    const { cluster, followers, run, expectHandOver } = await start(size);
    for (const node of followers.slice(1)) {
      cluster.pause(node);
      cluster.clock.after(250, () => cluster.resume(node));
    }
    await run(30);
    await expectHandOver();
  });

  it.each(['link', 'disk'])('hands over on a slow %s, with a minority down', async (slowPart) => {
    const { cluster, followers, run, write, setDelay, expectHandOver } = await start(size);
    await run(1_500);
    for (const node of followers.slice(followers.length / 2)) cluster.kill(node);
    if (slowPart === 'link') setDelay(70);
    else for (const node of cluster.nodes) node.syncMs = 50;
    await write();
    await expectHandOver();
  });

  it('hands over although one probe of each follower fails', async () => {
    const { followers, write, setDelay, expectHandOver } = await start(size);
    await write();
    setDelay(70);
    using probe = vi.spyOn(PeerTransport.prototype, 'probe');
    for (const _ of followers) probe.mockResolvedValueOnce(false);
    await expectHandOver();
    expect(probe.mock.calls.length).toBeGreaterThan(followers.length);
  });
});
