import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { raft } from '../../e2e/commands/in-process.ts';

const FIXTURES = join(import.meta.dirname, '../fixtures');
const BACKUP = join(FIXTURES, 'nomad/backup.snap');

it('state reads a backup of Nomad from a pipe, and never picks a namespace in silence', async () => {
  const [all, prefix, ambiguous, value] = await Promise.all([
    raft(['log', 'state', '-'], { input: readFileSync(BACKUP) }),
    raft(['log', 'state', BACKUP, '--prefix', 'd']),
    raft(['log', 'state', BACKUP, '--value', 'app/db']),
    raft(['log', 'state', BACKUP, '--value', 'locks/held']),
  ]);
  expect(all.stdout).toContain('prod/app/db = 37 bytes  (revision 24)\n\njob prod/api  (version 0)\n');
  expect(prefix.stdout).toContain('0 of 3 variables');
  expect(ambiguous.stdout).toBe('');
  expect(ambiguous.stderr).toContain('--value prod/app/db');
  expect(value.stderr).toContain('ciphertext of "locks/held" in namespace default');
});

it('stats shows what fills a backup, and has no secret in its JSON', async () => {
  const [backup, log] = await Promise.all([
    raft(['log', 'stats', BACKUP]),
    raft(['log', 'stats', join(FIXTURES, 'raft-boltdb/nomad-jobs.db'), '--json']),
  ]);
  expect(backup.stdout).toMatch(/Variables +3 entries +663 B/);
  expect(log.stdout).toContain('register job default/');
  expect(log.stdout).not.toContain('AuthToken');
});
