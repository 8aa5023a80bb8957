import { chmod, cp } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { asNobody, NOBODY } from '../../e2e/commands/nobody.ts';
import { canReadCheckout } from '../../e2e/commands/runner.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { fixturePath } from '../support/fixtures.ts';

const CONSUL = fixturePath('consul');

describe.runIf(canReadCheckout(NOBODY))('a user without permission', () => {
  it('gets exit code 77 for the log of a server of Consul, whose directory is open and whose raft.db is not', async () => {
    const dir = temporaryDirectory();
    await cp(CONSUL, dir, { recursive: true });
    await chmod(dir, 0o755);
    await chmod(join(dir, 'raft/raft.db'), process.getuid?.() === 0 ? 0o600 : 0);
    const file = join(dir, 'raft/raft.db');
    for (const args of [
      ['verify', dir],
      ['verify', file],
      ['inspect', dir],
      ['diff', CONSUL, dir],
    ]) {
      const { code, stderr } = asNobody('log', ...args);
      expect({ args, code }).toEqual({ args, code: 77 });
      expect(stderr).toContain(`${file} cannot be read: permission denied`);
    }
  });
});
