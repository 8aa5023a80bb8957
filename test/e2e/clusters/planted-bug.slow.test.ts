import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

const run = promisify(execFile);

it('the simulator finds a leader that counts a refused AppendEntries as acknowledged', async () => {
  const { stdout } = await run(process.execPath, ['--import', 'tsx', 'scripts/plant-bugs.ts', '11']);

  expect(stdout).toContain('| 11 | a refused AppendEntries counts as acknowledged |');
  expect(stdout).not.toContain('missed');
});
