import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { patient, raft, startNode, startRaft } from './runner.ts';

it('writes nothing if the keys would fill the store', async () => {
  const host = `127.0.0.1:${(await reservePorts(1))[0]}`;
  const env = { NODE_OPTIONS: '--max-old-space-size=64' };
  const node = startRaft(['node', 'run', '--data-dir', temporaryDirectory(), '--id', '1', '--listen', host], { env });
  onTestFinished(async () => {
    node.child.kill('SIGKILL');
    await node.ended;
  });
  await node.line(/ listens on /);
  const input = Array.from({ length: 35 }, (_, at) => `{"key":"${at}","value":"${'-'.repeat(1e6)}"}`).join('');
  const result = await raft(patient(['kv', 'import', '-', '--server', host]), { input });

  expect(result).toMatchObject({ code: 1, stderr: expect.stringContaining('does not fit') });
  expect((await fetch(`http://${host}/kv/0`)).status).toBe(404);
});

it('brings deleted keys back from the log, with their deadlines, except for newer ones', async () => {
  const node = await startNode(join(temporaryDirectory(), 'data'));
  onTestFinished(async () => void (await node.stop('SIGKILL')));
  await node.run('kv', 'txn', '--put', 'a/1=old', '--put', 'a/2=old', '--put', 'b=old');
  await node.run('kv', 'put', 'a/timed', 'old', '--ttl', '600');
  const { index } = JSON.parse((await node.run('kv', 'delete', '--prefix', 'a/', '--json')).stdout);
  await node.run('kv', 'put', 'a/2', 'new');
  const state = await raft(['log', 'state', '--server', node.url, '--at', `${index - 1}`, '--prefix', 'a/', '--json']);

  expect(
    await raft(patient(['kv', 'import', '-', '--if-absent', '--server', node.url]), { input: state.stdout }),
  ).toMatchObject({
    stdout: 'Kept 1 existing key.\nImported 2 keys.\n',
    stderr: expect.stringMatching(/^Format: raft \(keys and values are text\).\nTo undo this:/),
  });
  expect((await node.run('kv', 'list')).stdout).toBe('a/1\told\na/2\tnew\na/timed\told\nb\told\n');
  expect((await node.run('kv', 'get', 'a/timed', '--json')).stdout).toMatch(/"expiresAtMs":\d+,"ttlMs":600000/);
});
