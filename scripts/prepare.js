/**
 * Builds the program when npm prepares this directory: after `npm ci`, before it packs, and for an installation from git.
 * It is JavaScript, since the tools may be missing.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, lstatSync, mkdirSync, realpathSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';

const ROOT = join(import.meta.dirname, '..');
const { npm_command: command, npm_config_global: isGlobal, npm_config_global_prefix: prefix } = process.env;
/** For an installation from git, npm prepares a temporary clone twice. */
const isTemporary = basename(ROOT).startsWith('git-clone');

if (!existsSync(join(ROOT, 'node_modules/typescript'))) {
  // With --global, npm does not install the tools that the build needs. This does, and runs this script again.
  npm('ci', '--global=false', '--include=dev', '--no-audit', '--no-fund');
} else if (!existsSync(join(ROOT, 'dist/cli/main.js')) || !(isTemporary || command === 'exec')) {
  // The first `npx raft` in a checkout also comes here, after `npm ci` has built the program.
  npm('run', 'build');
}
if (isTemporary && isGlobal === 'true') replaceLink();

/**
 * `npm install --global GIT-URL` installs a link to its temporary clone, and then unpacks the package through that link, into
 * the directory that it deletes in the end.
 */
function replaceLink() {
  const installed = join(prefix, process.platform === 'win32' ? '' : 'lib', 'node_modules/raft-toolkit');
  if (!lstatSync(installed, { throwIfNoEntry: false })?.isSymbolicLink()) return;
  if (realpathSync(installed) !== realpathSync(ROOT)) return;
  rmSync(installed);
  mkdirSync(installed);
}

/** On Windows, `npm` is a batch file, which only a shell can start. Other package managers also set `npm_execpath`. */
function npm(...args) {
  const script = process.env.npm_execpath;
  const options = { cwd: ROOT, stdio: 'inherit' };
  const { status, error } = script?.endsWith('npm-cli.js')
    ? spawnSync(process.execPath, [script, ...args], options)
    : spawnSync(['npm', ...args].join(' '), { ...options, shell: true });
  if (error !== undefined) throw error;
  if (status !== 0) process.exit(status ?? 1);
}
