import { execFileSync } from 'node:child_process';
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { temporaryDirectory } from './support/temporary-directory.ts';

it('the install script needs no executable named npm, which Windows lacks', () => {
  const root = temporaryDirectory();
  const [script, npm] = [join(root, 'scripts/prepare.mjs'), join(root, 'npm-cli.js')];
  cpSync(join(import.meta.dirname, '../scripts/prepare.js'), script);
  writeFileSync(npm, 'console.log(process.argv[2])');
  const env = { PATH: root, npm_execpath: npm };
  expect(execFileSync(process.execPath, [script], { env, encoding: 'utf8' })).toBe('ci\n');
});
