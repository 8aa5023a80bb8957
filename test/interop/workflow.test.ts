import { join } from 'node:path';
import { execa } from 'execa';
import { expect, it } from 'vitest';
import { requireProgram } from '../support/programs.ts';

const WORKFLOW = join(import.meta.dirname, '../../.github/workflows/ci.yml');

it('actionlint accepts the GitHub workflow', async (context) => {
  const { stdout } = await execa(requireProgram('actionlint', context), [WORKFLOW]);

  expect(stdout).toBe('');
});
