/**
 * Packs the project as npm would publish it, and installs it for one project and for the whole machine, with each supported
 * Node version and an npm of its time. Does the same from git: the last commit, not what has changed since. Then runs
 * test/interop/package.test.ts, which uses the package, with each version.
 *
 *   npm run test:package              # all versions
 *   npm run test:package -- 26        # one of them
 */
import { mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { execa } from 'execa';

const ROOT = join(import.meta.dirname, '..');
const VITEST = join(ROOT, 'node_modules/vitest/vitest.mjs');
const NPM_VERSIONS: Readonly<Record<string, string>> = { 26: '12' };
const VERSIONS = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(NPM_VERSIONS);

const directory = mkdtempSync(join(tmpdir(), 'raft-package-'));
const run = (command: string, args: readonly string[]) => execa(command, args, { cwd: directory, stdio: 'inherit' });

/** Runs a program with this version of Node, and its npm. */
const runWith = (version: string, ...command: readonly string[]) =>
  run('npx', ['-y', '-p', `node@${version}`, '-p', `npm@${NPM_VERSIONS[version] ?? 'latest'}`, ...command]);

/** Installs the package for one project and for the whole machine, each in a directory of its own, and runs it there. */
async function checkInstallation(version: string, name: string, source: string): Promise<void> {
  const local = join(directory, `${name}-local-${version}`);
  const global = join(directory, `${name}-global-${version}`);
  for (const [prefix, modules, bin, flags] of [
    [local, join(local, 'node_modules'), join(local, 'node_modules/.bin'), []],
    [global, join(global, 'lib/node_modules'), join(global, 'bin'), ['--global']],
  ] as const) {
    console.log(`Node ${version}: npm install ${[...flags, source].join(' ')}`);
    mkdirSync(prefix);
    // Since version 12, npm installs from git only with this flag.
    const allowed = name === 'git' ? ['--allow-git=root'] : [];
    const install = ['npm', 'install', '--no-audit', '--no-fund', ...allowed, ...flags, '--prefix', prefix, source];
    await runWith(version, ...install);
    const packages = readdirSync(modules).filter((item) => !item.startsWith('.'));
    if (packages.join() !== 'raft-toolkit') throw new Error(`npm has installed ${packages.join(', ')}`);
    await runWith(version, join(bin, 'raft'), '--version');
    await runWith(version, join(bin, 'raft'), 'autocomplete', 'script', 'bash');
  }
}

try {
  const { stdout } = await execa('npm', ['pack', '--json', '--pack-destination', directory], { cwd: ROOT });
  // The build's output comes first. Then npm prints an array or, since version 12, an object.
  const report = JSON.parse(stdout.slice(stdout.search(/^[[{]$/m)));
  const [packed] = Object.values<{ readonly filename: string; readonly unpackedSize: number }>(report);
  if (packed === undefined) throw new Error('npm pack made nothing');
  console.log(`${packed.filename}: ${(packed.unpackedSize / 1e6).toFixed(1)} MB unpacked`);
  for (const version of VERSIONS) {
    await checkInstallation(version, 'package', join(directory, packed.filename));
    await checkInstallation(version, 'git', `git+${pathToFileURL(ROOT)}`);
    await runWith(version, 'node', VITEST, 'run', '--root', ROOT, 'test/interop/package.test.ts');
  }

  const old = await execa('npx', ['-y', '-p', 'node@18', 'node', join(ROOT, 'bin/run.js')], {
    cwd: directory,
    reject: false,
  });
  if (!old.stderr.includes('needs Node 26 or newer')) throw new Error(`Node 18 prints: ${old.stderr}`);

  console.log(`The package works on Node ${VERSIONS.join(', ')}.`);
} finally {
  rmSync(directory, { recursive: true, force: true });
}
