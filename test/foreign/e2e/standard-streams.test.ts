import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { raft } from '../../e2e/commands/runner.ts';

describe('a log from standard input (-)', () => {
  it('can also be a backup of Consul', async () => {
    const backup = readFileSync(join(import.meta.dirname, '../fixtures/backups/consul.snap'));
    const whole = await raft(['log', 'verify', '-'], { input: backup });
    expect(whole).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/^-: ok, program Consul, index 35/),
    });
    const cut = await raft(['log', 'verify', '-'], { input: backup.subarray(0, 4_000) });
    expect(cut).toMatchObject({ code: 65, stdout: expect.stringContaining('it is truncated') });
  });
});
