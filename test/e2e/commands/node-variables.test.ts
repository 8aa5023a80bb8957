import { mkdirSync, readdirSync } from 'node:fs';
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

it('--auto-join refuses a directory that has other files, and a misspelt variable gets a warning', async () => {
  const directory = temporaryDirectory();
  mkdirSync(join(directory, 'data'));
  const env = { RAFT_NODE_ID: '1', RAFT_NODE_PEERS: `1=${await unusedUrl()}`, RAFT_NODE_DATADIR: 'data' };
  expect(await raft(['node', 'run', '--auto-join', '--data-dir', directory], { env })).toMatchObject({
    code: 78,
    stdout: expect.stringContaining('RAFT_NODE_DATADIR is not a setting'),
    stderr: expect.stringContaining('is not empty: it contains data.'),
  });
  expect(readdirSync(directory)).toEqual(['data']);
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
  const env = { RAFT_NODE_HEARTBEAT_MS: 'invalid' };
  expect(await raft(['cluster', 'up', '-n', '1', '--base-port', '0', '--detach', ...dir], { env })).toMatchObject({
    code: 0,
  });
});
