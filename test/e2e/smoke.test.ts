import { dirname } from 'node:path';
import { expect, it } from 'vitest';
import { blocksOf, readDocument } from '../docs/markdown.ts';
import { STEADY_LEADER } from '../support/real-cluster.ts';
import { TestCluster } from './commands/cluster-runner.ts';
import { raft } from './commands/runner.ts';

const README_LINES = blocksOf(readDocument('README.md')).flatMap(({ text }) => text.split(/\n| && /));
const NO_DEADLINE = ['--timeout', '100'];

it("the README's first commands work on a real cluster", async () => {
  await using cluster = await TestCluster.create('raft-data');
  const run = async (line: string, ...flags: readonly string[]): Promise<string> => {
    expect(README_LINES).toContain(line);
    const [, ...args] = [...line.matchAll(/'(.*?)'|\S+/g)].map(([word, quoted]) => quoted ?? word);
    const { code, stdout, stderr } = await raft([...args, ...flags], { ...STEADY_LEADER, cwd: dirname(cluster.dir) });
    expect(code, `${line}\n${stdout}${stderr}`).toBe(0);
    return stdout;
  };
  const countVoters = async () => {
    using client = await cluster.connect();
    const { members } = await client.status((await client.leader()).url);
    return members.filter(({ part }) => part === 'voter').length;
  };

  await run('raft cluster up -n 5 --detach', '--base-port', '0');
  await run("raft command 'put color blue'", ...NO_DEADLINE);
  await run('raft config set node1 node2 node3', ...NO_DEADLINE);
  expect(await countVoters()).toBe(3);
  await run('raft config set node1 node2 node3 node4 node5', ...NO_DEADLINE);
  expect(await countVoters()).toBe(5);
  expect(await run('raft top', '--once')).toMatch(/node1.*node2.*node3.*node4.*node5/s);
  expect(await run('raft log inspect node1.log')).toMatch(/put +"color" = "blue"/);
  expect(await run('raft kv get color', ...NO_DEADLINE)).toBe('blue');
});
