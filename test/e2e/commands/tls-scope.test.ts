import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { startNode } from '../../../src/node/start-node.ts';
import { fetchJsonAs, startCallerServer } from '../../support/caller-server.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from './runner.ts';

const WRITER = ['app', '--role', 'write'];
const REFUSED = { error: { code: 'not-permitted' } };

async function prepare() {
  const directory = temporaryDirectory();
  const authority = await CertificateAuthority.create(directory);
  const tls = await authority.issueFile('node-1', { name: '1', role: 'peer', hosts: [], days: 100 });
  const issue = (...args: string[]) => raft(['tls', 'issue', '--ca', directory, ...args]);
  const nodeOptions = { dataDir: join(directory, 'data'), listen: '127.0.0.1:0', tls };
  return { directory, issue, nodeOptions, file: join(directory, 'app.pem'), ca: join(directory, 'ca.crt') };
}

it.each([
  ['unusual', ['a,b', ' a + OU=raft-admin ', 'x\nOU=raft-peer', '%2F\\41"#;', '\ufeff请求😀', '-x']],
  ['the most', Array.from({ length: 31 }, (_, i) => `${100 + i}${'请'.repeat(21)}`)],
])('%s prefixes reach a route, also after a renewal', async (_, prefixes) => {
  const { directory, issue, nodeOptions, file, ca } = await prepare();
  const args = [
    ...WRITER,
    '--partial-prefix',
    ...prefixes.map((prefix) => `--prefix=${prefix}`),
    '--read-prefix',
    's/',
  ];
  const caller = { name: 'app', role: 'write', scope: { prefixes, readPrefixes: ['s/'] } };
  expect(JSON.parse((await issue(...args, '--json')).stdout)).toMatchObject(caller);
  const token = (await issue(...args, '--token')).stdout.trim();
  expect(token.length).toBeLessThan(3_500);
  expect((await raft(['tls', 'renew', directory, '--new-ca'])).stdout).toContain('app is limited to');
  expect((await raft(['tls', 'show', file])).stdout).toContain(', "s/" (read only).');

  const url = await startCallerServer(nodeOptions.tls);
  expect(await fetchJsonAs(url, '/checked', [file])).toEqual(caller);
  expect(await fetchJsonAs(url, '/checked', [ca], token)).toMatchObject(caller);
  expect(await fetchJsonAs(url, '/unchecked', [file])).toMatchObject(REFUSED);
  expect(await fetchJsonAs(url, '/unchecked', [ca], token)).toMatchObject(REFUSED);
});

it('an invalid scope is a usage error', async () => {
  const { issue } = await prepare();
  for (const [message, ...args] of [
    ['read or write', 'app', '--role', 'admin', '--prefix', 'a'],
    ['read or write', '--node', '2', '--read-prefix', 'a'],
    ['empty', ...WRITER, '--prefix', ''],
    ['empty', ...WRITER, '--prefix='],
    ['reserved', ...WRITER, '--read-prefix', 'raft/stop'],
    ['2048 bytes', ...WRITER, '--prefix', '\x01'.repeat(400)],
    ['32 prefixes', ...WRITER, ...Array.from({ length: 33 }, (_, i) => `--prefix=${i}`)],
  ] as const)
    expect(await issue(...args)).toMatchObject({ code: 2, stderr: expect.stringContaining(message) });
});

it('a new credential needs a flag for a prefix that ends within a word, but its renewal does not', async () => {
  const { issue, file } = await prepare();
  for (const args of [
    ['--prefix', 'tenant-1'],
    ['--read-prefix', 'tenant-1', '--token'],
  ])
    expect(await issue(...WRITER, ...args)).toMatchObject({
      code: 2,
      stdout: '',
      stderr: expect.stringContaining('"tenant-1/", or add --partial-prefix'),
    });
  expect(existsSync(file)).toBe(false);
  expect((await issue(...WRITER, '--prefix', 'tenant-1', '--partial-prefix')).code).toBe(0);
  expect((await issue(...WRITER, '--prefix', 'tenant-1')).code).toBe(0);
});

it('a scoped certificate is not widened by a forgotten flag, and cannot run a node', async () => {
  const { issue, nodeOptions, file } = await prepare();
  await issue(...WRITER, '--prefix', 'a/', '--prefix', 'b/');
  expect((await issue('--prefix', 'b/', '--prefix', 'a/', ...WRITER)).code).toBe(0);
  expect((await issue(...WRITER)).stderr).toContain('different certificate: app, write for "b/", "a/"');
  await expect(startNode({ ...nodeOptions, tls: file })).rejects.toMatchObject({ code: 'configuration' });
});

it('an import writes nothing if a key of a later transaction is outside the scope', async () => {
  const { directory, issue, nodeOptions, file } = await prepare();
  await issue(...WRITER, '--prefix', 'a/');
  const node = await startNode(nodeOptions);
  onTestFinished(() => node.stop());
  const kv = (...args: string[]) => raft(['kv', ...args, '--server', node.url, '--tls', file]);
  const importKeys = (...keys: string[]) => {
    const path = join(directory, 'consul.json');
    writeFileSync(path, JSON.stringify(keys.map((key) => ({ key, flags: 0, value: btoa('x'.repeat(600_000)) }))));
    return kv('import', path);
  };

  expect(await importKeys('a/1', 'a/2', 'b/1')).toMatchObject({ code: 77, stderr: expect.stringContaining('"b/1"') });
  expect(await importKeys('a/3')).toMatchObject({ code: 0 });
  expect(JSON.parse((await kv('delete', '--prefix', 'a/', '--json')).stdout)).toMatchObject({ keys: 1 });
});
