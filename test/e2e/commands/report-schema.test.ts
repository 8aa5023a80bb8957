// test/e2e/releases/usage-surface.ts validates the other reports, because it runs their commands anyway.

import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { exampleIn, ROOT, readDocument } from '../../docs/markdown.ts';
import { listSchemaViolations } from '../../docs/report-schema.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { TestCluster } from './cluster-runner.ts';
import { raft } from './in-process.ts';

const FIXTURES = join(ROOT, 'test/foreign/fixtures');

/** Runs a command, and returns its report. */
async function expectValid(command: string, ...args: readonly string[]): Promise<string> {
  const { stdout } = await raft([...command.split(' '), ...args, '--json']);
  expect(stdout).toMatch(/^\{"(?!error)/);
  expect(listSchemaViolations(command, stdout)).toEqual([]);
  return stdout;
}

it('describes the reports of a cluster with a problem, and of its backup', async () => {
  await using cluster = await TestCluster.up(3);
  const backup = `${cluster.dir}-backup`;
  await cluster.put({ color: 'blue' });
  await expectValid('backup', backup, '--once', '--dir', cluster.dir);
  await cluster.kill((await cluster.leader()).name === 'node1' ? 'node2' : 'node1');
  const [status] = await Promise.all([
    expectValid('status', '--dir', cluster.dir),
    expectValid('top', '--once', '--dir', cluster.dir),
    expectValid('backup list', backup),
    expectValid('backup verify', backup),
  ]);

  const report = JSON.parse(status);
  for (const change of [{ canWrite: 'yes' }, { writes: 'maybe' }, { nodes: undefined }, { undocumented: 1 }])
    expect(listSchemaViolations('status', JSON.stringify({ ...report, ...change }))).toHaveLength(1);

  const project = temporaryDirectory();
  mkdirSync(join(project, 'node_modules'));
  symlinkSync(ROOT, join(project, 'node_modules/raft-toolkit'));
  symlinkSync(join(ROOT, 'node_modules/ajv'), join(project, 'node_modules/ajv'));
  writeFileSync(join(project, 'validate.mjs'), exampleIn(readDocument('docs/reference/reports.md'), 'validate'));
  const validate = (input: string) =>
    execFileSync(process.execPath, ['validate.mjs'], { cwd: project, input, encoding: 'utf8' });
  expect(validate(status)).toBe('valid\n');
  expect(validate(JSON.stringify({ ...report, later: 1, canWrite: 1 }))).toBe('data/status/canWrite must be boolean\n');
});

it('describes the reports about other systems', async () => {
  const log = temporaryDirectory();
  const wal = gunzipSync(readFileSync(join(ROOT, 'examples/etcd/namespace-deleted.wal.gz')));
  writeFileSync(join(log, '0000000000000000-0000000000000000.wal'), wal);
  await expectValid('log undelete', log);
  await expectValid('log undelete', log, 'deploy/web', 'secrets/db', '--output', join(temporaryDirectory(), 'a.yaml'));
  await expectValid('log inspect', log);
  for (const name of ['etcd/kubernetes', 'etcd/backup.db', 'backups/nomad.snap', 'consul'])
    await expectValid('log stats', join(FIXTURES, name));
});
