// scripts/check-package.ts also runs this file with each supported version of Node.

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { build } from 'esbuild';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { blocksOf, readDocument } from '../docs/markdown.ts';
import { patient } from '../e2e/commands/runner.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { createUserProject, installTools } from './user-project.ts';

const NAMES = '{ createClient, createServer, httpPeer, httpTransport }';
/** Starts a server, and prints its response to a command. */
const PROGRAM = `
const server = createServer({ id: '1', dataDir: process.argv[2], apply: (_index, command) => Buffer.from(command).reverse() });
async function main() {
  const url = await httpTransport(server, { port: 0 });
  server.setConfiguration([await httpPeer(url)]);
  await server.start();
  const client = createClient({ servers: [url], timeoutMs: 60_000 });
  const { response } = await client.command('hello');
  client.close();
  await server.stop();
  console.log(Buffer.from(response).toString());
}
void main();
`;

/** Uses each kind of connection over TLS: between nodes, for a call, and for a stream. Prints `blue`. */
const TLS_PROGRAM = `
import { createClient, Credentials, startNode } from 'raft-toolkit';
const start = (id, join) =>
  startNode({ id, join, dataDir: process.argv[2] + id, listen: '127.0.0.1:0', tls: 'tls/node-' + id + '.pem' });
async function main() {
  const first = await start('1');
  const second = await start('2', first.url);
  const client = createClient({ servers: second.url, credentials: new Credentials(['tls/app.pem']), timeoutMs: 60_000 });
  const { index } = await client.put('color', 'blue');
  for await (const _change of client.watch({ prefix: 'color', from: index })) break;
  console.log(await client.get('color'));
  client.close();
  await Promise.all([first.stop(), second.stop()]);
}
void main();
`;
const TOOLS = [
  'webpack@5.114.5',
  'nock@14.0.17',
  'global-agent@4.1.11',
  // The official schema and its validator, with the packages that it needs for JSON.
  '@cyclonedx/cyclonedx-library@10.5.1',
  'ajv@8.20.0',
  'ajv-formats@3.0.1',
  'ajv-formats-draft2019@1.6.1',
];

const directory = temporaryDirectory(afterAll);
const { project, run, install, compile } = createUserProject(directory);
const bin = join(project, 'node_modules/.bin/raft');
const dist = join(project, 'node_modules/raft-toolkit/dist');

beforeAll(install);

it('installs no other package', () => {
  expect(readdirSync(join(project, 'node_modules')).filter((name) => !name.startsWith('.'))).toEqual(['raft-toolkit']);
});

it.each([
  ['an ES module', 'main.mjs', `import ${NAMES} from 'raft-toolkit';`],
  ['CommonJS', 'main.cjs', `const ${NAMES} = require('raft-toolkit');`],
])('runs a server from %s', async (_kind, file, imports) => {
  writeFileSync(join(project, file), imports + PROGRAM);

  expect((await run(process.execPath, [file, `${file}-data`])).stdout).toBe('olleh');
});

it('runs a server from the CommonJS copy without requiring an ES module, as Jest must', async () => {
  writeFileSync(join(project, 'copy.cjs'), `const ${NAMES} = require('raft-toolkit/commonjs');${PROGRAM}`);
  const { stdout } = await run(process.execPath, ['--no-experimental-require-module', 'copy.cjs', 'copy-data']);

  expect(stdout).toBe('olleh');
});

it("gives require and import the same RaftError, also in a loader that lacks Node's module-sync condition", async () => {
  const program = `import('raft-toolkit').then(({ RaftError }) => console.log(RaftError === require('raft-toolkit').RaftError));`;
  const stdin = { contents: program, resolveDir: project };
  await build({ stdin, bundle: true, platform: 'node', conditions: [], outfile: join(project, 'both.cjs') });

  expect((await run(process.execPath, ['both.cjs'])).stdout).toBe('true');
});

it('runs a server from strict TypeScript', async () => {
  writeFileSync(join(project, 'typed.mts'), `import ${NAMES} from 'raft-toolkit';${PROGRAM}`);
  await compile('typed.mts');

  expect((await run(process.execPath, ['typed.mjs', 'typed-data'])).stdout).toBe('olleh');
});

