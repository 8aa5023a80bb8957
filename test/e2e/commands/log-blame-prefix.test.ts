import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { createClient } from '../../../src/index.ts';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { entriesOf } from '../../inspect/entries.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { jsonLines, raft, startNode } from './runner.ts';

it('shows who changed a folder, from a directory and from a node', async () => {
  const dir = join(temporaryDirectory(), 'data');
  const node = await startNode(dir);
  onTestFinished(async () => void (await node.stop('SIGKILL')));
  using client = createClient({ servers: node.url, timeoutMs: 60_000 });
  for (const key of ['flags/a', 'flags/b', 'flagship']) await client.put(key, 'on');
  const lock = await client.lock('flags/job', { owner: 'ann' });
  await client.deletePrefix('flags/');
  const from = String(lock.token);

  const { stdout } = await raft(['log', 'blame', '--prefix', 'flags/', '--from', from, '--json'], {
    env: { RAFT_SERVER: node.url },
  });
  expect(jsonLines(stdout)).toMatchObject([
    { key: 'flags/job', op: 'lock', after: 'ann' },
    { key: 'flags/a', op: 'deletePrefix', before: 'on', after: null },
    { key: 'flags/b', op: 'deletePrefix', before: 'on', after: null },
  ]);
  const table = await raft(['log', 'blame', '--prefix', 'flags/a', dir], {
    env: { RAFT_SERVER: 'http://127.0.0.1:1' },
  });
  expect(table.stdout).toMatch(/put {5}flags\/a: \(none\) -> "on"\n.*delete {2}flags\/a: "on" -> \(none\)\n$/);
  expect(await raft(['log', 'blame', 'flags', dir])).toMatchObject({
    code: 3,
    stdout: '',
    stderr: expect.stringContaining('raft log blame --prefix flags/'),
  });
  expect((await raft(['log', 'blame', 'flag', dir])).stderr).not.toContain('--prefix');
  expect(await raft(['log', 'blame', 'a', dir, '--prefix', 'b'])).toMatchObject({ code: 2 });
});

it('prints the changes before damage, and mentions an audit log only for Kubernetes', async () => {
  const file = join(temporaryDirectory(), 'a.log');
  const frames = encodeFrames(entriesOf([1, 2, 3].map((value) => [1, `put a ${value}`])));
  writeFileSync(file, frames);
  expect(await raft(['log', 'blame', 'a', file])).toMatchObject({ code: 0, stderr: '' });
  writeFileSync(file, Buffer.from(Buffer.from(frames).toString('latin1').replace('put a 2', 'put a 7'), 'latin1'));
  expect(await raft(['log', 'blame', 'a', file])).toMatchObject({
    code: 65,
    stdout: expect.stringContaining('(none) -> "1"'),
  });

  const wal = join(import.meta.dirname, '../../../examples/etcd/namespace-deleted.wal.gz');
  expect((await raft(['log', 'blame', '--prefix', '/registry/namespaces/', wal])).stderr).toContain('audit log');
});
