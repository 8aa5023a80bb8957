/**
 * Builds the program after `npm ci`, before packing, and for an installation from git. `prepack` runs it too, because
 * pnpm runs `prepare` first. Whichever call finds an unchanged build does nothing.
 * It is JavaScript, since the tools may be missing.
 */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';

const ROOT = join(import.meta.dirname, '..');
/** What the build reads. npm's list of the installed packages stands for their files. */
const INPUTS = [
  'src',
  'scripts',
  'package.json',
  'package-lock.json',
  'tsconfig.json',
  'tsconfig.build.json',
  'node_modules/.package-lock.json',
];
/** The hashes of the last build. Here they are never packed, and `npm ci` deletes them. */
const STAMP = join(ROOT, 'node_modules/.raft-build');
const { npm_command: command, npm_config_global: isGlobal, npm_config_global_prefix: prefix } = process.env;
/** For an installation from git, npm prepares a temporary clone twice. */
const isTemporary = basename(ROOT).startsWith('git-clone');

if (!existsSync(join(ROOT, 'node_modules/typescript'))) {
  // With --global, npm does not install the tools that the build needs. This does, and runs this script again.
  npm('ci', '--global=false', '--include=dev', '--no-audit', '--no-fund');
} else if (!existsSync(join(ROOT, 'dist/cli/main.js')) || command !== 'exec') {
  // The first `npx raft` in a checkout also comes here, after `npm ci` has built the program.
  buildIfChanged();
}
if (isTemporary && isGlobal === 'true') replaceLink();

/** The output is compared too: `npm test` or `npm run build` may have rewritten it on another branch. */
function buildIfChanged() {
  const inputs = hashFiles(INPUTS);
  const computeStamp = () => `${inputs} ${hashFiles(['dist'])}\n`;
  if (existsSync(STAMP) && readFileSync(STAMP, 'utf8') === computeStamp()) return;
  npm('run', 'build');
  writeFileSync(STAMP, computeStamp());
}

/** Hashes names and contents, since a file that was moved or restored can keep an old modification time. */
function hashFiles(names, directory = ROOT) {
  const hash = createHash('sha256');
  for (const name of names) {
    const path = join(directory, name);
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats?.isDirectory()) hash.update(`${name}/${hashFiles(readdirSync(path).sort(), path)}`);
    else if (stats?.isFile()) hash.update(`${name}\0${stats.size}\0`).update(readFileSync(path));
  }
  return hash.digest('hex');
}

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
