import { describe, expect, it, onTestFinished } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import type { ClusterOverview } from '../../../src/operate/health/overview.ts';
import { watchCluster } from '../../../src/operate/monitor/watch-cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { RealCluster } from '../../support/real-cluster.ts';

/** The first overview that is as wanted. */
async function shown(
  overviews: AsyncIterator<ClusterOverview>,
  isWanted: (overview: ClusterOverview) => boolean,
): Promise<ClusterOverview> {
  return eventually('the overview is as wanted', async () => {
    const { value } = await overviews.next();
    return isWanted(value) ? value : undefined;
  });
}

describe('the overview of three real nodes', () => {
  it('names what is wrong as faults come and go, and none of them once all is well', async () => {
    const cluster = await RealCluster.start(3);
    await cluster.leader();
    const servers = cluster.nodes.map(({ url }) => url);
    const options = { servers, localCluster: undefined, credentials: undefined };
    const overviews = watchCluster({ ...options, intervalMs: 100 });
    onTestFinished(() => void overviews.return(undefined));
    const first = (code: string) => shown(overviews, ({ problems }) => problems[0]?.code === code);
    const { healthy, leader } = await eventually('the overview is healthy, and names the leader', async () => {
      const overview = await shown(overviews, ({ toleratedFailures }) => toleratedFailures === 1);
      // A busy machine may replace the leader in between.
      const current = await cluster.leader();
      return overview.leader === current.id ? { healthy: overview, leader: current } : undefined;
    });
    expect(healthy.canWrite).toBe(true);

    leader.process.kill('SIGSTOP');
    const paused = await first('node-paused');
    expect(paused.problems[0]?.message).toContain(
      `${leader.name}, the previous leader, accepts connections, but does not answer`,
    );
    leader.process.kill('SIGCONT');
    await cluster.leader();

    await cluster.kill(leader);
    expect((await first('node-down')).problems[0]?.nodes).toEqual([leader.name]);
    expect(await shown(overviews, ({ canWrite }) => canWrite)).toMatchObject({ toleratedFailures: 0 });

    const other = requirePresent(cluster.running()[0], 'a node that runs');
    await cluster.kill(other);
    expect(await first('no-quorum')).toMatchObject({ leader: null, canWrite: false });

    cluster.restart(leader);
    cluster.restart(other);
    const whole = await shown(overviews, ({ toleratedFailures }) => toleratedFailures === 1);
    expect(whole.problems.map(({ code }) => code)).not.toContain('node-down');
  });
});
