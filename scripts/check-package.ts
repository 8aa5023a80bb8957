/**
 * Packs the project as npm would publish it, and installs it for one project and for the whole machine, with each supported
 * Node version and an npm of its time. Does the same from git: the last commit, not what has changed since. Then uses it from
 * ES modules, CommonJS and TypeScript, and from the shell.
 *
 *   npm run test:package              # all versions, 15 minutes
 *   npm run test:package -- 20        # one of them
 */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { execa } from 'execa';

const ROOT = join(import.meta.dirname, '..');
const NPM_VERSIONS: Readonly<Record<string, string>> = { 20: '10', 22: '10', 24: '11', 26: '12' };
const VERSIONS = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(NPM_VERSIONS);

/** One server that answers a command: the same program for each way to import it. */
const PROGRAM = `
const server = createServer({ id: '1', dataDir: process.argv[2], apply: (index) => Buffer.from('entry ' + index) });
async function main() {
  const url = await httpTransport(server, { port: 0 });
  server.setConfiguration([await httpPeer(url)]);
  await server.start();
  const client = createClient({ servers: [url] });
  const { response } = await client.command('hello');
  client.close();
  await server.stop();
  if (Buffer.from(response).toString() !== 'entry 2') throw new Error('the command was answered with ' + response);
}
main().catch((error) => { console.error(error); process.exit(1); });
`;
const NAMES = '{ createClient, createServer, httpPeer, httpTransport }';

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
  const [packed]: { readonly filename: string; readonly unpackedSize: number }[] = JSON.parse(
    stdout.slice(stdout.indexOf('[\n')),
  );
  if (packed === undefined) throw new Error('npm pack made nothing');
  console.log(`${packed.filename}: ${(packed.unpackedSize / 1e6).toFixed(1)} MB unpacked`);
  for (const version of VERSIONS) {
    await checkInstallation(version, 'package', join(directory, packed.filename));
    await checkInstallation(version, 'git', `git+${pathToFileURL(ROOT)}`);
  }

  writeFileSync(join(directory, 'package.json'), '{ "private": true }');
  await run('npm', ['install', '--no-audit', '--no-fund', packed.filename, 'typescript@6', '@types/node@20']);

  writeFileSync(join(directory, 'module.mjs'), `import ${NAMES} from 'raft-toolkit';${PROGRAM}`);
  writeFileSync(join(directory, 'common.cjs'), `const ${NAMES} = require('raft-toolkit');${PROGRAM}`);
  writeFileSync(join(directory, 'typed.mts'), `import ${NAMES} from 'raft-toolkit';${PROGRAM}`);
  await run('npx', ['tsc', '--module', 'nodenext', '--target', 'es2023', '--strict', '--types', 'node', 'typed.mts']);

  const old = await execa('npx', ['-y', '-p', 'node@18', 'node', 'node_modules/raft-toolkit/bin/run.js'], {
    cwd: directory,
    reject: false,
  });
  if (!old.stderr.includes('needs Node 20.19 or newer')) throw new Error(`Node 18 prints: ${old.stderr}`);

  for (const version of VERSIONS) {
    const node = (...args: readonly string[]) => runWith(version, 'node', ...args);
    await node('--version');
    for (const program of ['module.mjs', 'common.cjs', 'typed.mjs']) {
      await node(program, join(directory, `${program}-${version}`));
    }
    const raft = (...args: readonly string[]) => node('node_modules/raft-toolkit/bin/run.js', ...args);
    await raft('cluster', 'up', '-n', '3', '--base-port', '0', '--detach');
    try {
      await raft('kv', 'put', 'color', 'blue');
      await raft('kv', 'get', 'color');
      await raft('log', 'verify', 'node1');
    } finally {
      await raft('cluster', 'down');
    }
    rmSync(join(directory, 'raft-data'), { recursive: true });
  }
  console.log(`The package works on Node ${VERSIONS.join(', ')}.`);
} finally {
  rmSync(directory, { recursive: true, force: true });
}
