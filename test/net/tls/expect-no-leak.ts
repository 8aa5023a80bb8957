import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, onTestFinished } from 'vitest';

/** Runs a script that ends with `printKeptMemory`. */
export async function expectNoLeak(script: string, kind: string, expected: string): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), 'raft-test-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const options = ['--expose-gc', '--max-semi-space-size=1'];
  const { keptKib, answer } = JSON.parse((await execa(process.execPath, [...options, script, directory, kind])).stdout);
  expect(answer).toContain(expected);
  expect(keptKib).toBeLessThan(100);
}
