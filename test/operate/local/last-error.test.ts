import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readLastError } from '../../../src/operate/local/output.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

it('the last error of a node is that of its last run, with what the node suggests', async () => {
  const output = join(temporaryDirectory(), 'node1.out');
  expect(await readLastError({ outputPath: output })).toBeUndefined();

  writeFileSync(output, 'Error: The port is in use.\nError: The disk is full. It stopped.\n  df -h\n');
  expect(await readLastError({ outputPath: output })).toEqual({
    reason: 'The disk is full',
    suggestions: ['df -h'],
  });

  writeFileSync(output, 'Error: a.log is damaged.\n  raft log repair node1\n', { flag: 'a' });
  expect(await readLastError({ outputPath: output })).toMatchObject({
    reason: 'a.log is damaged',
    suggestions: ['raft log repair node1'],
  });

  writeFileSync(output, '2026-12-24T08:01:00Z info node1 listens\n', { flag: 'a' });
  expect(await readLastError({ outputPath: output })).toBeUndefined();
});
