import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { ClusterOverview } from '../../../src/operate/health/overview.ts';
import { eventually } from '../../support/eventually.ts';
import { STEADY_LEADER } from '../../support/real-cluster.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { TestCluster } from './cluster-runner.ts';
import { RESTORED, SMALL, topOf } from './top-terminal.ts';

let cluster: TestCluster;

/** One cluster for these tests, which depend on their order. */
beforeAll(async () => {
  cluster = await TestCluster.up(3, STEADY_LEADER);
});

afterAll(() => cluster[Symbol.asyncDispose]());

describe('raft top', () => {
  it('restores the terminal when it is terminated', async () => {
    const terminal = topOf(cluster, { ...SMALL, env: { NO_COLOR: '1' } }, '--read-only');
    const text = await terminal.shows(/^│ Writes are accepted\./m);
    expect(text).not.toMatch(/S stop|K kill/);

    terminal.signal('SIGTERM');

    expect(await terminal.left()).toMatchObject({ code: 143, ...RESTORED });
  });

  it('ends when its terminal is closed under the log of a node, even if it ignores SIGHUP', async () => {
    const terminal = topOf(cluster, { ...SMALL, isHangupIgnored: true });
    await terminal.shows(/^│ Writes are accepted\./m);
    terminal.type('i');
    await terminal.shows(/^╰ row (\d+) of \1 .*following/ms);

    await terminal.hangUp();
  });

  it('loads the inspector unasked, so that it still opens after an update of raft', async () => {
    const coverage = temporaryDirectory();
    const terminal = topOf(cluster, { ...SMALL, env: { NODE_V8_COVERAGE: coverage } });
    await terminal.shows(/node3/);
    terminal.type('q');
    await terminal.left();

    const loaded = readdirSync(coverage).map((name) => readFileSync(join(coverage, name), 'utf8'));
    expect(loaded.join().match(/chunks\/run-(inspector|table)-/g)).toHaveLength(2);
  });

  it('prints one frame without a terminal, or the same data as JSON', async () => {
    // On a busy machine, a single frame may show a node as unresponsive, but never as down.
    await eventually('the frame shows a healthy cluster', async () => {
      const { code, stdout } = await cluster.run('top', '--once');
      expect(stdout).toMatch(/node1.*node2.*node3/s);
      expect(stdout).not.toMatch(/node\d +down/);
      return code === 0 && stdout.startsWith('Writes are accepted.');
    });
    await eventually('the JSON shows a healthy cluster', async () => {
      const { stdout } = await cluster.run('top', '--once', '--json');
      // `eventually` would repeat after any error but a failed assertion.
      expect(() => JSON.parse(stdout).nodes.length, stdout).not.toThrow();
      const overview: ClusterOverview = JSON.parse(stdout);
      const states = overview.nodes.map(({ state }) => state);
      expect(states).toEqual(Array(3).fill(expect.stringMatching(/^(running|silent)$/)));
      expect(overview.toleratedFailures ?? 0).toBeLessThanOrEqual(1);
      return overview.canWrite && overview.toleratedFailures === 1;
    });
  });

  it('shows which node a membership change waits for', async () => {
    await cluster.do('cluster add node4 --learner', 'cluster pause node4', 'kv put missing entry');
    const change = cluster.start('config', 'promote', 'node4');
    const terminal = topOf(cluster, SMALL);

    await terminal.shows(/^│ ! The membership change is stuck waiting for node4, which is paused\./m);
    expect(terminal.text).toMatch(/^│ {2,}raft cluster resume node4 /m);
    expect(terminal.text).toMatch(/^╰ Membership change \(catching-up\)\. Waiting for node4\./m);
    await cluster.do('cluster resume node4');

    await terminal.shows((text) => !text.includes('Membership change'));
    terminal.type('q');
    expect((await terminal.left()).code).toBe(0);
    expect((await change.ended).code).toBe(0);
    await cluster.do('cluster remove node4');
  });

  it('explains a lost majority', async () => {
    const terminal = topOf(cluster, SMALL);
    await terminal.shows(/^│ Writes are accepted\./m);

    expect((await cluster.run('cluster', 'kill', 'node2', 'node3')).code).toBe(0);

    await terminal.shows(/^│ Writes are not possible: no leader\./m);
    await terminal.shows(/^│ ! No quorum: node2 and node3 are down/m);
    terminal.type('q');
    expect((await terminal.left()).code).toBe(0);
  });
});
