import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft, startRaft, unusedUrl } from './runner.ts';

it('a node runs from variables alone, and a flag overrides its variable', async () => {
  const env = {
    RAFT_NODE_DATA_DIR: temporaryDirectory(),
    RAFT_NODE_ID: '7',
    RAFT_NODE_NAME: 'ignored',
    RAFT_NODE_PEERS: `7=${await unusedUrl()}`,
    RAFT_NODE_AUTO_JOIN: '1',
  };
  const node = startRaft(['node', 'run', '--name', 'seven'], { env });
  await node.line(/seven \(7\) listens on/).finally(() => node.child.kill('SIGTERM'));
  expect(await node.ended).toMatchObject({ code: 0, stdout: expect.stringContaining('bootstrapped') });
});

it('--auto-join refuses a directory that has other files', async () => {
  const directory = temporaryDirectory();
  mkdirSync(join(directory, 'data'));
  const env = { RAFT_NODE_ID: '1', RAFT_NODE_PEERS: `1=${await unusedUrl()}` };
  expect(await raft(['node', 'run', '--auto-join', '--data-dir', directory], { env })).toMatchObject({
    code: 78,
    stderr: expect.stringContaining('is not empty: it contains data.'),
  });
  expect(readdirSync(directory)).toEqual(['data']);
});

it('an unknown variable stops a first start, but not a restart', async () => {
  const directory = temporaryDirectory();
  const args = ['node', 'run', '--id', '1', '--data-dir', directory, '--listen', new URL(await unusedUrl()).host];
  const run = async (env: Record<string, string>) => {
    const node = startRaft(args, { env });
    await node.line(/listens on/).finally(() => node.child.kill('SIGTERM'));
    return (await node.ended).stdout;
  };
  const misspelt = { RAFT_NODE_PEER: '1=a:1,2=b:1', RAFT_NODE_PORT: '7600' };
  expect(await raft(args, { env: misspelt })).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('RAFT_NODE_PEER, RAFT_NODE_PORT are not settings'),
  });
  expect(readdirSync(directory)).toEqual([]);
  const harmless = {
    RAFT_NODE_SERVICE_HOST: '10.0.0.1',
    RAFT_NODE_0_SERVICE_PORT_PEERS: '7600',
    RAFT_NODE_PORT: 'tcp://10.0.0.1:7600',
    RAFT_NODE_PORT_7600_TCP_ADDR: '10.0.0.1',
    RAFT_NODE_1_ENV_HOME: '/root',
    RAFT_NODE_1_NAME: '/app/raft_node_1',
    RAFT_NODE_EMPTY: '',
  };
  expect(await run(harmless)).not.toContain('RAFT_NODE_');
  expect(await run(misspelt)).toContain('RAFT_NODE_PEER is not a setting, and is ignored.');
});

it.each([
  [{ RAFT_NODE_ID: 'one' }, 'RAFT_NODE_ID: Expected a node id'],
  [{ RAFT_NODE_AUTO_JOIN: 'true' }, 'RAFT_NODE_AUTO_JOIN needs --peers'],
])('%j is a usage error that names the variable', async (env, message) => {
  const ended = await raft(['node', 'run', '--data-dir', temporaryDirectory()], { env });
  expect(ended).toMatchObject({ code: 2, stderr: expect.stringContaining(message) });
});

it('the nodes of a local cluster ignore the variables', async () => {
  const dir = ['--dir', join(temporaryDirectory(), 'cluster')];
  onTestFinished(async () => void (await raft(['cluster', 'down', ...dir])));
  const env = { RAFT_NODE_HEARTBEAT_MS: 'invalid', RAFT_NODE_UNKNOWN: '1' };
  expect(await raft(['cluster', 'up', '-n', '1', '--base-port', '0', '--detach', ...dir], { env })).toMatchObject({
    code: 0,
  });
});

it('a local cluster accepts changed code through the variable that its refusal names', async () => {
  const cwd = temporaryDirectory();
  const library = new URL('../../../dist/index.js', import.meta.url);
  const saveMachine = (state: string) =>
    writeFileSync(
      join(cwd, 'machine.mjs'),
      `import { defineMachine } from '${library}';
      export default defineMachine({ name: 'counter', state: () => (${state}), commands: { add: (state) => ++state.count } });`,
    );
  const run = (line: string, env = {}) => raft(line.split(' '), { cwd, env });
  onTestFinished(async () => void (await run('cluster down')));
  saveMachine('{ count: 0 }');
  await run('cluster up -n 1 --base-port 0 --detach --machine machine.mjs');
  expect(await run('command add --timeout 60')).toMatchObject({ code: 0 });
  await run('cluster down');

  saveMachine('{ count: 0, added: 0 }');
  const [, index] = /RAFT_NODE_ACCEPT_REPLAY=(\d+)/.exec((await run('cluster up --detach')).stderr) ?? [];
  expect(index).toBeDefined();

  expect(await run('cluster up --detach', { RAFT_NODE_ACCEPT_REPLAY: index })).toMatchObject({ code: 0 });
  expect((await run('command add --timeout 60')).stdout.trim()).toBe('2');
});
