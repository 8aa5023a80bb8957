import { join } from 'node:path';
import { execa } from 'execa';
import { expect, it } from 'vitest';
import { requireProgram } from '../support/programs.ts';
import { RealCluster } from '../support/real-cluster.ts';

const DEPLOY = join(import.meta.dirname, '../../deploy/prometheus');

it('promtool accepts the metrics of a leader and its followers', async (context) => {
  const promtool = requireProgram('promtool', context);
  const cluster = await RealCluster.start(3);
  await cluster.leader();

  for (const { url } of cluster.nodes) {
    const metrics = await (await fetch(`${url}/metrics`)).text();
    const { all } = await execa(promtool, ['check', 'metrics'], { input: metrics, all: true });

    expect(metrics).toMatch(/^raft_is_leader [01]$/m);
    expect(all).toBe('');
  }
});

it.for([
  'check rules --lint-fatal raft-alerts.yml',
  'test rules raft-alerts.test.yml',
  // The certificates that this file names exist only in a pod.
  'check config --syntax-only kubernetes-scrape.yml',
])('promtool %s', async (command, context) => {
  const { stdout } = await execa(requireProgram('promtool', context), command.split(' '), { cwd: DEPLOY });

  expect(stdout).toContain('SUCCESS');
});
