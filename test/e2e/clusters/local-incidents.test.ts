// Causes the incidents of the monitoring and troubleshooting pages in a local cluster, and compares what the pages show.

import { rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { readDocument, readSection } from '../../docs/markdown.ts';
import { type ConsoleExample, expectShown, findConsoleExamples } from '../../docs/shown-output.ts';
import { TestCluster } from '../commands/cluster-runner.ts';
import { patient, raft } from '../commands/runner.ts';

/** `on-call-examples.test.ts` runs these sections against a deployed cluster. */
const DEPLOYED_SECTION = /^(A node is down|Undo a wrong change or delete|Nodes have diverged)\n/;

const SLOW_DISK = {
  SLOW_SYNC_MS: '150',
  NODE_OPTIONS: `--import=${new URL('../../support/slow-disk.mjs', import.meta.url)}`,
};

function findLocalExamples(): ConsoleExample[] {
  const incidents = readDocument('docs/troubleshooting.md')
    .split('\n## ')
    .filter((section) => !DEPLOYED_SECTION.test(section));
  return [readSection('docs/guides/monitor.md', 'Check the status'), ...incidents].flatMap(findConsoleExamples);
}

async function checkExample(example: ConsoleExample, cwd: string): Promise<void> {
  const { code, stdout, stderr } = await raft(patient(example.command.split(' ').slice(1)), { cwd });
  // On a busy host, a slow disk has a second possible explanation.
  const printed = `${stderr}\n${stdout}`.replaceAll(`${cwd}/`, './').replace(', or it is short of CPU', '');
  expectShown(printed, example);
  expect(code, printed).toBe(example.shown.includes('Writes are not possible.') ? 69 : 0);
}

it('the monitoring and troubleshooting pages show what a local cluster prints', async () => {
  await using cluster = await TestCluster.create('raft-data');
  const cwd = dirname(cluster.dir);
  const examples = findLocalExamples();
  const takeExample = () => requirePresent(examples.shift(), 'another example');
  const checkCommand = () => checkExample(takeExample(), cwd);
  /** Asks again, as a reader would, until the nodes have noticed the incident. */
  const checkStatus = async (prepare?: () => Promise<void>) => {
    const example = takeExample();
    expect(example.command).toBe('raft status');
    const attempt = async () => {
      await prepare?.();
      await checkExample(example, cwd);
    };
    await vi.waitFor(attempt, { timeout: 60_000, interval: 500 });
  };

  await cluster.do(`cluster up -n 3 --base-port ${cluster.basePort} --election-timeout-ms 750 --detach`);
  await checkStatus();

  // A disk is not called slow in a node's first ten seconds, so those pass during the next incident.
  await cluster.do('cluster stop node1');
  expect(await raft(['cluster', 'start'], { cwd, env: SLOW_DISK })).toMatchObject({ code: 0 });

  await checkStatus(async () => {
    await cluster.do('cluster start', 'leader transfer node3', 'cluster kill node3');
    await cluster.put({ elected: 'yes' });
  });
  await cluster.do('cluster start');

  await checkStatus(async () => {
    if ((await cluster.leader()).name !== 'node1') await cluster.do('leader transfer node1');
    await cluster.put({ a: '1', b: '2', c: '3', d: '4' });
  });
  await checkCommand();

  await cluster.do('cluster kill node2 node3');
  for (const name of ['node2', 'node3']) rmSync(join(cluster.dir, name), { recursive: true });
  await checkStatus();
  // The rest is the recovery. An example that is added after it runs here too.
  while (examples.length > 0) await checkCommand();
  await cluster.do('cluster start');
  expect(await cluster.get('a')).toBe('1');
});
