import { copyFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { raft } from '../../e2e/commands/runner.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { fixturePath } from '../support/fixtures.ts';

describe('a packed backup', () => {
  it('is verified, with the command that unpacks it', async () => {
    const cwd = temporaryDirectory();
    copyFileSync(fixturePath('etcd/backup.db.zip'), join(cwd, 'b.zip'));
    const { code, stdout } = await raft(['log', 'verify', 'b.zip'], { cwd });
    expect(code).toBe(0);
    expect(stdout).toMatch(/^b\.zip: ok, revision 36, .*\n {2}unzip -p b\.zip > b\.zip\.unpacked\n/s);
  });

  it('is reported like any other file if it is cut short', async () => {
    const input = gzipSync(readFileSync(fixturePath('etcd/backup.db'))).subarray(0, 2_000);
    const { code, stdout } = await raft(['log', 'verify', '-', '--json'], { input });
    expect(code).toBe(65);
    expect(JSON.parse(stdout)).toMatchObject({ file: '-', ok: false, problems: ['it is truncated'] });
  });
});
