import { expect, it } from 'vitest';
import { TestCluster } from './cluster-runner.ts';
import { raft } from './runner.ts';

it('config set tells a setting from an unknown member', async () => {
  await using cluster = await TestCluster.up(1);
  const refuse = async (line: string) => {
    const { code, stderr } = await cluster.run('config', 'set', ...line.split(' '));
    expect(code, stderr).toBe(2);
    return stderr;
  };

  for (const line of ['election-timeout 500', 'heartbeat=50ms', 'snapshots off', 'entries=500', 'election timeout 500'])
    expect(await refuse(line)).toMatch(/sets the members.*raft cluster up --election-timeout-ms/s);
  for (const line of ['1 2 3', 'Node1', 'node1 nod2']) {
    const message = await refuse(line);
    expect(message).toContain('nodes are node1.');
    expect(message).not.toContain('settings');
  }
});

it.each(['kv put k -param', 'kv cas k -test b', 'command --x'])('%s gets the hint --', async (line) => {
  expect(await raft(line.split(' '))).toMatchObject({ code: 2, stderr: expect.stringContaining('put -- before it') });
});

it.each(['app/ --prefix', '--prefix=app/', '-recurse app/'])('kv get %s names kv list', async (line) => {
  const ended = await raft(['kv', 'get', ...line.split(' ')]);
  expect(ended).toMatchObject({ code: 2, stderr: expect.stringContaining('raft kv list app/\n') });
});
