import { existsSync } from 'node:fs';
import { copyFile, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { TestCluster } from './cluster-runner.ts';

const QUEUE_FILE = new URL('../../fixtures/machines/queue.js', import.meta.url);
const UP = ['cluster', 'up', '--base-port', '0', '--detach'];

describe('a local cluster with a machine from a file', () => {
  let cluster: TestCluster;
  const getPath = (name: string) => join(cluster.dir, '..', name);
  const writeVariant = async (name: string, from: string, to: string) => {
    await writeFile(getPath(name), (await readFile(QUEUE_FILE, 'utf8')).replace(from, to));
    return getPath(name);
  };
  const failure = (code: number, text: string | RegExp) => ({ code, stderr: expect.stringMatching(text) });

  beforeAll(async () => {
    cluster = await TestCluster.create();
    await copyFile(QUEUE_FILE, getPath('queue.mjs'));
    expect(await cluster.run(...UP, '-n', '3', '--machine', getPath('queue.mjs'))).toMatchObject({ code: 0 });
  });
  afterAll(() => cluster[Symbol.asyncDispose]());

  it('prints the results of commands and queries, and what a command throws', async () => {
    expect(await cluster.run('command', 'add', '"mail"')).toMatchObject({ code: 0, stdout: '1\n' });
    const { stdout } = await cluster.run('query', 'size', '--json');
    expect(JSON.parse(stdout)).toMatchObject({ result: 1, response: '{"ok":true,"result":1}' });
    expect(await cluster.run('command', 'remove', '9')).toMatchObject(failure(2, 'Error: There is no job 9\n'));
  });

  it('is refused by the tools of the key-value store, and has no reservation to release', async () => {
    const refusal = /runs the machine "queue", not the key-value store/;
    for (const command of ['kv list', 'kv watch a', 'bench --duration 1 --rate 1'])
      expect((await cluster.run(...command.split(' '))).stderr).toMatch(refusal);
    const response = await fetch(`${(await cluster.node('node1')).url}/kv/a`);
    expect([response.status, await response.text()]).toEqual([501, expect.stringContaining('queue')]);
    await cluster.do('node may-stop node1 --release');
  });

  it('creates no cluster of another machine from its snapshot', async () => {
    await cluster.run('snapshot', 'save', getPath('snapshot'));
    await using restored = await TestCluster.create();
    const result = await restored.run(...UP, '-n', '1', '--restore', getPath('snapshot'));
    expect(result).toMatchObject(failure(78, /"queue", not of the key-value store/));
    expect(existsSync(restored.dir)).toBe(false);
  });

  it('stops no node without its file or for another machine, and upgrades with a newer file', async () => {
    await rm(getPath('queue.mjs'));
    for (const command of ['cluster restart', 'node rejoin node2'])
      expect(await cluster.run(...command.split(' '))).toMatchObject(failure(66, 'queue.mjs does not exist'));
    const other = await writeVariant('other.mjs', "'queue'", "'other'");
    expect(await cluster.run('cluster', 'restart', '--machine', other)).toMatchObject(failure(78, /"queue".*"other"/));

    const newer = await writeVariant('newer.mjs', 'commands: {', 'commands: { put: (_, value) => value,');
    expect(await cluster.run('cluster', 'restart', '--machine', newer)).toMatchObject({ code: 0 });
    // The key-value store would get a note about the quotes.
    expect(await cluster.run('command', 'put "a b"')).toMatchObject({ code: 0, stdout: '"a b"\n', stderr: '' });
  });
});

it('warns once of a suspect command, and is loud about the difference that it causes, also after a restart', async () => {
  await using cluster = await TestCluster.create();
  const file = join(cluster.dir, '..', 'dice.mjs');
  const commands = 'roll: (state) => (state.last = Math.random()), keep(state) { state.last = new URL("http://a"); }';
  await writeFile(
    file,
    `export default { name: 'dice', version: 1, state: () => ({ last: 0 }), commands: { ${commands} } };`,
  );
  const waitForProblem = (problem: string) =>
    eventually(problem, async () => {
      const { code, stdout } = await cluster.run('status', '--json');
      const codes = JSON.parse(stdout).problems.map((each: { code: string }) => each.code);
      return codes.includes(problem) && !codes.includes('states-differ') ? code : undefined;
    });

  const started = await cluster.run(...UP, '-n', '2', '--machine', file);
  expect(started.stderr.match(/Warning: .*/g)).toEqual([expect.stringContaining('dice.roll uses Math.random')]);
  expect(await cluster.run('command', 'roll')).toMatchObject({ code: 0 });
  expect(await waitForProblem('state-repaired')).toBe(78);
  const restart = async () => {
    await cluster.run('cluster', 'down');
    return await cluster.run('cluster', 'up', '--detach');
  };
  // A snapshot spares the next replay the random command.
  await restart();

  await cluster.run('command', 'keep');
  expect(await waitForProblem('state-unsavable')).toBe(78);
  const { stderr } = await restart();
  expect(stderr).toMatch(/Warning: The results of node\d differed.*Warning: The state of .* cannot be saved/s);
  const { stdout } = await cluster.run('cluster', 'logs');
  expect(stdout).toMatch(/dice\.roll uses Math\.random.*still has before-repair-/s);
});
