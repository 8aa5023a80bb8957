import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';

/** Writes the frames anew: read the difference as carefully as code. */
const IS_REWRITING = process.env.UPDATE_FRAMES === '1';
if (IS_REWRITING && process.env.CI !== undefined) throw new Error('Frames are not rewritten in CI');

/** Compares a frame with the golden one of that name in the folder `frames` of `directory`. */
export function expectFrame(name: string, frame: string, directory = import.meta.dirname): void {
  const path = join(directory, 'frames', `${name}.txt`);
  if (IS_REWRITING) writeFileSync(path, `${frame}\n`);
  expect(`${frame}\n`, `frames/${name}.txt, which UPDATE_FRAMES=1 rewrites`).toBe(readFileSync(path, 'utf8'));
}
