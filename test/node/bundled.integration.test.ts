import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { execa } from 'execa';
import { expect, it } from 'vitest';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const ROOT = join(import.meta.dirname, '../..');
const { version } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));

/** The second node makes the nodes call each other, which they do with a CommonJS dependency. */
const PROGRAM = `
async function main() {
  const counter = raft.defineMachine({
    name: 'counter',
    state: () => ({ count: 0 }),
    commands: { add: (state, amount) => (state.count += amount) },
  });
  const first = await raft.startNode({ machine: counter, dataDir: 'first', listen: '127.0.0.1:0' });
  const second = await raft.startNode({ machine: counter, dataDir: 'second', listen: '127.0.0.1:0', join: first.url });
  const client = raft.connect(counter, { servers: second.url, timeoutMs: 60000 });
  const count = await client.commands.add(2);
  const server = raft.createServer({ id: '1', dataDir: 'server', apply: (index, command) => command });
  const url = await raft.httpTransport(server, { port: 0 });
  server.setConfiguration([await raft.httpPeer(url)]);
  await server.start();
  const plain = raft.createClient({ servers: url });
  console.log(count, (await first.client.status(first.url)).version, (await plain.status(url)).version);
  client.close();
  plain.close();
  await Promise.all([first.stop(), second.stop(), server.stop()]);
}
main();`;

it.for([
  ['esm', false],
  ['esm', true],
  ['cjs', false],
  ['cjs', true],
] as const)('runs in the bundle of an application (%s, minified: %s)', async ([format, minify]) => {
  const directory = createApplication();
  const outfile = join(directory, `out/app/main.${format === 'esm' ? 'mjs' : 'cjs'}`);
  const stdin = { contents: `import * as raft from 'raft-toolkit';${PROGRAM}`, resolveDir: directory };
  const { warnings } = await build({ stdin, outfile, bundle: true, platform: 'node', format, minify });
  expect(warnings).toEqual([]);
  await expectToRun(outfile, directory);
});

it('can be required', async () => {
  const directory = createApplication();
  writeFileSync(join(directory, 'main.cjs'), `const raft = require('raft-toolkit');${PROGRAM}`);
  await expectToRun('main.cjs', directory);
});

it('runs in a vm context, as under Jest', async () => {
  const directory = createApplication();
  const prelude = `
    import * as raft from 'raft-toolkit';
    import console from 'node:console';
    const machine = { apply: () => Buffer.from('a'), query() {}, snapshot: () => Buffer.from('b'), restore() {} };
    const node = await raft.startNode({ machine, dataDir: 'plain', listen: '127.0.0.1:0' });
    await node.client.command('a', { timeoutMs: 60000 });
    await node.stop();`;
  writeFileSync(join(directory, 'main.mjs'), prelude + PROGRAM);
  await expectToRun('main.mjs', directory, [
    '--experimental-vm-modules',
    join(ROOT, 'test/support/run-in-context.mjs'),
  ]);
});

function createApplication(): string {
  const directory = temporaryDirectory();
  writeFileSync(join(directory, 'package.json'), '{ "version": "9.9.9" }');
  mkdirSync(join(directory, 'node_modules'));
  symlinkSync(ROOT, join(directory, 'node_modules/raft-toolkit'));
  return directory;
}

async function expectToRun(file: string, cwd: string, nodeArgs: readonly string[] = []): Promise<void> {
  const { stdout } = await execa(process.execPath, [...nodeArgs, file], { cwd, timeout: 100_000 });
  expect(stdout).toBe(`2 ${version} ${version}`);
}
