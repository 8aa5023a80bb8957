import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { LIST_ITEMS_MAX } from '../../src/lib/limits.ts';
import { reservePorts } from '../support/reserve-ports.ts';
import { blocksOf, exampleIn, readDocument } from './markdown.ts';
import { findConsoleExamples } from './shown-output.ts';
import { createWorkspace } from './workspace.ts';

/** Saves a program in a project that depends on this package. Returns a function that runs it. */
function saveProgram(source: string) {
  const cwd = createWorkspace();
  writeFileSync(join(cwd, 'example.mjs'), source);
  return () => spawnSync(process.execPath, ['example.mjs'], { cwd, encoding: 'utf8', timeout: 100_000 });
}

it("the README's counter continues after a restart", () => {
  const run = saveProgram(exampleIn(readDocument('README.md'), 'counter.mjs'));
  expect(run()).toMatchObject({ status: 0, stdout: '1\n' });
  expect(run()).toMatchObject({ status: 0, stdout: '2\n' });
});

it('the counter in docs/guides/plain-machines.md continues after a restart, and restores its snapshot', async () => {
  const [port] = await reservePorts(1);
  const guide = readDocument('docs/guides/plain-machines.md');
  const example = exampleIn(guide, 'plain.mjs').replace('7700', String(port));
  const run = saveProgram(`${example}
    const [original, copy] = [new Counter(), new Counter()];
    for (const command of ['7', 'seven']) original.apply(1, Buffer.from(command));
    copy.restore(original.snapshot());
    console.log(copy.total);`);
  const runs = findConsoleExamples(guide);
  expect(runs.map(({ command }) => command)).toEqual(['node plain.mjs', 'node plain.mjs']);
  for (const { shown } of runs) expect(run()).toMatchObject({ status: 0, stdout: `${shown}7\n` });
});

it('the client in docs/guides/key-value.md prints what its comments say', () => {
  const example = exampleIn(readDocument('docs/guides/key-value.md'), 'client.mjs');
  const run = saveProgram(`
    import { startNode } from 'raft-toolkit';
    const node = await startNode({ dataDir: 'data', listen: '127.0.0.1:0' });
    ${example.replace(/servers: '.*'/, 'servers: node.url, timeoutMs: 60_000')}
    await node.stop();`);
  const comments = example.match(/(?<=\/\/ ).*\n/g) ?? [];
  expect(run()).toMatchObject({ status: 0, stdout: comments.join('').replace(', then ', '\n') });
});

it('the lock, election and registration in the guides leave nothing behind', () => {
  const guides = readDocument('docs/guides/locks.md') + readDocument('docs/guides/key-value.md');
  const read = (name: string) => exampleIn(guides, name);
  const [imports, lockCall] = read('lock.mjs').split(/(?<=;)\n\n/);
  const run = saveProgram(`
    import { createClient, startNode } from 'raft-toolkit';
    ${imports}
    const node = await startNode({ dataDir: 'data', listen: '127.0.0.1:0' });
    const connect = () => createClient({ servers: node.url, timeoutMs: 60_000 });
    let client = connect();
    const runLocked = async (deploy) => { ${lockCall} };
    const breakLock = async () => {
      const [{ holders }] = await client.locks();
      await client.command(JSON.stringify({ op: 'release', lease: holders[0].lease }));
    };
    await runLocked(breakLock).catch((error) => console.log(error.message));
    await runLocked(() => {});
    const schedule = () => process.kill(process.pid, 'SIGTERM');
    ${read('elect.mjs')}
    client = connect();
    const serve = async () => console.log((await client.list('services/')).size);
    ${read('register.mjs')}
    console.log(await node.client.list(), await node.client.locks());
    await node.stop();`);
  const stdout = "The lock was lost, so the version was not written.\n1\nMap(1) { 'version' => '1.4' } []\n";
  expect(run()).toMatchObject({ status: 0, stdout, stderr: '' });
});

it('the program with createServer in docs/guides/plain-machines.md works as it is printed', () => {
  const guide = readDocument('docs/guides/plain-machines.md');
  const program = blocksOf(guide).find(({ text }) => text.includes('createServer('))?.text ?? '';
  const port = '7700 + Number(server.id)';
  expect(program).toContain(port);
  // The ports of the example may be in use here.
  const { stdout, stderr } = saveProgram(program.replace(port, '0'))();
  expect(stderr).toBe('');
  const [, promised] = /It prints `([^`]+)`/.exec(guide) ?? [];
  // On a busy machine there may be several elections, and each adds an entry.
  const withoutIndexes = (text: string) => text.replaceAll(/\d+/g, 'N');
  expect(withoutIndexes(stdout)).toBe(withoutIndexes(`${promised}\n`));
});

it('the cache in docs/guides/key-value.md misses no write between pages or during a failover', async () => {
  const peers = (await reservePorts(3)).map((port) => `127.0.0.1:${port}`);
  const run = saveProgram(`
    import assert from 'node:assert/strict';
    import { createClient, listWithIndex, startNode } from 'raft-toolkit';
    const peers = ${JSON.stringify(peers)};
    const nodes = await Promise.all(peers.map((listen, i) => startNode({ dataDir: 'data' + i, listen, peers })));
    const writer = createClient({ servers: peers, timeoutMs: 60_000 });
    const keys = Array.from({ length: ${2.5 * LIST_ITEMS_MAX} }, (_, i) => 'k/' + i).sort();
    await writer.transaction({ changes: keys.map((key) => ({ op: 'put', key, value: 'old' })) });
    // No key changes twice, so a later write cannot hide a missed one.
    const write = () => writer.transaction({ changes: [{ op: 'put', key: keys.shift(), value: 'new' }, { op: 'delete', key: keys.shift() }] });
    const { id } = await writer.leader();
    const leader = nodes.find((node) => node.id === id);
    // A watch uses the first server.
    const client = createClient({ servers: [...new Set([leader, ...nodes])].map(({ url }) => url), timeoutMs: 60_000 });
    const query = client.query.bind(client);
    let pageCount = 0;
    client.query = (...call) => (pageCount++, query(...call).finally(write));
    let onUpdate;
    const waitFor = (key) => new Promise((resolve) => (onUpdate = (values) => values.has(key) && resolve(values)));
    const render = (values) => onUpdate(values);
    ${exampleIn(readDocument('docs/guides/key-value.md'), 'cache.mjs').replace('await', 'const following =').replace('flags/', 'k/')}
    await waitFor(keys.at(-1));
    await Promise.all([waitFor('k/watching'), writer.put('k/watching', '')]);
    const stopping = leader.stop();
    for (let i = 0; i < 20; i++) await write();
    await stopping;
    const [cache] = await Promise.all([waitFor('k/end'), writer.put('k/end', '')]);
    assert.deepEqual(cache, await writer.list('k/'));
    console.log(pageCount + ' pages');
    await assert.rejects(listWithIndex(client, 'k/', { signal: AbortSignal.abort() }), { code: 'stopping' });
    client.close();
    await following;
    process.exit();`);
  const { status, stdout, stderr } = run();
  expect({ status, stdout }, stderr).toEqual({ status: 0, stdout: '3 pages\n' });
});
