import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, realpathSync, writeFileSync } from 'node:fs';
import { join, sep } from 'node:path';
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

it('a raft that was not built says how and where to build it', () => {
  const root = join(realpathSync(temporaryDirectory()), 'raft (1)');
  for (const file of ['bin/run.js', 'package.json']) cpSync(join(import.meta.dirname, '..', file), join(root, file));
  expect(spawnSync(process.execPath, [join(root, 'bin/run.js'), 'status'], { encoding: 'utf8' })).toMatchObject({
    status: 1,
    stdout: '',
    stderr: `raft is not built. To build it, run \`npm ci && npm run build\` in ${root}${sep}\n`,
  });
});
