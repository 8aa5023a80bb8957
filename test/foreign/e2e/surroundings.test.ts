import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { raft } from '../../e2e/commands/in-process.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

it('advises to replace a server only if its raft.db has pages of bbolt', async () => {
  const path = join(temporaryDirectory(), 'raft.db');
  const verify = async (bytes: string | Uint8Array) => {
    writeFileSync(path, bytes);
    return (await raft(['log', 'verify', path])).stdout;
  };
  const bolt = readFileSync(join(import.meta.dirname, '../fixtures/raft-boltdb/nomad-jobs.db'));

  const other = await verify('another store\n'.repeat(1_000));
  expect(other).toContain('in another format');
  expect(other).not.toMatch(/would not start|Remove it/);
  expect(await verify(bolt.fill(0, 0, 8_192))).toContain('Remove it from its cluster');
  expect(await verify(bolt.fill(0))).toContain('Remove it from its cluster');
});
