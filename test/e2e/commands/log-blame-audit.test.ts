import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { AUDIT_LOG, readAuditText, unpackAuditedLog } from '../../support/audited-cluster.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { jsonLines, raft } from './runner.ts';

const blame = (key: string, ...flags: readonly string[]) => raft(['log', 'blame', ...flags, key, unpackAuditedLog()]);

function writeTemporaryFile(text: string): string {
  const path = join(temporaryDirectory(), 'audit.log');
  writeFileSync(path, text);
  return path;
}

it('without an audit log, a deletion is by nobody, and a note explains why', async () => {
  const { stdout, stderr } = await blame('/registry/namespaces/shop0');
  expect(stdout).toMatch(/ 457 .* unknown, via cp1 /);
  expect(stderr).toContain('add --audit-log FILE');
});

it('names users from a gzipped audit log, and whom they impersonated', async () => {
  const { stdout } = await blame('/registry/cronjobs/shop0/report', '--audit-log', AUDIT_LOG);
  expect(stdout).toMatch(/ 345 .* carol, via cp1 /);
  expect(stdout).toMatch(/ 404 .* dave as frank \(dave-tool\), via cp1 /);
});

it('reads several files, and counts the lines that are cut', async () => {
  const text = readAuditText();
  const files = [text.slice(0, 50_000), text.slice(50_000), ''].map(writeTemporaryFile);
  const flags = files.flatMap((path) => ['--audit-log', path]);
  const { stdout, stderr } = await blame('/registry/namespaces/shop0', '--json', ...flags);

  expect(jsonLines(stdout)).toMatchObject([
    { program: 'alice-tool', audit: { user: 'alice', impersonatedUser: null } },
    { program: null, caller: 'kube-apiserver-etcd-client', audit: { user: 'carol' } },
  ]);
  expect(stderr).toContain(`Skipped 1 line of ${files[0]}`);
});

it('refuses a file that is not an audit log', async () => {
  const { code, stderr } = await blame('/registry/namespaces/shop0', '--audit-log', writeTemporaryFile('{"a":1}\n'));
  expect(code).toBe(2);
  expect(stderr).toContain('is not a Kubernetes audit log');
});

it("answers kubectl's name of an object with the command for its key", async () => {
  const log = join(import.meta.dirname, '../../fixtures/etcd/kubernetes');
  const run = (key: string) => raft(['log', 'blame', key, log]);
  const [found, missing, fullKey] = await Promise.all([run('po/web-0'), run('pod/web-9'), run('/registry/pods/a/b')]);

  expect([found.code, missing.code, fullKey.code]).toEqual([3, 3, 3]);
  expect(found.stderr).toContain('raft log blame /registry/pods/default/web-0 ');
  expect(missing.stderr).toContain('use its full key');
  expect(fullKey.stderr).not.toContain('use its full key');
});
