import { expect, it } from 'vitest';
import { raft } from './runner.ts';

it('backup verify names the command that checks a single file', async () => {
  const { code, stderr } = await raft(['backup', 'verify', import.meta.filename]);
  expect(code).toBe(66);
  expect(stderr).toMatch(/is a file, not a directory.*\n.*raft log verify /);
});
