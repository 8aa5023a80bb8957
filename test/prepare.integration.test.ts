import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, realpathSync, renameSync, rmSync, writeFileSync } from 'node:fs';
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

it('a global install builds only if the sources, the packages or the build have changed', () => {
  const root = temporaryDirectory();
  const [script, npm] = [join(root, 'scripts/prepare.mjs'), join(root, 'npm-cli.js')];
  const write = (path: string, text: string) => writeFileSync(join(root, path), text);
  cpSync(join(import.meta.dirname, '../scripts/prepare.js'), script);
  for (const path of ['node_modules/typescript', 'src/page', 'dist/cli'])
    mkdirSync(join(root, path), { recursive: true });
  write('npm-cli.js', "require('fs').writeFileSync('dist/cli/main.js', ''); console.log(process.argv[3])");
  const env = { npm_execpath: npm, npm_command: 'install', npm_config_global: 'true' };
  const install = () => execFileSync(process.execPath, [script], { env, encoding: 'utf8' });

  for (const change of [
    () => write('src/page/a.css', 'a'),
    () => write('src/page/a.css', 'b'),
    () => renameSync(join(root, 'src/page/a.css'), join(root, 'src/page/b.css')),
    () => write('node_modules/.package-lock.json', '{}'),
    () => write('dist/cli/main.js', 'built on another branch'),
    () => rmSync(join(root, 'dist/cli/main.js')),
  ]) {
    change();
    expect([install(), install()], String(change)).toEqual(['build\n', '']);
  }

  write('src/page/b.css', 'broken');
  write('npm-cli.js', 'process.exit(1)');
  expect(install).toThrow();
  expect(install, 'a failed build is not remembered').toThrow();
});

it('the build survives the order of pnpm: prepare, and then prepack', () => {
  const root = temporaryDirectory();
  const { scripts } = JSON.parse(readFileSync(join(import.meta.dirname, '../package.json'), 'utf8'));
  const build = 'mkdir -p dist/cli && echo built > dist/cli/main.js';
  writeFileSync(join(root, 'package.json'), JSON.stringify({ type: 'module', scripts: { ...scripts, build } }));
  cpSync(join(import.meta.dirname, '../scripts/prepare.js'), join(root, 'scripts/prepare.js'));
  mkdirSync(join(root, 'node_modules/typescript'), { recursive: true });

  for (const script of ['prepare', 'prepack']) execFileSync('npm', ['run', '--silent', script], { cwd: root });

  expect(readFileSync(join(root, 'dist/cli/main.js'), 'utf8')).toBe('built\n');
});

it('no package is installed only as a peer dependency, which Yarn 1 would skip', () => {
  const { packages } = JSON.parse(readFileSync(join(import.meta.dirname, '../package-lock.json'), 'utf8'));
  expect(Object.keys(packages).filter((path) => packages[path].peer && !packages[path].optional)).toEqual([]);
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
