import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { temporaryDirectory } from '../support/temporary-directory.ts';

/** Runs in a process of its own, because vitest would compile the machine. */
const PROGRAM = `
  const { importMachineFile } = await import('${new URL('../../src/cli/flags/machine-flag.ts', import.meta.url)}');
  await importMachineFile(process.argv[1]).catch((error) => process.stdout.write(error.suggestions[0]));`;

it.each([
  ['a type import', 'module', 'm.ts', "import { Job } from './job.ts';", /^If Job is a type, use `import type`/],
  ['an import in CommonJS', 'commonjs', 'm.ts', "import './job.ts';", /^Set "type": "module" in .*package\.json\.$/],
  ['an export in CommonJS', 'commonjs', 'm.js', 'export default 1;', /^Set "type": "module"/],
  ['an import without its real name', 'module', 'm.ts', "import './job.js';", /^Node needs a file's real name/],
  ['an enum', 'module', 'm.ts', 'enum A { a }', /erasableSyntaxOnly/],
  ['JSX', 'module', 'm.tsx', '', /^Instead, give the compiled/],
  ['a syntax error', 'commonjs', 'm.ts', 'export default {;', /shows the line/],
  ['a missing brace', 'module', 'm.js', 'function f() {\nexport default 1;', /shows the line/],
  ['invalid JSON', 'module', 'm.ts', "JSON.parse('{');", /shows the line/],
])('gives the advice that fits %s', (_, type, name, source, advice) => {
  const directory = temporaryDirectory();
  writeFileSync(join(directory, 'package.json'), JSON.stringify({ type }));
  writeFileSync(join(directory, 'job.ts'), 'export interface Job {}');
  writeFileSync(join(directory, name), source);

  const args = ['--input-type=module', '--eval', PROGRAM, join(directory, name)];
  expect(execFileSync(process.execPath, args, { encoding: 'utf8', stdio: 'pipe' })).toMatch(advice);
});
