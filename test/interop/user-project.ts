import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';

const ROOT = join(import.meta.dirname, '../..');

/**
 * Installs packages that only one test file needs into `directory`, so that `npm ci` stays small. A user project in the
 * same directory can import them.
 */
export async function installTools(directory: string, packages: readonly string[]): Promise<void> {
  const flags = ['--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund'];
  // vitest.config.ts moves the certificates that the registry may need to another variable.
  const env = { NODE_EXTRA_CA_CERTS: process.env.REGISTRY_CA_CERTS ?? '' };
  await execa('npm', ['install', '--prefix', directory, ...flags, ...packages], { cwd: directory, env });
}

/** A project in `directory` that uses the packed package, as a user's does. */
export function createUserProject(directory: string) {
  const project = join(directory, 'project');
  const run = execa({
    cwd: project,
    timeout: 110_000,
    // The variables that `npm run` sets would point npm at the checkout.
    extendEnv: false,
    env: {
      PATH: process.env.PATH ?? '',
      HOME: directory,
      npm_config_offline: 'true',
      npm_config_update_notifier: 'false',
    },
  });

  /**
   * Packs a copy without the scripts that clean and rebuild `dist`, which other tests are using. Some versions of npm
   * run `prepare` despite `--ignore-scripts`.
   */
  async function packCopy(): Promise<string> {
    const copy = join(directory, 'copy');
    const manifest: { name: string; version: string; files: string[]; scripts: object } = JSON.parse(
      readFileSync(join(ROOT, 'package.json'), 'utf8'),
    );
    for (const path of manifest.files.filter((each) => !each.startsWith('!')))
      cpSync(join(ROOT, path), join(copy, path), { recursive: true });
    const scripts = { ...manifest.scripts, prepack: undefined, prepare: undefined };
    writeFileSync(join(copy, 'package.json'), JSON.stringify({ ...manifest, scripts }));
    await run('npm', ['pack'], { cwd: copy });
    return join(copy, `${manifest.name}-${manifest.version}.tgz`);
  }

  async function install(): Promise<void> {
    mkdirSync(project);
    writeFileSync(join(project, 'package.json'), '{ "private": true }');
    await run('npm', ['install', '--no-audit', '--no-fund', await packCopy()]);
  }

  async function compile(...files: string[]): Promise<void> {
    const flags = ['--strict', '--module', 'nodenext', '--target', 'es2023', '--skipDefaultLibCheck'];
    const types = ['--types', 'node', '--typeRoots', join(ROOT, 'node_modules/@types')];
    await run(join(ROOT, 'node_modules/.bin/tsc'), [...flags, ...types, ...files]);
  }

  return { project, run, install, compile };
}
