import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, it } from 'vitest';
import { requireProgram } from '../support/programs.ts';
import { RealCluster } from '../support/real-cluster.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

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

it('the alerts on rates fire at the longest scrape interval, which the shipped jobs respect', async (context) => {
  const readSeconds = (path: string, pattern: RegExp) =>
    Number(pattern.exec(readFileSync(join(DEPLOY, path), 'utf8'))?.[1]);
  const seconds = readSeconds('raft-alerts.yml', /scrape_interval of at most (\d+)s/);
  for (const path of ['kubernetes-scrape.yml', '../../docs/guides/monitor.md'])
    expect(readSeconds(path, /^ +scrape_interval: (\d+)s$/m), path).toBeLessThanOrEqual(seconds);

  // Commits and disk writes take a second, and the leader stalls half of the time.
  const createSeries = (name: string, start: number, perSecond: number, labels = '') => ({
    series: `raft_${name}{job="kv", instance="a"${labels}}`,
    values: `${start}+${perSecond * seconds}x${Math.ceil(600 / seconds)}`,
  });
  const series = [
    ...['is_leader', 'election_timeout_seconds'].map((name) => createSeries(name, 1, 0)),
    ...['commit_seconds_sum', 'commit_seconds_count', 'commands_total'].map((name) => createSeries(name, 0, 1)),
    createSeries('event_loop_delay_seconds_sum', 0, 0.5),
    ...['disk_write_seconds_bucket', 'event_loop_delay_seconds_bucket'].flatMap((name) => [
      createSeries(name, 0, 0, ', le="0.5"'),
      createSeries(name, 0, 1, ', le="+Inf"'),
    ]),
  ];
  const check = {
    expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
    eval_time: '9m',
    exp_samples: ['RaftSlowCommits', 'RaftLeaderStarved', 'RaftSlowDisk'].map((name) => ({
      labels: `{alertname="${name}"}`,
      value: 1,
    })),
  };
  const tests = [{ interval: `${seconds}s`, input_series: series, promql_expr_test: [check] }];
  const path = join(temporaryDirectory(), 'test.yml');
  // In practice, an evaluation does not fall on the millisecond of a scrape.
  writeFileSync(
    path,
    JSON.stringify({ rule_files: [join(DEPLOY, 'raft-alerts.yml')], evaluation_interval: '7s', tests }),
  );
  const { stdout } = await execa(requireProgram('promtool', context), ['test', 'rules', path]);

  expect(stdout).toContain('SUCCESS');
});