it("runs the manual's commands on the sample etcd files", async () => {
  const example = blocksOf(readDocument('docs/guides/etcd.md')).find(({ text }) => text.includes('examples/etcd'));
  const inReadme = /raft [^`\n]*examples\/etcd[^`\n]*/.exec(readDocument('README.md'))?.[0];
  // The package is installed for one project here.
  const script = example?.text.replace(' --global', '') ?? '';
  const { stdout } = await run('sh', ['-c', `PATH=node_modules/.bin:$PATH\n${script}`]);

  expect(stdout).toMatch(/namespace shop, with 21 objects.*Wrote 21 objects.*DAMAGED.*Wrote example\.db/s);
  expect(script.split('\n')).toContain(inReadme);
});

it('runs a cluster with the installed raft command', async () => {
  const runRaft = async (line: string) => (await run(bin, patient(line.split(' ')))).stdout;
  onTestFinished(async () => void (await run(bin, ['cluster', 'down'], { reject: false })));

  await runRaft('cluster up -n 3 --base-port 0 --detach');
  await runRaft('kv put color blue');
  expect(await runRaft('kv get color')).toBe('blue');
  await runRaft('cluster down');
  await runRaft('log verify node1');
});

it('has no `using` declaration, which older bundlers cannot parse', () => {
  const files = readdirSync(dist, { recursive: true, encoding: 'utf8' }).filter((file) => /\.c?js$/.test(file));

  expect(files).toContain('index.cjs');
  expect(files.filter((file) => /^ *(await )?using \w+ =/m.test(readFileSync(join(dist, file), 'utf8')))).toEqual([]);
});

it('lists the packages in its bundle, at their locked versions', () => {
  const { packages } = JSON.parse(readFileSync(join(import.meta.dirname, '../../package-lock.json'), 'utf8'));
  const files = readdirSync(dist, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.js'));
  const code = files.map((file) => readFileSync(join(dist, file), 'utf8')).join('\n');
  // esbuild puts the path of each module above its code.
  const modules = code.matchAll(/^\/\/ ((?:\S*\/)?node_modules\/((?:@[^/]+\/)?[^/]+))\//gm);
  const bundled = new Set([...modules].map(([, path = '', name]) => `pkg:npm/${name}@${packages[path].version}`));
  const { components } = JSON.parse(readFileSync(join(dist, 'sbom.cdx.json'), 'utf8'));

  expect(bundled.size).toBeGreaterThan(0);
  expect(components.map(({ purl }: { purl: string }) => decodeURIComponent(purl)).sort()).toEqual([...bundled].sort());
});

describe('with other tools', () => {
  const requireTool = createRequire(join(directory, 'package.json'));

  beforeAll(async () => {
    await installTools(directory, TOOLS);
    writeFileSync(join(project, 'tls.mjs'), TLS_PROGRAM);
    for (const line of ['init', 'issue --node 1', 'issue --node 2', 'issue app --role write'])
      await run(bin, ['tls', ...line.split(' ')]);
  }, 300_000);

  it('has a valid CycloneDX list', async () => {
    const text = readFileSync(join(dist, 'sbom.cdx.json'), 'utf8');
    const { JsonStrictValidator } = requireTool('@cyclonedx/cyclonedx-library').Validation;

    expect(await new JsonStrictValidator(JSON.parse(text).specVersion).validate(text)).toBeNull();
  });

  it('runs in a webpack bundle', async () => {
    const stats = await promisify(requireTool('webpack'))({
      mode: 'production',
      target: 'node',
      // Minifying would take most of this file's time.
      optimization: { minimize: false },
      entry: join(project, 'tls.mjs'),
      // From there, the installed package cannot be imported.
      output: { path: join(directory, 'webpack') },
    });

    expect((await run(process.execPath, ['../webpack/main.js', 'webpack-data'])).stdout).toBe('blue');
    expect(stats.toJson('errors-warnings')).toMatchObject({ errors: [], warnings: [] });
  });

  it.each(['nock', 'global-agent/bootstrap'])('uses TLS although %s has patched node:http', async (tool) => {
    expect((await run(process.execPath, ['--require', tool, 'tls.mjs', `${tool}-data`])).stdout).toBe('blue');
  });

  it('is not caught by a patch of http.request that the program imports first', async () => {
    const patch = "require('node:http').request = () => { throw new Error('caught'); };";
    writeFileSync(join(project, 'patch.cjs'), patch);
    writeFileSync(join(project, 'patched.mjs'), `import './patch.cjs'; import ${NAMES} from 'raft-toolkit';${PROGRAM}`);

    expect((await run(process.execPath, ['patched.mjs', 'patched-data'])).stdout).toBe('olleh');
  });
});
