import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { raft } from '../../e2e/commands/in-process.ts';
import { jsonLines } from '../../e2e/commands/runner.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { AUDIT_LOG, readAuditText, unpackAuditedLog } from '../support/audited-cluster.ts';

const blame = (key: string, ...flags: readonly string[]) => raft(['log', 'blame', ...flags, key, unpackAuditedLog()]);

function writeTemporaryFile(text: string | Uint8Array): string {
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

it('reads an audit log in zstd', async () => {
  const path = writeTemporaryFile(zstdCompressSync(readAuditText()));
  const { stdout } = await blame('/registry/cronjobs/shop0/report', '--audit-log', path);
  expect(stdout).toMatch(/ 345 .* carol, via cp1 /);
});

it.for([gzipSync, zstdCompressSync])('reads a cut audit log, but not a damaged one: %o', async (compress) => {
  const part = compress(readAuditText());
  const blameWith = (rest: Buffer) =>
    blame('/registry/cronjobs/shop0/report', '--audit-log', writeTemporaryFile(Buffer.concat([part, rest])));
  for (const length of [2, 100]) expect(await blameWith(part.subarray(0, length))).toMatchObject({ code: 0 });
  const { stderr } = await blameWith(Buffer.from(part).fill(0, 0, 4));
  expect(stderr).toContain('is damaged');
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

it.each(['utf8', 'utf16le'] as const)('reads an audit log in %s with a byte-order mark', async (encoding) => {
  const path = writeTemporaryFile(Buffer.from(`\ufeff${readAuditText()}`, encoding));
  const { stdout, stderr } = await blame('/registry/cronjobs/shop0/report', '--audit-log', path);
  expect(stdout).toMatch(/ 345 .* carol, via cp1 /);
  expect(stderr).not.toContain('Skipped');
});

it('refuses a file that is not an audit log', async () => {
  const { code, stderr } = await blame('/registry/namespaces/shop0', '--audit-log', writeTemporaryFile('{"a":1}\n'));
  expect(code).toBe(2);
  expect(stderr).toContain('is not a Kubernetes audit log');
});

it.each([
  ['po/web-0', ['/registry/pods/default/web-0']],
  ['web-0', ['/registry/pods/default/web-0']],
  // This pod was deleted.
  ['pod/web-1', ['/registry/pods/default/web-1']],
  ['secret/web-0', []],
  ['config/other', []],
])('answers the name %s with the keys of the objects that have it', async (name, keys) => {
  const { code, stderr } = await raft(['log', 'blame', name, join(import.meta.dirname, '../fixtures/etcd/kubernetes')]);

  expect(code).toBe(3);
  expect(stderr.match(/(?<=raft log blame )\S+/g) ?? []).toEqual(keys);
});

it('keeps --backup in the commands that it suggests', async () => {
  const cwd = join(import.meta.dirname, '../fixtures/etcd');
  const blameWithBackup = (...args: string[]) => raft(['log', 'blame', ...args, '--backup', 'backup.db'], { cwd });
  const key = '/registry/pods/default/web-1';
  const results = await Promise.all([blameWithBackup('pod/web-1', 'kubernetes'), blameWithBackup('kubernetes', key)]);

  for (const { stderr } of results) expect(stderr).toContain(`raft log blame ${key} kubernetes --backup backup.db`);
});
