import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import type { TestContext } from 'vitest';

/** Returns the path of a program. If it is not on the PATH, skips the test, which `.ci/run` counts as a failure. */
export function requireProgram(name: string, { skip }: Pick<TestContext, 'skip'>): string {
  const paths = (process.env.PATH ?? '').split(delimiter).map((directory) => join(directory, name));
  return paths.find((path) => existsSync(path)) ?? skip(`needs ${name}, which .ci/install-programs installs`);
}
