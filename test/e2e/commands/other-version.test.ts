import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { computeJsonChecksum, encodeJsonFile } from '../../../src/logfmt/json-file.ts';
import { TestCluster } from './cluster-runner.ts';
import { raft } from './runner.ts';

it('a node ends with 78 if another version wrote its data, changes nothing, and stays a member', async () => {
  await using cluster = await TestCluster.up(3);
  await cluster.put({ color: 'blue' });
  await cluster.do('cluster stop node3');
  const { dataDir, id } = await cluster.node('node3');
  const file = join(dataDir, 'node.json');
  const { checksum: _, ...identity } = JSON.parse(readFileSync(file, 'utf8'));
  const later = { ...identity, formatVersion: 6 };
  writeFileSync(file, encodeJsonFile({ ...later, checksum: computeJsonChecksum(later) }));
  const before = contentOf(dataDir);

  const { code, stderr } = await raft(['node', 'run', '--data-dir', dataDir]);

  expect(code).toBe(78);
  expect(stderr).toContain('another version of raft wrote it. Nothing was changed.');
  expect(contentOf(dataDir)).toEqual(before);
  expect((await cluster.leader()).members.map((member) => member.id)).toContain(id);
});

it('cluster start and status say that a killed node has healed itself', async () => {
  await using cluster = await TestCluster.up(3);
  await cluster.put({ color: 'blue' });
  await cluster.do('cluster kill node3');
  expect((await cluster.run('status', '--json')).stdout).toContain('was killed with raft cluster kill');
  writeFileSync(join((await cluster.node('node3')).dataDir, 'state'), 'damaged');

  const started = await cluster.run('cluster', 'start', 'node3');
  const status = await cluster.run('status');

  for (const { stdout } of [started, status]) expect(stdout).toMatch(/node3 found damaged data .*before-rejoin-1\./);
});

it('a damaged node stays a member if the leader would not admit it again', async () => {
  await using cluster = await TestCluster.up(3);
  await cluster.put({ color: 'blue' });
  await cluster.do('cluster stop node3');
  const { dataDir, id, url } = await cluster.node('node3');
  writeFileSync(join(dataDir, 'state'), 'damaged');
  // Its program has another state machine than the others.
  rmSync(join(dataDir, 'startup.json'));
  const flags = ['--id', id, '--listen', new URL(url).host, '--machine', 'echo'];

  const { code, stderr } = await raft(['node', 'run', '--data-dir', dataDir, ...flags]);

  expect(code).toBe(65);
  expect(stderr).toContain('The leader would refuse this node if it joined again. Nothing was changed.');
  expect(readdirSync(dataDir)).not.toContain('before-rejoin-1');
  expect((await cluster.leader()).members.map((member) => member.id)).toContain(id);
});

/** The files of a directory with hashes of their content. */
function contentOf(directory: string): Readonly<Record<string, string>> {
  const files = readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((path) => statSync(join(directory, path)).isFile())
    .sort();
  const hashOf = (path: string) => createHash('sha256').update(readFileSync(join(directory, path)));
  return Object.fromEntries(files.map((path) => [path, hashOf(path).digest('hex')]));
}
