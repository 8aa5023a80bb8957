import { readdirSync, readFileSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { raft } from '../../e2e/commands/runner.ts';
import { simulatePlatform } from '../../support/other-platform.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { fixturePath } from '../support/fixtures.ts';

describe.each(['darwin', 'win32'] as const)('a temporary copy on %s', (platform) => {
  const createEnvironment = (temp: string) => ({ ...simulatePlatform(platform), TMPDIR: temp, TEMP: temp });

  it('serves a packed pipe, and is removed', async () => {
    const env = createEnvironment(temporaryDirectory());
    const input = gzipSync(readFileSync(fixturePath('etcd/backup.db.zip')));
    expect((await raft(['log', 'verify', '-'], { env, input })).stdout).toMatch(/^-: ok, revision 36/);
    expect(readdirSync(env.TMPDIR)).toEqual([]);
  });
});
