// scripts/check-package.ts also runs this file with each supported version of Node.

import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { blocksOf, readDocument } from '../docs/markdown.ts';
import { patient } from '../e2e/commands/runner.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { createUserProject } from './user-project.ts';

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

const { project, run, install, compile } = createUserProject(temporaryDirectory(afterAll));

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

it('runs a server from strict TypeScript', async () => {
  writeFileSync(join(project, 'typed.mts'), `import ${NAMES} from 'raft-toolkit';${PROGRAM}`);
  await compile('typed.mts');

  expect((await run(process.execPath, ['typed.mjs', 'typed-data'])).stdout).toBe('olleh');
});

it("runs the manual's commands on the sample etcd files", async () => {
  const readExample = (page: string) =>
    blocksOf(readDocument(page)).find(({ text }) => text.includes('examples/etcd'))?.text;
  // The package is installed for one project here.
  const script = readExample('docs/guides/etcd.md')?.replace(' --global', '') ?? '';
  const { stdout } = await run('sh', ['-c', `PATH=node_modules/.bin:$PATH\n${script}`]);

  expect(stdout).toMatch(/namespace shop, with 21 objects.*Wrote 21 objects.*DAMAGED.*Wrote example\.db/s);
  expect(script.split('\n')).toEqual(expect.arrayContaining(String(readExample('README.md')).split('\n')));
});

it('runs a cluster with the installed raft command', async () => {
  const bin = join(project, 'node_modules/.bin/raft');
  const runRaft = async (line: string) => (await run(bin, patient(line.split(' ')))).stdout;
  onTestFinished(async () => void (await run(bin, ['cluster', 'down'], { reject: false })));

  await runRaft('cluster up -n 3 --base-port 0 --detach');
  await runRaft('kv put color blue');
  expect(await runRaft('kv get color')).toBe('blue');
  await runRaft('cluster down');
  await runRaft('log verify node1');
});
